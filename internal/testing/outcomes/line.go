//go:build long

package outcomes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var (
	contender = reprise.NewOrchestrator[string, none]("contender")
	neverSent = reprise.NewEvent[none]("neverSent")
)

// lineOf returns the queue of a scene. Its key is the name of the program.
func lineOf(p Program) reprise.Queue {
	n, limits := fmt.Sprint(p.places()), []reprise.QueueOption{reprise.PerKey(p.places())}
	if p.has(Frees) {
		n, limits = n+"frees", append(limits, reprise.FreeWhileWaiting())
	}
	switch {
	case p.has(CancelAside):
		return reprise.NewQueue("only"+n, append(limits, reprise.CancelWithoutPlace())...)
	case p.has(CancelOldest):
		return reprise.NewQueue("newest"+n, append(limits, reprise.CancelOldest())...)
	case p.has(RefuseWhenFull):
		return reprise.NewQueue("first"+n, append(limits, reprise.RefuseWhenFull())...)
	}
	return reprise.NewQueue("line"+n, limits...)
}

// contenderOf returns the orchestrator of a scene, with the declaration of its queue if it has one.
func contenderOf(p Program, stepOf func(path string) Step) reprise.Orchestrator[string, none] {
	if !p.has(Declared) {
		return contender
	}
	return bareContender(p).InQueue(lineOf(p), func(path string) reprise.Place {
		return reprise.Place{Key: programOf(path), Priority: int(stepOf(path).priority())}
	})
}

func (o *order) stepOf(path string) Step { return o.steps[path] }

func bareContender(p Program) reprise.Orchestrator[string, none] {
	return reprise.NewOrchestrator[string, none]("contender-" + lineOf(p).Name())
}

// bindContenders binds an orchestrator for each queue that a scene can declare.
func (c code) bindContenders(r *reprise.Registry) {
	reprise.Bind(r, contender, reprise.NoOutput(c.contend))
	stepOf := func(path string) Step { return c.order(path).stepOf(path) }
	for _, places := range []features{{Declared}, {Declared, TwoPlaces}, {Declared, Frees}, {Declared, TwoPlaces, Frees}} {
		for _, whenFull := range []features{nil, {CancelAside}, {CancelOldest}, {RefuseWhenFull}} {
			reprise.Bind(r, contenderOf(Program{Scene: Line, With: slices.Concat(places, whenFull)}, stepOf), reprise.NoOutput(c.contend))
		}
	}
}

// contenderFor returns the orchestrator as a sender knows it. The outbox needs the declaration to keep the order of its
// rows, and so does a sender that is to be told of a refusal.
func (o *order) contenderFor(s Step) reprise.Orchestrator[string, none] {
	p := o.program
	if !p.has(Declared) || p.has(RefuseWhenFull) || o.senderOf(s) == ByOutbox || s.Path[len(s.Path)-1]%3 == 0 {
		return contenderOf(p, o.stepOf)
	}
	return bareContender(p)
}

func (p Program) places() int {
	if p.has(TwoPlaces) {
		return 2
	}
	return 1
}

func (s Step) priority() int32 {
	if s.has(Urgent) {
		return 10
	}
	return 0
}

// contend calls a service when it begins, and again before it ends.
func (c code) contend(o *reprise.Orchestration, path string) (err error) {
	s, ok := c.order(path).steps[path]
	if !ok { // it only takes an ID
		return nil
	}
	if c.at(Reached, path); s.Do == RunAndRaise {
		if _, ok, err := said.TryReceive(o); !ok && string(o.InstanceID()) == path { // a fork may begin before the event
			return errors.Join(err, errors.New("the first turn has no event"))
		}
	}
	r, err := act.Call(o, call{Path: path})
	if err != nil {
		return err
	}
	if s.has(Aside) && c.order(path).program.has(Frees) {
		if _, err = reprise.WithTimeout(o, lag, neverSent.Receive(o)); errors.Is(err, reprise.ErrTimeout) {
			err = nil
		}
	} else if s.has(Aside) {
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
	if _, err := client.Execute(ctx, o.client, contenderOf(o.program, o.stepOf), o.name, client.WithID(o.currentRoot())); err != nil {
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

// purgeLater purges the run of a step when it has ended. It spares a child with retries, which would lose its age.
func (o *order) purgeLater(ctx context.Context, s Step) {
	if o.program.Scene == Line && s.has(Purged) && !(s.has(Retry) && o.senderOf(s) == ByParent) {
		o.beside("purge "+s.Path, func() error {
			pause(ctx, lag/4) // the start arrives
			return o.purge(ctx, o.instanceOf(s.Path))
		})
	}
}

func (j judge) line() {
	places := j.program.places()
	cancels := j.program.has(CancelOldest, CancelAside)
	refuses := !cancels && j.program.has(RefuseWhenFull)
	j.sceneEnds(func(r run) bool {
		err := reprise.ErrorOf(reprise.JSON, r.Failure)
		return cancels && r.Status == history.Canceled || errors.Is(err, reprise.ErrQueueFull) && (refuses || cancels && j.life() > 0 && r.ID == j.root+".0")
	})
	for _, s := range j.sent {
		r, exists := j.runs[reprise.InstanceID(s.Path)]
		newer := count(j.sent, func(t sending) bool { return t.index != s.index && t.err == nil && !t.before(s) })
		// A retry replaces a run that an operator has ended, and comes behind later starts.
		again := s.by == ByParent && s.has(Retry) && s.forced() && overlap(j.met, features{Cancel, Terminate})
		rivals := count(j.sent, func(t sending) bool {
			return t.index != s.index && t.err == nil && (again || !s.before(t)) && !(s.has(AfterEnd) && t.index < s.index && t.answered())
		})
		passed := count(j.sent, func(t sending) bool { return t.before(s) && j.outlasts(t, s) })
		effects := count(j.effects, func(f effect) bool { return f.instance == r.ID })
		repaired := j.life() > 0 && (s.index == 0 || !s.answered() && refuses)
		switch {
		case exists && s.err != nil, s.has(TakenID) && s.err == nil, !exists && s.err == nil && s.answered():
			j.complain(callersAreTold, "the start of %s had the error %v; it exists: %t", s.Path, s.err, exists)
		case !exists && !s.has(TakenID) && (!refuses || rivals < places && !repaired):
			j.complain(callsSucceed, "%s has not started, with nothing in its way: %v", s.Path, s.err)
		case r.Status == history.Canceled && newer < places && !repaired && !s.forced():
			j.complain(newestWins, "%s is canceled, and %d starts are newer", s.Path, newer)
		case passed >= places:
			j.complain(laterIsLater, "%d older runs made requests after %s had begun", passed, s.Path)
		case slices.ContainsFunc(j.sent, func(t sending) bool { return j.passesUrgent(s, t) }):
			j.complain(laterIsLater, "%s has begun while an urgent run waited", s.Path)
		case effects > 2 && !repaired && !(s.by == ByParent && s.has(Retry)):
			j.complain(callActsOnce, "the two calls of %s had %d effects", s.Path, effects)
		}
	}
	for i, b := range j.requests {
		running := map[reprise.InstanceID]bool{b.instance: true}
		for _, a := range j.requests[:i] {
			if end, _ := j.endOf(a); end.After(b.from) && !placeGrace.excuses(outlastsGrace(a.from, b.from)) {
				running[a.instance] = true
			}
		}
		if len(running) > places {
			j.complain(placeIsExclusive, "when %s began an activity, these ran: %v", b.instance, running)
		}
	}
}

func count[T any](all []T, match func(T) bool) int {
	return len(all) - len(slices.DeleteFunc(slices.Clone(all), match))
}

// forced reports whether an operator may have ended the run of a step.
func (s Step) forced() bool {
	return slices.ContainsFunc(s.Fates, func(f Fate) bool { return f.Do == Cancel || f.Do == Terminate })
}

// outlasts reports whether an older run has used its place after a newer one has begun.
func (j judge) outlasts(older, newer sending) bool {
	began := j.firstRequest(newer)
	if began < 0 {
		return false
	}
	mayReturn := !j.program.has(CancelOldest, CancelAside) || !j.filledAfter(older)
	if first := j.firstRequest(older); first > began && (newer.priority() > older.priority() || newer.priority() < older.priority() && j.endsStreak(began)) &&
		(mayReturn || j.program.places() > 1) {
		return false
	}
	for _, q := range j.requests[began:] {
		switch {
		case q.Path != older.Path:
		case older.index == 0 && q.life > 0 && j.life() > 0 && mayReturn: // an operator wants it
		case older.by == ByParent && older.has(Retry) && (older.forced() || j.program.has(RefuseWhenFull)) && mayReturn: // its parent does
		case older.has(Aside) && q.After != "" && !j.program.has(CancelAside):
		default:
			return true
		}
	}
	return false
}

// firstRequest returns the index of the first request of a run, or -1.
func (j judge) firstRequest(s sending) int {
	return slices.IndexFunc(j.requests, func(q request) bool { return q.Path == s.Path })
}

// endsStreak reports whether urgent runs may have got four places before a request. Then a lower priority gets the next.
func (j judge) endsStreak(before int) bool {
	begun := count(j.requests[:before], func(q request) bool { return q.After == "" && j.steps[q.Path].has(Urgent) })
	return begun+count(j.sent, func(s sending) bool { return s.has(Urgent) && s.forced() }) >= 4
}

// passesUrgent reports whether a plain run has got the only place, although an urgent one stood in line while a third had it.
func (j judge) passesUrgent(plain, urgent sending) bool {
	began := j.firstRequest(plain)
	if j.program.places() > 1 || j.life() > 0 || plain.has(Urgent) || !urgent.has(Urgent) || urgent.has(Timed) || urgent.by != "" || urgent.err != nil ||
		began < 0 || j.firstRequest(urgent) < began || j.endsStreak(began) {
		return false
	}
	return slices.ContainsFunc(j.requests[:began], func(q request) bool { return q.from.After(urgent.to) && q.attempt == 1 && !j.steps[q.Path].forced() })
}

// filledAfter reports whether newer runs than that of s were seen in all places at once.
func (j judge) filledAfter(s sending) bool {
	for i := range j.requests {
		running := count(j.sent, func(t sending) bool {
			of := func(q request) bool { return q.Path == t.Path }
			return s.before(t) && slices.ContainsFunc(j.requests[:i+1], of) && slices.ContainsFunc(j.requests[i:], of)
		})
		if running >= j.program.places() {
			return true
		}
	}
	return false
}
