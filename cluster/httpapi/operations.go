package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wiretext"
)

// This file serves the table of operations of package api. It knows no single operation.

var errNoOperation = api.Errorf(api.CodeNoRoute, "want POST and the name of an operation; GET %s/openapi.json lists them", OperationsPath)

// operationName returns what follows [OperationsPath] in the path of a request.
func operationName(r *http.Request) (name string, ok bool) {
	return strings.CutPrefix(r.URL.Path, OperationsPath+"/")
}

// serveOperation does an operation if its caller may, and records it.
func (h *Handler) serveOperation(w http.ResponseWriter, r *http.Request) answer {
	name, _ := operationName(r)
	if name == "openapi.json" && r.Method == http.MethodGet {
		return found(operationsDescription())
	}
	if strings.HasPrefix(r.URL.Path+"/", blobsPath+"/") {
		return h.serveBlob(w, r)
	}
	c := &call{request: r, op: api.Lookup(name), release: func() {}}
	if c.op == nil || r.Method != http.MethodPost {
		return operationFailure(errNoOperation)
	}
	var err error
	if c.query, err = parseQuery(r.URL.RawQuery); err != nil {
		return operationFailure(err)
	}
	if c.op.Need.Where == api.InHub {
		c.ref.Hub = cmp.Or(history.TaskHub(c.query.text("taskHub")), history.DefaultTaskHub)
	}
	defer func() { c.release() }()

	// The role may depend on the request. But strangers must not fill the memory, so a caller needs an identity first.
	wish := access.Call{
		Credentials: access.Credentials{Token: c.query.text("code")},
		Method:      "POST " + OperationsPath + "/" + name, Needs: api.AnyCaller, TaskHub: string(c.ref.Hub),
	}
	ctx, admission, err := h.node.Web().AdmitProgram(r, wish)
	admission.End(resultOf(err), api.Subject{})
	if err != nil {
		return operationFailure(err)
	}
	request, unreadable := h.readRequest(ctx, w, c)

	wish.Needs, wish.Long = c.op.NeedFor(request), c.op.Waits
	wish.TaskHub = cmp.Or(wish.TaskHub, api.SubjectOf(request).TaskHub)
	if wish.Long && request != nil {
		wish.About = api.Audited(request, nil)
	}
	ctx, admission, err = h.node.Web().AdmitProgram(r, wish)
	var result any
	var body json.RawMessage
	if err = cmp.Or(err, unreadable); err == nil {
		result, body, err = h.operate(ctx, c, request)
	}
	var about api.Subject
	if admission.Recorded() && request != nil {
		about = api.Audited(request, result)
	}
	admission.End(resultOf(err), about)
	if err == nil {
		return found(compactJSON(body))
	}
	if api.CodeOf(err) == api.CodeInternal {
		h.log.Error("request failed", "method", wish.Method, "error", err)
	}
	return operationFailure(err)
}

func (h *Handler) readRequest(ctx context.Context, w http.ResponseWriter, c *call) (any, error) {
	if err := c.readBody(ctx, w, &h.memory); err != nil {
		return nil, h.refused(c, err)
	}
	return c.op.DecodeRequest(c.body)
}

// refused counts a refusal under load for the task hub of the call, and returns it.
func (h *Handler) refused(c *call, refusal error) error {
	if intake.CheckTaskHub(c.ref.Hub) == nil {
		h.node.Runs().CountRefusal(c.ref.Hub, refusal)
	}
	return refusal
}

// operate does an operation whose caller is admitted, if the node has room for it. It also returns the answer as JSON.
func (h *Handler) operate(ctx context.Context, c *call, request any) (result any, body json.RawMessage, err error) {
	call, request, err := c.operationCall(request)
	if err != nil {
		return nil, nil, err
	}
	if c.op.NeedFor(request).Stores() && h.node.Hosts().RefusesPlain(call.Hub) && api.HasPlain(request) {
		return nil, nil, cluster.PlainRefusal(call.Hub)
	}
	taken, err := intake.Call(&h.memory, c.kind(), len(c.body))
	if err != nil {
		return nil, nil, h.refused(c, err)
	}
	defer h.memory.Calls.Give(taken)
	ctx, end := h.limit(ctx, c.op)
	defer end()

	if err := h.code.checkStart(ctx, call.Hub, request); err != nil {
		return nil, nil, explained(ctx, c.op, request, err)
	}
	do := func(ctx context.Context) (any, error) { return h.doOperation(ctx, c.op, call, request) }
	reads := c.op.Effect == api.Reads
	if reads && c.request.Header.Get(api.DispensableKey) != "" {
		result, err = h.shedder.Do(ctx, c.op.Waits, h.node.Admin().Strained(), do)
	} else {
		result, err = do(ctx)
	}
	if err != nil {
		return nil, nil, explained(ctx, c.op, request, err)
	}
	if body, err = api.Encode(api.Readable(result)); err != nil {
		return result, nil, fmt.Errorf("encode the answer: %w", err)
	}
	if err := intake.Answer(&h.memory, func() int { return len(body) }); err != nil && reads {
		return nil, nil, h.refused(c, err)
	}
	return result, body, nil
}

// operationCall reads the parameters and the headers of an operation. The request may get a message ID from them.
func (c *call) operationCall(request any) (call api.Call, _ any, err error) {
	if c.op.Need.Where == api.InHub {
		c.query.only("taskHub", "payloads", "code")
		c.query.notEmpty("taskHub")
		call.Hub, err = c.ref.Hub, intake.CheckTaskHub(c.ref.Hub)
	} else {
		c.query.only("payloads", "code") // nobody must think that it changes only one task hub
	}
	call.Run, call.Trace, call.NoPayloads = api.Run(c.request.Header.Get(api.RunKey)), c.trace(), !c.query.flag("payloads", true)
	if err = cmp.Or(c.query.err, err); err != nil || c.op.Effect == api.Reads {
		return call, request, err
	}
	if call.Identity, err = intake.Identity(c.request.Header.Get(api.RequestIDKey), c.request.Header.Get(api.RequestTimeKey)); err != nil {
		return call, request, err
	}
	switch key := c.idempotencyKey(); {
	case key != "" && c.op.TakesMessageID():
		request, err = api.WithMessageID(request, key)
	case key != "" && call.Identity.ID == "": // its sender would rely on it
		err = invalid("%s takes no Idempotency-Key; to repeat it safely, send the headers Reprise-Request-Id and Reprise-Request-Time", c.op.Name)
	}
	return call, request, err
}

// limit returns the context for an operation. A wait ends when the node stops, and a quick operation has a time limit.
func (h *Handler) limit(ctx context.Context, op *api.Operation) (_ context.Context, end func()) {
	switch ctx = cluster.LimitSearch(ctx, patience); {
	case op.Waits:
		return h.untilStop(ctx)
	case op.Slow:
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, operationPatience)
}

// untilStop returns a context that also ends when the node stops.
func (h *Handler) untilStop(ctx context.Context) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	unhook := context.AfterFunc(h.stopping, func() { cancel(errStopping) })
	return ctx, func() { unhook(); cancel(nil) }
}

// maxRedated is how often a change gets a new time because its partition finds it too old.
const maxRedated = 5

// doOperation calls the handler. A change without an identity gets one, whose time follows the partition's clock if that is
// ahead, as it may be after a restore.
func (h *Handler) doOperation(ctx context.Context, op *api.Operation, call api.Call, request any) (any, error) {
	if op.Effect == api.Reads || call.Identity.ID != "" {
		return h.node.Operations().Do(ctx, op, call, request)
	}
	call.Identity = api.NewIdentity()
	for redated := 0; ; redated++ {
		result, err := h.node.Operations().Do(ctx, op, call, request)
		expired, ok := errors.AsType[*api.ExpiredError](err) // only if no try was executed
		if !ok || redated == maxRedated {
			return result, err
		}
		call.Identity.Sent = expired.Clock
	}
}

// explained adds to the error of a handler what was being done.
func explained(ctx context.Context, op *api.Operation, request any, err error) error {
	if cause := context.Cause(ctx); cause != nil && errors.Is(err, context.Canceled) {
		return cause // the node stops, or the caller has lost the right; otherwise it is the same
	}
	what := strings.Join(op.Words(), " ")
	if name := api.SubjectOf(request).Name(); name != "" {
		what += " " + strconv.Quote(name)
	}
	return fmt.Errorf("%s: %w", what, err)
}

// resultOf returns the outcome of a call for the audit log.
func resultOf(err error) string { return string(cmp.Or(api.CodeOf(err), "ok")) }

// operationFailure is [failure] with an [api.Error] as the body.
func operationFailure(err error) answer {
	a, e := failure(err), api.ErrorOf(err)
	a.body = api.Error{Code: e.Code, Message: wiretext.Brief(e.Message), RetryAfter: e.RetryAfter}
	if expired, ok := errors.AsType[*api.ExpiredError](err); ok {
		a.headers = map[string]string{api.PartitionTimeKey: strconv.FormatInt(expired.Clock.UnixNano(), 10)} // the same request never passes
	}
	return a
}
