package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/attemptmarks"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// attempt is a call of an activity of the guest. One goroutine handles its frames, in their order.
type attempt struct {
	*talk
	ctx context.Context
	// refused is the error of a frame that gets no answer, such as a heartbeat.
	refused error

	mu   sync.Mutex // guards errs
	errs []error    // that the guest has got; [failure].Ref counts from 1
}

// maxKeptErrors bounds the errors of an attempt that the guest can pass back. Later ones come back without their types.
const maxKeptErrors = 256

type attemptInfo struct {
	Key        string             `json:"key"`
	StepKey    string             `json:"stepKey,omitempty"`
	Number     int                `json:"number"`
	Fence      string             `json:"fence"`
	InstanceID reprise.InstanceID `json:"instanceId"`
	TaskHub    history.TaskHub    `json:"taskHub"`
	Progress   json.RawMessage    `json:"progress,omitempty"`
}

// runAttempt returns only what the guest has returned, however long that takes.
func (g *guest) runAttempt(ctx context.Context, name string, input json.RawMessage) (json.RawMessage, error) {
	// Rewinds and message IDs depend on whether the code reads these two. The guest tells that later, with "used".
	unnoted := attemptmarks.Unnoted(ctx)
	about := reprise.Attempt(unnoted)
	progress, err := reprise.Progress[json.RawMessage](unnoted)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(errAttemptOver)
	a := &attempt{talk: g.open(0), ctx: ctx}
	a.send(frame{Op: "attempt", Name: name, body: input, Info: attemptInfo{
		Key: about.Key, StepKey: about.StepKey, Number: about.Number, Fence: about.Fence.String(),
		InstanceID: about.Instance, TaskHub: about.TaskHub, Progress: progress,
	}})
	end := a.follow()
	switch f := end.Err; {
	case end.Invalid != "":
		return nil, errors.New(end.Invalid)
	case f == nil:
		return end.body, nil
	case a.refused != nil:
		return nil, a.refused
	case f.Unfit && end.Kind == "result": // the work is done, so it must not run again
		return nil, reprise.NonRetryable(&reprise.PayloadError{What: fmt.Sprintf("output of activity %q", name), Err: errors.New(f.Message)})
	case f.Unfit:
		return nil, &internalapi.Unfit{Err: errors.New(f.Message)}
	case f.Bug:
		return nil, &reprise.PanicError{Value: f.Message, Stack: f.Stack}
	}
	return nil, a.errorOf(end.Err)
}

// follow handles the frames of the attempt, and returns its last one.
func (a *attempt) follow() frame {
	done, stopping := a.ctx.Done(), reprise.Stopping(a.ctx)
	for {
		select {
		case <-done:
			done = nil
			a.send(frame{Op: "abort", Err: a.failureOf(context.Cause(a.ctx))})
		case <-stopping:
			stopping = nil
			a.send(frame{Op: "stopping"})
		case <-a.ready:
			frames := a.take()
			for i, f := range frames {
				if f.Op == "return" {
					a.end(frames[i+1:])
					return f
				}
				a.handle(f)
			}
		}
	}
}

// end answers the requests that have come too late.
func (a *attempt) end(late []frame) {
	a.close()
	for _, f := range append(late, a.take()...) {
		if f.request != nil {
			f.request.reply(nil, errAttemptOver)
		}
	}
}

func (a *attempt) handle(f frame) {
	switch {
	case f.request != nil:
		a.begin(f.request)
	case f.Invalid != "" && f.Op == "write":
		a.send(frame{Op: "resume", ID: f.ID, Err: a.failureOf(errors.New(f.Invalid))})
	case f.Invalid != "":
		a.refuse(errors.New(f.Invalid))
	case f.Op == "heartbeat":
		a.refuse(reprise.Heartbeat(a.ctx, valueOfBody(f.body)))
	case f.Op == "spent":
		reprise.Spent(a.ctx, f.Count)
	case f.Op == "write":
		stream := reprise.NewStream[any](f.Name)
		if f.Keep {
			stream = stream.KeepAtHeartbeats()
		}
		a.send(frame{Op: "resume", ID: f.ID, Err: a.failureOf(stream.Write(a.ctx, valueOfBody(f.body)))})
	case f.Op == "used" && f.Name == "key":
		attemptmarks.NoteKey(a.ctx)
	case f.Op == "used" && f.Name == "progress":
		_, _ = reprise.Progress[reprise.Raw](a.ctx) // Raw cannot fail
	default:
		a.guest.lose(fmt.Errorf("an attempt has sent the unknown frame %q", f.Op))
	}
}

// refuse asks the guest to end the attempt, unless err is nil or it has been asked already.
func (a *attempt) refuse(err error) {
	if err != nil && a.ctx.Err() == nil && a.refused == nil {
		a.refused = err
		a.send(frame{Op: "abort", Err: a.failureOf(err)})
	}
}

// begin answers a request in the context of the attempt.
func (a *attempt) begin(r *request) {
	ctx, cancel := context.WithCancel(a.ctx)
	context.AfterFunc(r.ctx, cancel) // each reply cancels r.ctx
	r.ctx, r.attempt = ctx, a
	go r.answer()
}

// attemptToken answers the request "token".
func attemptToken(r *request) (json.RawMessage, error) {
	if r.attempt == nil {
		return nil, invalid(errors.New("only an activity has a token"))
	}
	return json.Marshal(reprise.AttemptWithoutKey(r.ctx).Token())
}

// keep returns the reference to an error; 0 if the attempt or the error is nil, or if there is no room.
func (a *attempt) keep(err error) (ref int) {
	if a == nil || err == nil {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.errs) == maxKeptErrors {
		return 0
	}
	a.errs = append(a.errs, err)
	return len(a.errs)
}

func (a *attempt) failureOf(err error) *failure {
	f := failureOf(err)
	if ref := a.keep(err); ref != 0 {
		f.Ref = ref
	}
	return f
}

// errorOf puts the errors back that the guest has rethrown or wrapped.
func (a *attempt) errorOf(f *failure) error {
	kept := a.kept(f.Ref)
	switch {
	case kept == nil && f.Cause.hasRef():
		return f.asError(a.errorOf(f.Cause))
	case kept == nil:
		return f.asError(nil)
	}
	around := *f
	if f.Code == failureOf(kept).Code || f.Code == callFailure(kept).Code { // it is not the guest's own
		around.Code = ""
	}
	return around.asError(kept)
}

func (a *attempt) kept(ref int) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if ref < 1 || ref > len(a.errs) {
		return nil
	}
	return a.errs[ref-1]
}

func (f *failure) hasRef() bool { return f != nil && (f.Ref > 0 || f.Cause.hasRef()) }
