//go:build long

package outcomes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

var (
	act         = reprise.NewActivity[call, receipt]("act")
	actProtobuf = reprise.NewActivity[call, *message]("act.protobuf")
	refund      = reprise.NewActivity[call, reprise.None]("refund")
	recall      = reprise.NewActivity[job, reprise.None]("recall") // undoes a child
	receipts    = reprise.NewStream[receipt]("receipts")
	passed      = reprise.NewStream[string]("passed") // see [announce]

	errRefused  = reprise.NewError("outcomes.refused", "the service refuses "+secret)
	errBusy     = reprise.NewError("outcomes.busy", "the service is busy with "+secret)
	errNoAnswer = reprise.NewError("outcomes.no_answer", "the service has not answered")
	errHalfDone = reprise.NewError("outcomes.half_done", "only one of two accounts was changed")
	errDead     = errors.New("the process is dead")
)

// message is any protobuf message that has a text in a oneof.
type message = reflection.ServerReflectionRequest

// call is the input of an activity.
type call struct {
	Card    marked
	Path    string
	After   receipt `json:",omitempty"`
	Time    int64   `json:",omitempty"`
	Since   int64   `json:",omitempty"` // the last result of a schedule
	Revised bool    `json:",omitempty"`

	Attachment string `json:",omitempty"`
}

func heldLimiter(path string) reprise.Limiter {
	return reprise.NewLimiter("held-"+programOf(path), reprise.AtMost(100, time.Second))
}

// activity is the orchestrator's side of a step.
func (f frame) activity(o *reprise.Orchestration, s Step) (r receipt, err error) {
	if s.has(Locked) {
		err = reprise.Critical(o, reprise.Lock(accountOf(s.Path)), func(*reprise.Section) error {
			r, err = act.Call(o, call{Path: s.Path, Time: o.Now().UnixMicro()})
			return err
		})
		return r, err
	}
	in := call{Path: s.Path, Revised: s.has(Revised) && f.isRevised(s.Path)}
	if s.has(Chained) {
		in.After = f.last
	}
	if s.has(Dated) {
		in.Time = o.Now().UnixMicro()
	}
	if slices.Contains(f.trial.with, Attachments) {
		in.Attachment = attachmentOf(s.Path)
	}
	if s.has(Bulky) {
		return f.bulkyActivity(o, s, in)
	}
	if s.has(Renamed) {
		return f.quotedActivity(o, s, in)
	}
	if s.has(Protobuf) {
		m, err := callActivity(o, f, s, actProtobuf, refund, in)
		return receipt(m.GetFileByFilename()), err
	}
	if slices.Contains(f.trial.with, OwnNames) {
		return callActivity(o, f, s, ownActivity(s.Path), refund, in)
	}
	return callActivity(o, f, s, act, refund, in)
}

// isRevised stands in for a deployment that changes only one program.
//
//reprisevet:ignore it changes only while the run has failed or is parked
func (c code) isRevised(path string) bool { return c.order(path).revised.Load() }

func callActivity[In, Out any](o *reprise.Orchestration, f frame, s Step, a reprise.Activity[In, Out], back reprise.Activity[In, none], in In) (Out, error) {
	var opts []reprise.ActivityOption
	for _, option := range s.With {
		if opt := activityOption(s, option); opt != nil {
			opts = append(opts, opt)
		}
	}
	if s.isAlwaysLate() && !s.has(Retry, RetryWith, AtMostOnce) {
		opts = append(opts, reprise.Retry(1, 0))
	}
	if s.has(NoUndo, Check) {
		if f.callsPlainly(s) {
			return a.Call(o, in, opts...)
		}
		return await(o, f, s, a.Start(o, in, opts...))
	}
	undo := back.With()
	if s.has(LocalUndo) {
		undo = back.With(reprise.Local())
	}
	return sagaStep(o, f, s, a.With(opts...), undo, in)
}

// isAlwaysLate reports whether each attempt of a step times out. Without a retry option, it would hold its run for a day.
func (s Step) isAlwaysLate() bool {
	return s.has(Timeout, Hangs) && (s.has(Stubborn) || s.has(Yields) && s.has(Callback))
}

func activityOption(s Step, f Feature) reprise.ActivityOption {
	switch f {
	case Local:
		return reprise.Local()
	case AtMostOnce:
		return reprise.AtMostOnce()
	case Retry, RetryWith:
		return retries(s)
	case Timeout, Hangs:
		return reprise.Timeout(shortLimit)
	case ScheduleToStart:
		return reprise.ScheduleToStart(longLimit)
	case ScheduleToClose:
		return reprise.ScheduleToClose(longLimit)
	case Heartbeat:
		return reprise.HeartbeatTimeout(longLimit)
	case Limited:
		return reprise.Uses(reprise.NewLimiter("shared", reprise.AtMost(4, time.Second)))
	case Held:
		return reprise.Uses(heldLimiter(s.Path))
	}
	return nil
}

func (c code) bindActivities(r *reprise.Registry) {
	reprise.Bind(r, act, c.act)
	reprise.Bind(r, actQuote, c.quote)
	reprise.Bind(r, apologize, func(context.Context, call) (none, error) { return none{}, nil })
	reprise.Bind(r, dawdle, func(context.Context, none) (none, error) { time.Sleep(shortLimit); return none{}, nil })
	bound := map[string]bool{}
	for _, o := range c.trial.orders {
		for path, s := range o.steps {
			if a := ownActivity(path); slices.Contains(o.with, OwnNames) && s.has(activities...) && !bound[a.Name()] {
				bound[a.Name()] = true
				reprise.Bind(r, a, c.act)
			}
		}
	}
	reprise.Bind(r, actProtobuf, func(ctx context.Context, in call) (*message, error) {
		r, err := c.act(ctx, in)
		return &message{MessageRequest: &reflection.ServerReflectionRequest_FileByFilename{FileByFilename: string(r)}}, err
	})
	reprise.Bind(r, refund, reprise.NoOutput(c.refund))
	reprise.Bind(r, actBulky, withDocument(c.act))
	reprise.Bind(r, refundBulky, withDocument(reprise.NoOutput(c.refund)))
	reprise.Bind(r, recall, reprise.NoOutput(func(ctx context.Context, j job) error { return c.refund(ctx, call{Path: j.Path}) }))
}

// begin writes down a request to a service. It returns nil if the process is dead.
func (c code) begin(ctx context.Context, in call, undo bool) *request {
	o := c.order(in.Path)
	q := request{call: c.detach(in), undo: undo, host: c.process.host.name, release: c.process.release}
	if o.steps[in.Path].Do != Check { // a local activity that never asks for its key takes another way
		a := reprise.Attempt(ctx)
		q.key, q.instance, q.attempt = a.Key, a.Instance, a.Number
	}
	if c.process.dead() {
		return nil
	}
	return o.ledger.begin(q)
}

// act is the activity of all steps.
func (c code) act(ctx context.Context, in call) (r receipt, err error) {
	o := c.order(in.Path)
	s, q := o.steps[in.Path], c.begin(ctx, in, false)
	if q == nil {
		return "", errDead
	}
	defer func() { o.ledger.end(q, err, ctx.Err() != nil) }()
	c.at(Began, s.Path)
	if s.has(Heartbeat) {
		if err := reprise.Heartbeat(ctx, s.Path); err != nil {
			return "", err
		}
	}
	if r, err = c.serve(ctx, s, q); err != nil {
		return "", err
	}
	if s.has(Panics) && q.number == 1 {
		err = errors.New("a bug in the activity with " + secret) // for the ledger
		panic(err.Error())
	}
	if s.has(Yields) {
		select {
		case <-reprise.Stopping(ctx):
			return "", reprise.ErrStopping
		case <-time.After(lag / 2):
		}
	}
	if s.has(Streamed) {
		if err := receipts.Write(ctx, r); err != nil {
			return "", unknown(err)
		}
	}
	if s.has(Callback) {
		token, result := reprise.Attempt(ctx).Token(), r
		c.trial.spawn(func() {
			time.Sleep(lag / 4)
			o.tolerate("complete "+s.Path, client.CompleteActivity(c.trial.ctx, c.trial.client, token, result))
		})
		return "", reprise.ErrPending
	}
	return r, nil
}

// serve is the service of a step, as its caller sees it.
func (c code) serve(ctx context.Context, s Step, q *request) (r receipt, err error) {
	first := q.number == 1
	if s.has(Lengthy) && first {
		time.Sleep(longLag)
	} else if s.has(Stubborn) {
		time.Sleep(lag)
	} else if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	switch {
	case c.process.dead():
		return "", errDead
	case first && s.has(AnswerLost, Hangs, BrokenOff, Silent):
	case first && s.has(Unavailable):
		return "", errUnavailable
	case first && s.has(Busy):
		return "", errBusy
	case s.has(Declined), s.has(Down) && q.life == 0, s.has(DownTwice) && q.life < 2, s.has(DeclinedLater) && !first:
		return "", errRefused
	}
	lost, book := first && s.has(AnswerLost), &c.order(s.Path).ledger
	switch s.Do {
	case Check:
		r = q.receipt(0)
	case Debit:
		r, err = c.debit(ctx, s, q, lost)
	default:
		if r = book.act(q, 0, s.Do != Mail); lost {
			err = unknown(errNoAnswer)
		}
	}
	if c.at(Acted, s.Path); q.life > 0 {
		c.at(Again, s.Path)
	}
	if first && (s.has(Hangs) && !pause(ctx, time.Minute) || s.has(Slow) && !pause(ctx, lag)) {
		return "", unknown(context.Cause(ctx))
	}
	if first && s.has(Silent) {
		<-ctx.Done()
		return "", ctx.Err()
	}
	if first && s.has(BrokenOff) && err == nil {
		return "", errBrokenOff
	}
	return r, err
}

func (c code) refund(ctx context.Context, in call) (err error) {
	o, q := c.order(in.Path), c.begin(ctx, in, true)
	if q == nil {
		return errDead
	}
	defer func() { o.ledger.end(q, err, ctx.Err() != nil) }()
	return c.serveUndo(q)
}

// serveUndo is the service that takes a step back.
func (c code) serveUndo(q *request) error {
	o := c.order(q.Path)
	o.ledger.beginUndo(undoStart{stepOfRun{q.instance, q.Path}, false})
	if o.steps[q.Path].has(UndoFails) && q.life == 0 {
		return errRefused
	}
	o.ledger.undo(q)
	c.at(Undone, q.Path)
	if o.steps[q.Path].has(UndoLost) && q.number == 1 {
		return unknown(errNoAnswer)
	}
	return nil
}

// unknown marks an error that follows an effect, as the documentation asks.
func unknown(err error) error { return fmt.Errorf("%w: %w", reprise.ErrOutcomeUnknown, err) }
