package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/internal/memory"
)

// OperationsPath is the base path of the operations of package api. Each has its name below it.
const OperationsPath = "/api/v1"

// The base paths of the management API in current versions of Durable Functions, and in version 1.
const (
	Path   = "/runtime/webhooks/durabletask"
	PathV1 = "/admin/extensions/DurableTaskExtension"
)

const (
	// patience limits the work of a request, including the search for a leader. Waits come on top.
	patience = 30 * time.Second
	// operationPatience limits a quick operation. It ends after the search, whose error says more.
	operationPatience = 2 * patience
	// transferPatience is how long a caller may take to send a body, or to receive one.
	transferPatience = time.Minute
)

// Handler serves the routes under [Path] and [PathV1], and [Handler.Operations] the rest of the API. To serve one of them
// below another path, use [http.StripPrefix]. It is safe for concurrent use.
type Handler struct {
	memory  memory.Budget
	node    *cluster.Node
	log     *slog.Logger
	code    codeCheck
	shedder intake.Shedder

	mu       sync.Mutex // keeps requests from beginning while stopping is canceled
	stopping context.Context
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// New returns the API of a node. The logger gets internal errors; nil is [slog.Default].
func New(node *cluster.Node, log *slog.Logger) *Handler {
	h := &Handler{node: node, log: cmp.Or(log, slog.Default()), code: codeCheck{patience: workerPatience}}
	if node != nil {
		h.memory, h.code.source = node.MemoryBudget(), nodeCode{node.Hosts(), node.Runs()}
	}
	h.stopping, h.stop = context.WithCancel(context.Background())
	return h
}

// Before returns a handler that serves the routes and the operations, and gives all other paths to next. Unlike a
// [http.ServeMux], it accepts the base paths of Durable Functions in upper and lower case.
func (h *Handler) Before(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, isOperation := operationName(r); isOperation {
			h.handle(w, r, h.serveOperation, operationFailure)
		} else if _, isRoute := belowBase(r.URL.EscapedPath()); isRoute {
			h.ServeHTTP(w, r)
		} else {
			next.ServeHTTP(w, r)
		}
	})
}

// ServeHTTP serves the routes of Durable Functions, which concern only the work in task hubs.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) { h.handle(w, r, h.serve, failure) }

// Operations returns the handler for [OperationsPath]. It stands apart, because it also manages the cluster.
func (h *Handler) Operations() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h.handle(w, r, h.serveOperation, operationFailure) })
}

// handle answers a request, unless the node stops.
func (h *Handler) handle(w http.ResponseWriter, r *http.Request, serve func(http.ResponseWriter, *http.Request) answer, fail func(error) answer) {
	if !h.begin() {
		h.reply(w, r, fail(errStopping))
		return
	}
	defer h.running.Done()
	if r.ContentLength != 0 { // also for refusals: the server reads the rest of a body before it answers
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(transferPatience)) // not all servers can
	}
	h.reply(w, r, serve(w, r))
}

func (h *Handler) begin() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopping.Err() != nil {
		return false
	}
	h.running.Add(1)
	return true
}

// serve does a request to a route if its caller may make it, and records it.
func (h *Handler) serve(w http.ResponseWriter, r *http.Request) answer {
	c, err := newCall(r)
	if err != nil {
		return failure(err)
	}
	method := c.route.method + " " + Path + c.route.pattern // never the URL, which may have a token
	ctx, admission, err := h.node.Web().AdmitProgram(r, access.Call{
		Credentials: access.Credentials{Token: c.query.text("code")},
		Method:      method, Needs: c.route.needs, TaskHub: string(c.ref.Hub), Long: c.waits(), About: c.about,
	})
	var a answer
	if err == nil {
		a, err = h.do(ctx, w, c)
	}
	if err != nil {
		if cause := context.Cause(ctx); errors.Is(cause, access.ErrRevoked) {
			err = cause
		}
		if a = failure(err); a.status == http.StatusInternalServerError {
			h.log.Error("request failed", "method", method, "error", err)
		}
	}
	admission.End(cmp.Or(a.reason, "ok"), c.about)
	return a
}

func (h *Handler) do(ctx context.Context, w http.ResponseWriter, c *call) (answer, error) {
	if err := c.validate(); err != nil {
		return answer{}, err
	}
	defer func() { c.release() }()
	if c.route.method == http.MethodPost {
		if err := c.readBody(ctx, w, &h.memory); err != nil {
			return answer{}, h.refused(c, err)
		}
	}
	taken, err := intake.Call(&h.memory, c.kind(), len(c.body))
	if err != nil {
		return answer{}, h.refused(c, err)
	}
	defer h.memory.Calls.Give(taken)
	c.admitted, c.out, c.refusesPlain = ctx, w, h.node.Hosts().RefusesPlain
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	a, err := c.route.serve(h, ctx, c)
	if err != nil && c.ref.ID != "" {
		err = fmt.Errorf("%q in task hub %q: %w", c.ref.ID, c.ref.Hub, err)
	}
	return a, err
}

// await waits for the end of an instance, also while its leader changes. It reports false if the time is
// over, the node stops, or the end cannot be read now. The caller must still learn what it has started.
func (h *Handler) await(c *call, ref api.InstanceRef, run api.Run, limit time.Duration) (_ api.Instance, ended bool, _ error) {
	ctx, cancel := context.WithTimeout(c.admitted, limit)
	defer cancel()
	defer context.AfterFunc(h.stopping, cancel)()
	in, err := h.node.Runs().Wait(ctx, api.WaitRequest{Instance: ref, Run: run, Ended: true, Payloads: true})
	if err != nil && ctx.Err() == nil {
		h.log.Debug("stopped waiting for an instance", "instance", ref, "error", err)
	}
	if cause := context.Cause(c.admitted); errors.Is(cause, access.ErrRevoked) {
		return in, false, cause
	}
	return in, err == nil, nil
}

// stopPatience is how long a stop waits for requests. A slow caller must not use up the time that the node
// needs to hand its partitions over.
const stopPatience = 3 * time.Second

// Stop refuses new requests, ends the waits, and gives all requests a moment to end. A start that waits answers
// 202. Call it before the node stops.
func (h *Handler) Stop(ctx context.Context) {
	h.mu.Lock()
	h.stop()
	h.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, stopPatience)
	defer cancel()
	go func() { // it ends, because each request has a time limit, or ends with the stop or the node
		h.running.Wait()
		cancel()
	}()
	<-ctx.Done()
}
