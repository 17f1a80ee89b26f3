package console

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/flowview"
)

// queues answers: which queues hold runs back?
type queues struct {
	Queues []history.QueueState
}

func loadQueues(ctx context.Context, v *visit) (any, error) {
	all, err := v.client.Queues().List(ctx)
	return queues{Queues: all}, err
}

// queue answers for a queue or one of its keys: who has the places, and who waits?
type queue struct {
	history.QueueDetail
	keyView
	// Shown is the key of the view. Without one, it has the counts and the pause of the whole queue.
	Shown    history.QueueKeyState
	Status   string
	Settings []flowview.Setting
	Cursor   string
}

func loadQueue(ctx context.Context, v *visit) (any, error) { return readQueue(ctx, v, v.Get("name")) }

func readQueue(ctx context.Context, v *visit, name string) (queue, error) {
	view := newKeyView(v, "queue", name)
	if err := history.ValidateQueueName(name); err != nil {
		return queue{}, inputError{err}
	}
	d, err := v.client.Queues().Get(ctx, history.QueueQuery{Queue: name, Key: view.key, ByBacklog: v.name == "queue", From: v.Get("cursor"), Max: pageRows})
	q := queue{QueueDetail: d, keyView: view, Cursor: d.Next}
	if view.key == nil {
		q.Shown = history.QueueKeyState{Set: d.Set, Holding: d.Holding, Waiting: d.Waiting}
		q.Status, q.Settings = flowview.QueueStatus(d.QueueState), flowview.QueueSettings(d.QueueState, history.QueueSettings{})
	} else {
		q.Shown = flowview.QueueKey(d, *view.key)
		q.Status, q.Settings = flowview.QueueKeyStatus(d.QueueState, q.Shown), flowview.QueueSettings(d.QueueState, q.Shown.Set)
	}
	return q, err
}

// Position returns the number of the waiter with an index.
func (queue) Position(i int) int { return i + 1 }

// MoreHolders counts the runs with a place that the page does not show.
func (q queue) MoreHolders() int64 { return max(q.Shown.Holding-int64(len(q.Holders)), 0) }

// MoreWaiters counts the waiting runs that the page does not show.
func (q queue) MoreWaiters() int64 { return max(q.Shown.Waiting-int64(len(q.Waiters)), 0) }

// queueTone returns the class of a status of a queue or a key.
func queueTone(status string) string {
	class := strings.TrimPrefix(status, "queue ")
	return cmp.Or(map[string]string{"undeclared": "warning", "full": "ended"}[class], class)
}

func planQueue(ctx context.Context, v *visit) (*plan, error) {
	q, err := readQueue(ctx, v, v.Get("queue"))
	if err != nil {
		return nil, err
	}
	p, change := q.plan(capital(v.Get("action"))), history.QueueChange{Queue: q.Name, Key: q.key}
	complete := func() error { return nil }
	switch v.Get("action") {
	case "pause":
		if change.Paused = new(true); q.Shown.Set.Paused {
			p.Refusal = "It is paused already."
		}
		p.Consequences = []string{"No run gets a place until you resume it.", "Runs that have a place keep it, and go on."}
	case "resume":
		if change.Paused = new(false); !q.Shown.Set.Paused {
			p.Refusal = "It is not paused."
		}
		p.Consequences = []string{"Waiting runs get places again, as far as the limits allow."}
		if q.key == nil {
			p.Consequences = append(p.Consequences, "Keys that have a pause of their own stay paused.")
		} else if warning := flowview.StillPaused(change, q.QueueState); warning != "" {
			p.Consequences = []string{sentence(warning)}
		}
	case "limits":
		q.askLimits(p)
		complete = func() error { return readLimits(v, &change) }
	default:
		return nil, badInput("a queue has no action %q", v.Get("action"))
	}
	p.do = func() (string, error) {
		if err := complete(); err != nil {
			return "", err
		}
		_, err := v.client.Queues().Change(ctx, change)
		return p.Back, err
	}
	return p, nil
}

func (q queue) askLimits(p *plan) {
	p.Verb = "Set limits"
	p.Consequences = []string{
		"These limits win over the code, also after a deploy. “none” means no limit.", q.otherwise(),
		"A lower limit ends no run. Waiting runs begin when enough others have ended.",
	}
	if warning := flowview.LateRefusals(q.QueueState); warning != "" {
		p.Consequences = append(p.Consequences, sentence(warning))
	}
	inherited := q.Limits
	if q.key == nil {
		inherited = *cmp.Or(q.Declared, &history.QueueLimits{})
	}
	text := func(n int) string {
		if n == 0 {
			return "none"
		}
		return fmt.Sprint(n)
	}
	settingField(q.v, p, field{"per-key", "Places per key", text(inherited.PerKey)}, q.Shown.Set.PerKey, text)
	if q.key == nil {
		settingField(q.v, p, field{"in-all", "Places in all", text(inherited.InAll)}, q.Set.InAll, text)
	}
	settingField(q.v, p, field{"max-waiting", "Max waiting per key; further starts are refused", text(inherited.MaxWaiting)}, q.Shown.Set.MaxWaiting, text)
}

func readLimits(v *visit, c *history.QueueChange) error {
	var errs [3]error
	c.Reset = true
	c.PerKey, errs[0] = readSetting(v, "per-key", flowview.ParseLimit)
	c.InAll, errs[1] = readSetting(v, "in-all", flowview.ParseLimit)
	c.MaxWaiting, errs[2] = readSetting(v, "max-waiting", flowview.ParseLimit)
	return cmp.Or(errs[:]...)
}
