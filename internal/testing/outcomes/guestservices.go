//go:build long

package outcomes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/reprise-run/reprise"
)

// guestRequest is what an activity of a guest sends to the services.
type guestRequest struct {
	call
	// ID is new for each attempt. An abort names it.
	ID       string
	Key      string
	Instance reprise.InstanceID
	Attempt  int
}

// guestAnswer tells the activity what to return or to throw.
type guestAnswer struct {
	Receipt     receipt
	Error, Code string
	// Aborted says that the error is that of the abort, and Unknown that it may follow an effect.
	Aborted, Unknown bool
}

// abortable is the context of a request. A guest does not hang up when its attempt is aborted, but sends an abort and waits
// for the answer. So the service ends before the function of the activity, as in Go.
type abortable struct {
	ctx   context.Context
	abort context.CancelFunc
}

// handler serves POST /LIFE/act, /LIFE/refund and /LIFE/abort. LIFE names the process.
func (g *guests) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /{life}/{verb}", func(w http.ResponseWriter, r *http.Request) {
		var in guestRequest
		if err := json.NewDecoder(r.Body).Decode(&in); err != nil { // the guest has died
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		c, attempt := g.attemptOf(r.PathValue("life"), in.ID)
		var answer guestAnswer
		if verb := r.PathValue("verb"); verb == "abort" {
			attempt.abort()
		} else {
			answer = c.serveGuest(attempt.ctx, in, verb == "refund")
		}
		_ = json.NewEncoder(w).Encode(answer) // it may have died
	})
	return mux
}

func (g *guests) attemptOf(life, id string) (c code, _ *abortable) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for p := range g.programs {
		if fmt.Sprintf("%p", p) == life {
			c = code{g.trial, p}
		}
	}
	if g.calls[id] == nil {
		ctx, abort := context.WithCancel(c.process.alive)
		g.calls[id] = &abortable{ctx, abort}
	}
	return c, g.calls[id]
}

// serveGuest is [code.act] or [code.refund] for a guest.
func (c code) serveGuest(ctx context.Context, in guestRequest, undo bool) (a guestAnswer) {
	if c.process.dead() {
		return guestAnswer{Error: errDead.Error()}
	}
	o := c.order(in.Path)
	q := o.ledger.begin(request{call: in.call, undo: undo, key: in.Key, instance: in.Instance, attempt: in.Attempt, host: c.process.host.name})
	var err error
	if undo {
		err = c.serveUndo(q)
	} else {
		c.at(Began, in.Path)
		a.Receipt, err = c.serve(ctx, o.steps[in.Path], q)
	}
	if o.ledger.end(q, err, ctx.Err() != nil); err == nil {
		return a
	}
	a = guestAnswer{Error: err.Error(), Aborted: errors.Is(err, context.Canceled), Unknown: errors.Is(err, reprise.ErrOutcomeUnknown)}
	for _, coded := range []*reprise.Error{errRefused, errBusy, errNoAnswer} {
		if errors.Is(err, coded) {
			a.Code = coded.ErrorCode()
		}
	}
	return a
}
