//go:build long

package e2e

import (
	"context"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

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

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

// answers are what a team has read, by request.
type answers map[string]string

// seesNothingOf reads all that the team may, and looks for names of another team. It uses the console and the HTTP API of one node.
func (m *team) seesNothingOf(other *team, at *node) {
	t, reader := m.t, m.issuer.Token(oidctest.Claims{"groups": m.hub + "-readers"})
	own := m.services[0]
	names := []string{"", at.name, string(own.open), own.till.Key("all").String(), own.name + "-queue", own.name + "-limiter", own.name + "-schedule"}
	for _, c := range []struct {
		route         string
		got           answers
		hidden, shown string
		least         int // answers with shown, which prove that the search would find a name
	}{
		{"gRPC", m.callAll(reader, m.hub, names...), other.hub, m.hub + "-", 100},
		{"gRPC in the other task hub", m.callAll(reader, other.hub, ""), other.hub + "-", "needs the role", 60},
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

// callAll calls each gRPC method with each name, and returns the first message or the error. Requests have their
// subject in field 1, so a new method needs no code here. The token must allow no change.
func (p *platform) callAll(token, hub string, names ...string) answers {
	trust, err := credentials.NewClientTLSFromFile(p.file("admin", "ca.crt"), "")
	must(p.t, err)
	conn, err := grpc.NewClient("passthrough:///"+p.proxy, grpc.WithTransportCredentials(trust))
	must(p.t, err)
	defer conn.Close()
	call := func(method, name string) (string, error) {
		ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(p.t.Context(), "authorization", "Bearer "+token, "taskhub", hub), limit)
		defer cancel()
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
		if err != nil {
			return "", err
		}
		_ = stream.SendMsg(wrapperspb.String(name)) // RecvMsg has the error
		var answer emptypb.Empty
		err = stream.RecvMsg(&answer)
		return string(answer.ProtoReflect().GetUnknown()), err
	}
	got := answers{}
	var mu sync.Mutex // guards got
	var calling errgroup.Group
	calling.SetLimit(4)
	for _, method := range apiMethods() {
		calling.Go(func() error {
			for _, name := range names {
				text, err := call(method, name)
				mu.Lock()
				got[method+" "+name] = fmt.Sprint(text, err)
				mu.Unlock()
				switch status.Code(err) {
				case codes.PermissionDenied:
					return nil
				case codes.DeadlineExceeded:
					return fmt.Errorf("%s %q: %w", method, name, err)
				}
			}
			return nil
		})
	}
	must(p.t, calling.Wait())
	return got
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
