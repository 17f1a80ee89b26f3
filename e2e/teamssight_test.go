//go:build long

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

// answers are what a team has read, by request.
type answers map[string]string

// seesNothingOf reads all that the team may, and looks for names of another team. It uses the console and the HTTP API of one node.
func (m *team) seesNothingOf(other *team, at *node) {
	t, reader := m.t, m.issuer.Token(oidctest.Claims{"groups": m.hub + "-readers"})
	own := m.services[0]
	ended := own.name + "-0-1" // the first sale
	names := []string{"", at.name, string(own.open), ended, own.till.Key("all").String(), own.name + "-queue", own.name + "-limiter", own.name + "-schedule"}
	for _, c := range []struct {
		route         string
		got           answers
		hidden, shown string
		least         int // answers with shown, which prove that the search would find a name
	}{
		{"gRPC", m.callAll(reader, m.hub, names...), other.hub, m.hub + "-", 100},
		{"gRPC in the other task hub", m.callAll(reader, other.hub, ""), other.hub + "-", "needs the role", 150},
		{"operations over HTTP", m.postAll(at, reader, m.hub, names...), other.hub, m.hub + "-", 100},
		{"operations over HTTP in the other task hub", m.postAll(at, reader, other.hub, ""), other.hub + "-", "needs the role", 100},
		{"the console", m.crawlConsole(at), other.hub, own.name, 10},
		{"the HTTP API", m.readAPI(at, reader), other.hub, own.name, 5},
		{"metrics and probes", m.probeNodes(reader), other.hub, own.name, 1},
	} {
		shown := 0
		for request, text := range c.got {
			if i := strings.Index(text, c.hidden); i >= 0 {
				t.Errorf("%s, %s: %s sees %.300q", c.route, request, m.hub, text[max(0, i-150):])
			}
			if strings.Contains(text, c.shown) {
				shown++
			}
		}
		if t.Logf("%s: %d answers, %d with %q", c.route, len(c.got), shown, c.shown); shown < c.least {
			t.Errorf("void: want %d of those", c.least)
		}
	}
	all := fmt.Sprint(m.probeNodes(strings.TrimSpace(m.read("admin", "metrics.token"))))
	if !strings.Contains(all, m.hub) || !strings.Contains(all, other.hub) {
		t.Error("the role metrics does not see both teams")
	}
}

// endpoint is a gRPC method or an operation, with the requests that the search sends to it.
type endpoint struct {
	name     string
	requests []string
	waits    bool // its answer may never come
}

// callAll calls each gRPC method and each operation with each name, and returns the first message or the error. The
// requests of methods have their subject in field 1, so a new method needs no code here. The token must allow no change.
func (p *platform) callAll(token, hub string, names ...string) answers {
	trust, err := credentials.NewClientTLSFromFile(p.file("admin", "ca.crt"), "")
	must(p.t, err)
	conn, err := grpc.NewClient("passthrough:///"+p.proxy, grpc.WithTransportCredentials(trust))
	must(p.t, err)
	defer conn.Close()
	all := p.operations("/"+api.GRPCService, names)
	for _, method := range apiMethods() {
		all = append(all, endpoint{name: method, requests: names})
	}
	return p.askAll(all, func(ctx context.Context, method, request string) (string, error) {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token, "taskhub", hub)
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
		if err != nil {
			return "", err
		}
		_ = stream.SendMsg(wrapperspb.String(request)) // RecvMsg has the error
		var answer emptypb.Empty
		if err = stream.RecvMsg(&answer); status.Code(err) == codes.DeadlineExceeded {
			return "", context.DeadlineExceeded
		}
		return fmt.Sprint(string(answer.ProtoReflect().GetUnknown()), status.Convert(err).Proto()), nil
	})
}

// postAll is like callAll for the operations at the HTTP port of a node.
func (p *platform) postAll(at *node, token, hub string, names ...string) answers {
	return p.askAll(p.operations(httpapi.OperationsPath, names), func(ctx context.Context, path, request string) (string, error) {
		if api.Lookup(strings.TrimPrefix(path, httpapi.OperationsPath+"/")).Need.Where == api.InHub {
			path += "?taskHub=" + hub // the others refuse it
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, p.web[at]+path, strings.NewReader(request))
		if err != nil {
			return "", err
		}
		req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
		answer, err := http.DefaultClient.Do(req)
		if err != nil {
			return "", err
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		return string(text), err
	})
}

// askAll sends the requests of each endpoint, until it refuses the caller. send returns a refusal as text.
func (p *platform) askAll(all []endpoint, send func(ctx context.Context, name, request string) (string, error)) answers {
	got := answers{}
	var mu sync.Mutex // guards got
	var asking errgroup.Group
	asking.SetLimit(4)
	for _, e := range all {
		patience := limit
		if e.waits {
			patience = 2 * time.Second
		}
		asking.Go(func() error {
			for _, request := range e.requests {
				ctx, cancel := context.WithTimeout(p.t.Context(), patience)
				text, err := send(ctx, e.name, request)
				if cancel(); err != nil && !(e.waits && errors.Is(err, context.DeadlineExceeded)) {
					return fmt.Errorf("%s %s: %w", e.name, request, err)
				}
				mu.Lock()
				got[e.name+" "+request] = text
				mu.Unlock()
				if strings.Contains(text, "needs the role") {
					break
				}
			}
			return nil
		})
	}
	must(p.t, asking.Wait())
	return got
}

// operations returns the table of operations, below a path. An operation with flags comes twice, without and with
// them, because they may widen the answer or change the role that it needs.
func (p *platform) operations(path string, names []string) (all []endpoint) {
	for _, op := range api.Operations() {
		for _, flags := range []bool{false, true} {
			e := endpoint{name: path + "/" + op.Name, waits: op.Waits}
			for _, name := range names {
				e.requests = append(e.requests, p.requestOf(op, name, flags))
			}
			if e.requests = slices.Compact(e.requests); !flags || !slices.Equal(e.requests, all[len(all)-1].requests) {
				all = append(all, e)
			}
		}
	}
	return all
}

// requestOf returns JSON with the name in each list of texts, and in each text that must be set. So a new operation
// needs no code here.
func (p *platform) requestOf(op *api.Operation, name string, flags bool) string {
	fields, moment := map[string]any{}, time.Now().Truncate(time.Hour)
	for _, f := range reflect.VisibleFields(op.Request) {
		_, ofAction := reflect.TypeFor[history.Change]().FieldByName(f.Name) // no action takes all of those
		switch key, options, _ := strings.Cut(f.Tag.Get("json"), ","); {
		case key == "" || key == "-":
		case f.Type == reflect.TypeFor[history.Action]():
			fields[key] = history.Cancel
		case f.Type == reflect.TypeFor[time.Time]() && options == "":
			fields[key] = moment
		case f.Type.Kind() == reflect.String && options == "":
			fields[key] = name
		case f.Type == reflect.TypeFor[[]string]():
			fields[key] = []string{name}
		case f.Type.Kind() == reflect.Bool && flags && !ofAction:
			fields[key] = true
		}
	}
	request, err := json.Marshal(fields)
	must(p.t, err)
	_, err = op.DecodeRequest(request) // otherwise the search would not reach the operation
	must(p.t, err)
	return string(request)
}

// apiMethods returns all methods that answer one request at once.
func apiMethods() (all []string) {
	protoregistry.GlobalFiles.RangeFilesByPackage("reprise.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			s := file.Services().Get(i)
			for j := range s.Methods().Len() {
				if m := s.Methods().Get(j); !m.IsStreamingClient() {
					all = append(all, fmt.Sprintf("/%s/%s", s.FullName(), m.Name()))
				}
			}
		}
		return true
	})
	sidecar := &durabletask.TaskHubSidecarService_ServiceDesc
	for _, m := range sidecar.Methods {
		if !strings.HasPrefix(m.MethodName, "WaitFor") { // those two answer like GetInstance
			all = append(all, "/"+sidecar.ServiceName+"/"+m.MethodName)
		}
	}
	for _, s := range sidecar.Streams {
		all = append(all, "/"+sidecar.ServiceName+"/"+s.StreamName)
	}
	return all
}

// crawlConsole follows the relative links of the console. Of those that differ only in values, it takes the first.
func (m *team) crawlConsole(at *node) answers {
	got, links := answers{}, regexp.MustCompile(`<a [^>]*href="([^"#:]+)["#]`)
	query := "?hub=" + m.hub
	for todo := []string{query, "instance" + query + "&id=" + string(m.services[0].open)}; len(todo) > 0; todo = todo[1:] {
		link, err := url.Parse(strings.TrimPrefix(todo[0], "./"))
		must(m.t, err)
		if kind := fmt.Sprint(link.Path, slices.Sorted(maps.Keys(link.Query()))); got[kind] == "" && len(link.Query()) <= 3 {
			got[kind] = m.browse(at, "/console/"+link.String())
			for _, found := range links.FindAllStringSubmatch(got[kind], -1) {
				todo = append(todo, html.UnescapeString(found[1]))
			}
		}
	}
	return got
}

// browse returns a page, as the person who has signed in to the console.
func (m *team) browse(at *node, path string) string {
	m.t.Helper()
	page, err := getPage(m.t, m.browser, m.web[at]+path, "")
	if err != nil || page.status != http.StatusOK {
		m.t.Errorf("%s at %s: %d %.3000s %v", path, at.name, page.status, page.text, err)
	}
	return page.text
}

func (m *team) readAPI(at *node, token string) answers {
	got, open, till := answers{}, "instances/"+string(m.services[0].open), "entities/"+m.services[0].till.Name()
	for _, path := range []string{"instances?", "search?", open + "?showHistory=true&", open + "/streams?", "entities?", till + "?", till + "/all?", "openapi.json?"} {
		page, err := getPage(m.t, http.DefaultClient, m.web[at]+"/runtime/webhooks/durabletask/"+path+"taskHub="+m.hub, token)
		if got[path] = page.text; err != nil || page.status > http.StatusAccepted {
			m.t.Errorf("%s: %+v, %v", path, page, err)
		}
	}
	return got
}

// probeNodes returns what all nodes say about themselves. A "no" is an answer, too.
func (p *platform) probeNodes(token string) answers {
	got := answers{}
	for _, n := range p.nodes {
		for _, path := range []string{"/metrics", "/healthz", "/readyz", "/safe-to-stop", "/sign-in"} {
			page, err := getPage(p.t, http.DefaultClient, p.web[n]+path, token)
			must(p.t, err)
			got[n.name+path] = page.text
		}
	}
	return got
}
