package goworker

import (
	"context"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// slowStep is how long a step keeps its place. Go cannot stop code that hangs, and it must not hold up others.
const slowStep = time.Second

// stepHost runs episodes, queries and operations within the worker's limits. Steps without a place wait; the
// leaders bound their number.
type stepHost struct {
	*steps.Host
	orchestrators, entities places
	cuts                    *cuts
}

// places has an element for each step that counts.
type places chan struct{}

func newStepHost(o steps.Orchestrators, e steps.Entities, limits [history.WorkKinds]int, cuts *cuts) *stepHost {
	return &stepHost{steps.NewHost(o, e), make(places, max(limits[history.OrchestratorWork], 1)), make(places, max(limits[history.EntityWork], 1)), cuts}
}

// calls returns the handlers for a connection. Only the main one counts cuts: what ends another one comes there next.
func (h *stepHost) calls(conn *workerconn.Conn, isMain bool) map[workerconn.Method]func(context.Context, []byte) ([]byte, error) {
	all, serve := make(calls), steps.Seal(func(ctx context.Context, method string, body []byte) ([]byte, error) {
		return h.serve(ctx, conn, isMain, method, body)
	})
	for _, method := range steps.Methods() {
		all[workerconn.Method(method)] = func(ctx context.Context, body []byte) ([]byte, error) { return serve(ctx, method, body) }
	}
	return all
}

func (h *stepHost) serve(ctx context.Context, conn *workerconn.Conn, isMain bool, method string, body []byte) (answer []byte, _ error) {
	if !steps.IsStep(method) {
		return h.Serve(ctx, method, body)
	}
	known := isMain && h.cuts.steps.Load() > 0
	if known {
		what, _ := cargoOf(method, body)
		h.cuts.drop(what, true) // a further step on the same connection confirms the last answer
		if suspect, err := h.cuts.held(what); suspect && err != nil {
			return nil, err
		}
	}
	p := h.orchestrators
	if method == steps.MethodOperations {
		p = h.entities
	}
	select {
	case p <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var noting sync.WaitGroup
	noting.Add(1)
	slow := time.AfterFunc(slowStep, func() {
		defer noting.Done()
		if <-p; isMain && ctx.Err() == nil {
			what, name := cargoOf(method, body)
			h.cuts.begin(what, name, 0, 0)
		}
	})
	defer func() {
		if slow.Stop() {
			<-p
		} else {
			noting.Wait()
			known = true
		}
		if isMain && (known || len(answer) >= blamedBytes) && conn.Reason() == nil {
			h.answered(method, body, answer)
		}
	}()
	if err := conn.Check(); err != nil { // the step may have waited for its place
		return nil, err
	}
	return h.Serve(ctx, method, body)
}

// answered notes the answer to a step. No node confirms it, so a large one has passed if the connection lasts a while.
func (h *stepHost) answered(method string, body, answer []byte) {
	switch what, name := cargoOf(method, body); {
	case len(answer) >= blamedBytes:
		h.cuts.begin(what, name, len(answer), time.Duration(7+len(answer)/blamedBytes)*time.Second)
	case !asksForPast(answer):
		h.cuts.drop(what, false)
	}
}

// cargoOf identifies a step, and returns the name of its code.
func cargoOf(method string, body []byte) (_ cargo, name string) {
	var r struct {
		Key  contract.ExecutionKey
		Name string
	}
	_ = msgpack.Unmarshal(body, &r) // the host reports a bad request
	kind := turnCargo
	if method == steps.MethodQuery {
		kind = queryCargo
	}
	return cargo{kind, contract.AttemptID{Instance: r.Key.Instance, TaskID: history.NoID}}, r.Name
}

// asksForPast reports whether the same step will come again, with its history.
func asksForPast(answer []byte) bool {
	var a struct{ Lacks bool }
	return msgpack.Unmarshal(answer, &a) == nil && a.Lacks
}
