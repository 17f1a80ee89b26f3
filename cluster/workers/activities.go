package workers

import (
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/wire"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// activityLoad is what a worker has done with activities lately.
type activityLoad struct {
	bytes  int       // of the inputs that it has
	chosen time.Time // when it last got one
	// paused are the activities that it has given back. For a while, other workers get them.
	paused map[history.Work]bool
	pause  time.Duration // the last one; it grows until the worker completes an activity
}

// TakeActivity reserves a place for an attempt at the least busy worker of this node. It returns nil if none has
// room. Otherwise the caller must call run, which returns when the attempt has ended or ctx is done.
func (p *Pool) TakeActivity(task leader.ActivityTask) (run func(context.Context) leader.ActivityResult) {
	p.mu.Lock()
	defer p.mu.Unlock()
	work := task.Work()
	var best *link
	for _, l := range p.links[work.Hub] {
		if l.hasRoomFor(work) && p.cfg.wants(&l.Worker, work) && (best == nil || l.lessBusy(best)) {
			best = l
		}
	}
	if best == nil {
		p.starved = true
		return nil
	}
	best.places[history.ActivityWork] <- struct{}{} // has room, and nothing else fills it
	best.activities.bytes += len(task.Input)
	best.activities.chosen = time.Now()
	return func(ctx context.Context) leader.ActivityResult {
		began := time.Now()
		result := p.runActivity(ctx, best, task)
		result.Ran = time.Since(began)
		p.activityEnded(best, task, result.Lost)
		return result
	}
}

func (l *link) hasRoomFor(activity history.Work) bool {
	places := l.places[history.ActivityWork]
	return len(places) < cap(places) && l.activities.bytes < maxLoadBytes && !l.activities.paused[activity] && l.ctx.Err() == nil
}

func (l *link) lessBusy(other *link) bool {
	a, b := len(l.places[history.ActivityWork]), len(other.places[history.ActivityWork])
	return a < b || a == b && l.activities.chosen.Before(other.activities.chosen)
}

func (p *Pool) runActivity(ctx context.Context, l *link, task leader.ActivityTask) leader.ActivityResult {
	it, failure := activityItem(task)
	if failure != nil {
		<-l.places[history.ActivityWork]
		return leader.ActivityResult{Failure: failure}
	}
	if task.Timeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, task.Timeout)
		defer cancel()
	}
	switch r := p.lend(ctx, l, it, max(p.cfg.ActivityTimeout, task.Timeout+stopGrace)); {
	case r.answer != nil:
		m := r.answer.(*durabletask.ActivityResponse)
		if m.GetFailureDetails() == nil {
			return leader.ActivityResult{Result: wire.Payload(m.GetResult())}
		}
		failure = failureOf(m.GetFailureDetails())
	case r.Refusal != "":
		return leader.ActivityResult{Lost: true}
	case r.Limit > 0:
		failure = tooLarge(fmt.Sprintf("the call of activity %q", task.Name), it.bytes(), r.Limit, "pass a reference to the data")
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		failure = &history.Failure{Type: history.FailureTimeout, Code: reprise.ErrTimeout.ErrorCode(),
			Message: fmt.Sprintf("attempt %d of activity %q took longer than %v", task.Number, task.Name, task.Timeout)}
	default:
		failure = &history.Failure{Type: history.FailureCanceled, Code: reprise.ErrCanceled.ErrorCode(),
			Message: fmt.Sprintf("attempt %d of activity %q was canceled", task.Number, task.Name)}
	}
	return leader.ActivityResult{Failure: failure}
}

func activityItem(task leader.ActivityTask) (*item, *history.Failure) {
	id := task.Attempt
	request := encoder{make([]byte, 0, usualRequestBytes)}
	request.activityRequest(&task)
	var err error
	if len(task.Tags) > 0 || task.Trace.Parent != "" {
		rest := &durabletask.ActivityRequest{ParentTraceContext: wire.FromTrace(task.Trace), Tags: task.Tags}
		request.data, err = proto.MarshalOptions{}.MarshalAppend(request.data, rest)
	}
	if err != nil || !utf8.Valid(task.Input) { // Marshal fails only for such texts
		return nil, notText(fmt.Sprintf("the input or a tag of activity %q", task.Name))
	}
	return &item{Work: task.Work(), Request: request.data, Position: position{Instance: id.Instance}, TaskID: id.TaskID}, nil
}

func (p *Pool) activityEnded(l *link, task leader.ActivityTask, lost bool) {
	defer p.offerRoom()
	p.mu.Lock()
	defer p.mu.Unlock()
	a, work := &l.activities, task.Work()
	a.bytes -= len(task.Input)
	if !lost {
		a.pause = 0
		return
	}
	if a.paused[work] {
		return
	}
	a.paused[work], a.pause = true, min(max(2*a.pause, firstPause), retryPause)
	time.AfterFunc(a.pause, func() {
		p.mu.Lock()
		delete(a.paused, work)
		p.mu.Unlock()
		p.offerRoom()
	})
}

// offerRoom tells the node that activities may find room now, if one has found none.
func (p *Pool) offerRoom() {
	p.mu.Lock()
	starved := p.starved
	p.starved = false
	p.mu.Unlock()
	if starved && p.cfg.Ctx.Err() == nil {
		p.cfg.Room()
	}
}
