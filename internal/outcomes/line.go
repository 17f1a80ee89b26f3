package outcomes

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var contender = reprise.NewOrchestrator[string, none]("contender")

// lineOf returns the queue of a scene. Its key is the name of the program.
func lineOf(p Program) reprise.Queue {
	switch {
	case p.has(CancelAside):
		return reprise.NewQueue("only", reprise.PerKey(1), cancelAside())
	case p.has(CancelOldest):
		return reprise.NewQueue("newest", reprise.PerKey(1), reprise.CancelOldest())
	case p.has(RefuseWhenFull):
		return reprise.NewQueue("first", reprise.PerKey(1), reprise.RefuseWhenFull())
	}
	return reprise.NewQueue("line", reprise.PerKey(1))
}

// contend calls a service when it begins, and again before it ends.
func (c code) contend(o *reprise.Orchestration, path string) (err error) {
	s, ok := c.order(path).steps[path]
	if !ok { // it only takes an ID
		return nil
	}
	if c.at(Reached, path); s.Do == RunAndRaise {
		if _, ok, err := tryReceive(o); !ok && string(o.InstanceID()) == path { // a fork may begin before the event
			return errors.Join(err, errors.New("the first turn has no event"))
		}
	}
	r, err := act.Call(o, call{Path: path})
	if err != nil {
		return err
	}
	if s.has(Aside) {
		o.WithoutPlace(func() { err = o.Sleep(lag) })
	} else {
		err = o.Sleep(lag / 2)
	}
	if err == nil {
		_, err = act.Call(o, call{Path: path, After: r})
	}
	c.at(Passed, path)
	return err
}

func (o *order) playLine(ctx context.Context, e *evidence) error {
	if _, err := client.Execute(ctx, o.client, contender, o.name, client.WithID(o.currentRoot())); err != nil {
		return err
	}
	for path := range o.steps {
		o.enrol(o.instanceOf(path), nil)
	}
	err := o.sendSteps(ctx, e, func(s Step) {
		for _, earlier := range e.sent {
			if s.has(AfterEnd) {
				_, err := o.client.Wait(ctx, o.instanceOf(earlier.Path))
				o.tolerate("wait for "+earlier.Path, err)
			} else if earlier.index == len(e.sent)-1 && earlier.has(Aside, Stubborn) {
				time.Sleep(lag / 2) // so that it is in that state
			}
		}
	})
	if err == nil && (!o.program.has(Belated) || o.await()) {
		o.repairFirst(ctx, e)
		o.settle(e, judge.line)
	}
	return err
}

func (j judge) line() {
	cancels := j.program.has(CancelOldest, CancelAside)
	refuses := !cancels && j.program.has(RefuseWhenFull)
	j.sceneEnds(func(r run) bool {
		err := reprise.ErrorOf(reprise.JSON, r.Failure)
		return cancels && r.Status == history.Canceled || errors.Is(err, reprise.ErrQueueFull) && (refuses || cancels && j.life() > 0 && r.ID == j.root+".0")
	})
	for _, s := range j.sent {
		r, exists := j.runs[reprise.InstanceID(s.Path)]
		newer, rival := false, false
		for _, t := range j.sent {
			if t.index != s.index && t.err == nil {
				newer = newer || !t.before(s)
				rival = rival || !s.before(t) && !(s.has(AfterEnd) && t.index < s.index && t.answered())
			}
			if s.before(t) {
				j.inOrder(s, t)
			}
		}
		repaired := j.life() > 0 && (s.index == 0 || !s.answered() && refuses)
		switch {
		case exists && s.err != nil, s.has(TakenID) && s.err == nil, !exists && s.err == nil && s.answered():
			j.complain(callersAreTold, "the start of %s had the error %v; it exists: %t", s.Path, s.err, exists)
		case !exists && !s.has(TakenID) && (!refuses || !rival && !repaired):
			j.complain(callsSucceed, "%s has not started, with nothing in its way: %v", s.Path, s.err)
		case r.Status == history.Canceled && !newer && !repaired && !s.forced():
			j.complain(newestWins, "%s is canceled, and no start is newer", s.Path)
		}
	}
	for i, b := range j.requests {
		for _, a := range j.requests[:i] {
			if a.instance != b.instance && a.to.After(b.from) && !j.crashed(a.from, a.to) && !errors.Is(a.err, errDead) { // nobody can wait for an attempt that is lost
				j.complain(placeIsExclusive, "%s began an activity while one of %s ran", b.instance, a.instance)
			}
		}
	}
}

// forced reports whether an operator may have ended the run of a step.
func (s Step) forced() bool {
	return slices.ContainsFunc(s.Fates, func(f Fate) bool { return f.Do == Cancel || f.Do == Terminate })
}

// inOrder checks that an older run does nothing after a newer one has begun.
func (j judge) inOrder(older, newer sending) {
	began := slices.IndexFunc(j.requests, func(q request) bool { return q.Path == newer.Path })
	if began < 0 {
		return
	}
	for _, q := range j.requests[began:] {
		switch {
		case q.Path != older.Path:
		case older.index == 0 && q.life > 0 && j.life() > 0 && !j.program.has(CancelOldest, CancelAside): // an operator wants it
		case older.by == ByParent && older.has(Retry) && (older.forced() || j.program.has(RefuseWhenFull)) && !j.program.has(CancelOldest, CancelAside): // its parent does
		case older.has(Aside) && q.After != "" && !j.program.has(CancelAside):
		default:
			j.complain(laterIsLater, "%s made a request after %s had begun", q.instance, newer.Path)
		}
	}
}
