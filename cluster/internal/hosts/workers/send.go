package workers

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/internal/tasktags"
	"github.com/reprise-run/reprise/internal/wire"
)

// pingPause is the time between two health pings. SDKs give a stream up after two silent minutes.
const pingPause = 30 * time.Second

// sendItems writes to the stream of a worker until it ends.
func (p *Pool) sendItems(l *link, send func(*durabletask.WorkItem) error) {
	ping := time.NewTicker(pingPause)
	defer ping.Stop()
	var err error
	if l.stopToken != "" {
		err = send(pingWith(l.stopToken))
	}
	for err == nil {
		select {
		case <-l.stream.Done():
			return
		case <-l.wake:
			err = p.sendQueued(l, send)
		case <-l.stopping:
			err = cmp.Or(p.sendQueued(l, send), errStops)
		case <-ping.C:
			err = send(pingWith(""))
		}
	}
	l.disconnect(err)
}

// sendQueued sends all items that may leave. It builds each message only now, so that a worker which does not read
// causes no copies of its items.
func (p *Pool) sendQueued(l *link, send func(*durabletask.WorkItem) error) error {
	for le := p.takeNext(l); le != nil; le = p.takeNext(l) {
		if m, r := le.message(); m == nil {
			p.end(le, r)
		} else if err := send(m); err != nil {
			return err
		}
	}
	return nil
}

// message returns the item as its worker gets it; or nil, and the reply that says why it must not leave.
func (le *lease) message() (*durabletask.WorkItem, reply) {
	switch {
	case le.ctx.Err() != nil:
		return nil, reply{}
	case le.activity != nil:
		m, failure := activityMessage(le.activity, le.TaskID, le.link, le.token)
		le.activity.Input = nil // an item leaves only once
		return m, reply{failure: failure}
	case !le.fits(le.link):
		return nil, reply{Limit: le.link.itemBytes}
	}
	m, err := le.messageFor(le.link, le.token)
	if err != nil {
		return nil, le.link.refusal("did not get it: " + err.Error())
	}
	return m, reply{}
}

// activityMessage returns an attempt as a worker gets it, or why it cannot get it.
func activityMessage(task *contract.ActivityTask, id int32, l *link, token string) (*durabletask.WorkItem, *history.Failure) {
	sent := *task
	if !utf8.Valid(task.Input) {
		return nil, notText(fmt.Sprintf("the input or a tag of activity %q", task.Name), task.Input)
	}
	if task.Options != nil && task.Options.Envelope {
		var err error
		if sent.Input, err = tasktags.Envelope(task, strings.Contains(l.caller.Agent, "grpc-dotnet")); err != nil {
			return nil, decision.Invalid(err)
		}
	}
	request := encoder{make([]byte, 0, 2*usualRequestBytes)}
	request.activityRequest(&sent, id)
	rest := &durabletask.ActivityRequest{ParentTraceContext: wire.FromTrace(task.Trace), Tags: tasktags.OfAttempt(task)}
	room := l.itemBytes - envelopeBytes - len(token) - len(request.data)
	if proto.Size(rest) > room { // the added tags must not fail a call
		rest.Tags = task.Tags
	}
	data, err := proto.MarshalOptions{}.MarshalAppend(request.data, rest)
	if err != nil { // it fails only for such texts
		return nil, notText(fmt.Sprintf("the input or a tag of activity %q", task.Name), task.Input)
	}
	if bytes := len(data) + len(token) + envelopeBytes; bytes > l.itemBytes {
		return nil, tooLarge(fmt.Sprintf("the call of activity %q", task.Name), bytes, l.itemBytes, "pass a reference to the data")
	}
	return workItem(history.ActivityWork, token, data, nil), nil
}

// takeNext takes the oldest lease whose item may leave, and lets answers find it. It returns nil if there is none.
func (p *Pool) takeNext(l *link) *lease {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.ctx.Err() != nil {
		return nil
	}
	for _, le := range l.queue {
		if le.repeated {
			l.queue = without(l.queue, le)
			return le
		}
		same := p.byKey[le.key]
		if earlier := confusable(le, same); earlier != nil {
			earlier.awaited = true
			continue
		}
		l.queue, le.sent = without(l.queue, le), true
		l.backlog.add(le)
		p.noteIfBegun(le)
		p.byToken[le.token], p.byKey[le.key] = le, append(same, le)
		return le
	}
	return nil
}

// confusable returns the one among leases with the same key whose answer would look like that of le; nil if there
// is none. That happens if their worker omits tokens. Call with the pool's mutex held.
func confusable(le *lease, same []*lease) *lease {
	for _, other := range same {
		if !other.link.sendsTokens && other.link.caller == le.link.caller {
			return other
		}
	}
	return nil
}
