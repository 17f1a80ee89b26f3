package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/longjson"
	"github.com/reprise-run/reprise/internal/memory"
)

// call is a request to a route, or for an operation. One goroutine uses it.
type call struct {
	request *http.Request
	op      *api.Operation // nil for a route
	route   route
	path    map[string]string // the variables of the route
	query   *query
	ref     api.InstanceRef // without an ID if the path has none
	about   api.Subject     // for the audit log

	// These are set when the caller is admitted.
	body         []byte
	out          http.ResponseWriter // for a route that sends its answer itself
	admitted     context.Context     // has no time limit
	release      func()              // gives the memory of a large body back
	refusesPlain func(history.TaskHub) bool
}

// emptyKey stands in a path for the empty key of an entity.
const emptyKey = "$"

func newCall(r *http.Request) (_ *call, err error) {
	c := &call{request: r, release: func() {}}
	rest, _ := belowBase(r.URL.EscapedPath()) // no route has the empty path
	if c.route, c.path, err = findRoute(r.Method, rest); err != nil {
		return nil, err
	}
	if c.query, err = parseQuery(r.URL.RawQuery); err != nil {
		return nil, err
	}
	c.ref.Hub = cmp.Or(history.TaskHub(c.query.text("taskHub")), history.DefaultTaskHub)
	switch key := c.path["entityKey"]; key {
	case "":
		c.setID(history.InstanceID(c.part("instanceId")))
	case emptyKey:
		c.setID(history.EntityID(c.part("entityName"), ""))
	default:
		c.setID(history.EntityID(c.part("entityName"), c.part("entityKey")))
	}
	return c, nil
}

// part returns a variable of the path that is an ID, or a part of one.
func (c *call) part(name string) string {
	text := c.path[name]
	if literal, ok := strings.CutPrefix(text, literalMark); ok && (isDots(literal) || literal == emptyKey) {
		return literal
	}
	return text
}

// setID says which instance the call is about.
func (c *call) setID(id history.InstanceID) { c.ref.ID, c.about.Instance = id, string(id) }

// validate checks the task hub and the ID.
func (c *call) validate() error {
	switch err := intake.CheckTaskHub(c.ref.Hub); {
	case err != nil:
		return err
	case !utf8.ValidString(c.request.URL.Path):
		return invalid("the path is not UTF-8")
	case strings.Contains(c.path["entityName"], "@"):
		return invalid("the name of an entity has no @; write /entities/NAME/KEY")
	case c.path["entityKey"] != "":
		return history.ValidateEntityID(c.ref.ID)
	case c.ref.ID != "":
		return history.ValidateOrchestrationID(c.ref.ID)
	}
	return nil
}

var errLargeBody = largeBody(history.MaxPayloadBytes)

func largeBody(limit int) error {
	return fmt.Errorf("%w: a body may have at most %d bytes", api.ErrTooLarge, limit)
}

// readBody reads the body when the node has memory for it, and converts it to UTF-8.
func (c *call) readBody(ctx context.Context, w http.ResponseWriter, budget *memory.Budget) (err error) {
	limit := history.MaxPayloadBytes
	if c.op != nil {
		limit = c.op.MaxRequestBytes()
	}
	if c.request.ContentLength > int64(limit) {
		return largeBody(limit)
	}
	from := http.MaxBytesReader(w, c.request.Body, int64(limit))
	c.body, err = io.ReadAll(io.LimitReader(from, intake.LargeBytes+1))
	if err == nil && len(c.body) > intake.LargeBytes {
		size := int(c.request.ContentLength)
		if size < 0 { // not declared
			size = limit
		}
		begin, end, refusal := intake.Large(ctx, budget, c.kind(), size)
		if refusal != nil {
			_, _ = io.Copy(io.Discard, from) // many clients see no answer before they have sent everything
			return refusal
		}
		c.release = end
		defer begin()
		whole := bytes.NewBuffer(append(make([]byte, 0, max(c.request.ContentLength, 0)+bytes.MinRead), c.body...))
		_, err = whole.ReadFrom(from)
		c.body = whole.Bytes()
	}
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return largeBody(limit)
	}
	if err != nil {
		return invalid("read the body: %v", err)
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})                // it would end a wait; not all servers have one
	_, parameters, _ := mime.ParseMediaType(c.request.Header.Get("Content-Type")) // a malformed type names no charset
	c.body, err = decodeBody(c.body, parameters["charset"], !c.takesText())
	return err
}

// waits reports whether the call may last long.
func (c *call) waits() bool { return c.query.text("timeout") != "" || c.path["streamName"] != "" }

func (c *call) kind() intake.Kind {
	if c.op != nil {
		return intake.KindOf(c.op)
	}
	if c.waits() {
		return intake.Waiting
	}
	if c.path["functionName"] != "" || c.path["eventName"] != "" || c.route.method == http.MethodPost && c.ref.ID.IsEntity() {
		return intake.Adding
	}
	return intake.Brief
}

// saysJSON reports whether the request declares its body as JSON.
func (c *call) saysJSON() bool {
	kind, _, err := mime.ParseMediaType(c.request.Header.Get("Content-Type"))
	return err == nil && (kind == "application/json" || strings.HasSuffix(kind, "+json"))
}

// takesText reports whether the body stands for a string. Otherwise it is JSON.
func (c *call) takesText() bool { return c.ref.ID.IsEntity() && !c.saysJSON() }

// checkPlain refuses payloads if the code of the task hub encrypts. This API never does.
func (c *call) checkPlain(payloads ...history.Payload) error {
	if slices.ContainsFunc(payloads, history.Payload.IsPlain) && c.refusesPlain(c.ref.Hub) {
		return cluster.PlainRefusal(c.ref.Hub)
	}
	return nil
}

// jsonBody returns the body as a payload. It must be JSON or empty.
func (c *call) jsonBody() (history.Payload, error) {
	body, err := c.validJSON()
	return body, cmp.Or(err, c.checkPlain(body))
}

// validJSON returns the body, which must be JSON or empty.
func (c *call) validJSON() (history.Payload, error) {
	body := bytes.TrimSpace(c.body)
	if len(body) == 0 {
		return nil, nil
	}
	if !longjson.Valid(body, 0) {
		return nil, invalid("the body is not JSON: %v", json.Unmarshal(body, new(json.RawMessage)))
	}
	return body, nil
}

func (c *call) trace() history.Trace {
	return intake.Trace(c.request.Header.Get("traceparent"), c.request.Header.Values("tracestate"))
}

// continuationHeader has the position of the next page, in answers and in requests.
const continuationHeader = "x-ms-continuation-token"

func (c *call) continuation() string {
	if token := c.request.Header.Get(continuationHeader); token != "null" {
		return token
	}
	return ""
}
