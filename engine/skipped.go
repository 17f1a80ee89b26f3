package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Filter makes a wait for an event or an update skip what it cannot use.
type Filter struct {
	// Check returns why an input is skipped, or nil. It must not use the handle. The failure is
	// also the reply to an update.
	Check func(input history.Payload) *history.Failure
	// Reopen takes back what the callback of the promise has done, so that it can run again. It
	// returns false if that is not possible. It is called only if the code has not looked at what
	// the promise has received.
	Reopen func() bool
}

// skips has what the execution knows of skipped events and updates.
type skips struct {
	// newest are the newest of them, the newest first.
	newest []history.Untaken
	// unchecked is true if replay has given something to a wait with a filter. The code that has
	// written the history may have had none.
	unchecked bool
}

// SetFilter sets the filter for the promise of an event or an update. Call it before the next wait.
//
// Each skip is recorded as a patch, and replay follows these alone. So a history replays in the same
// way if the filter was added later, or if it accepts other inputs now.
func (ib *Inbox) SetFilter(p *Promise, f Filter) { p.filter = &f }

// skipName returns how the patch for what the promise has received begins. The reason follows.
func skipName(p *Promise) string {
	what := "event"
	if p.kind == updatePromise {
		what = "update"
	}
	return fmt.Sprintf("%s%s-%d: ", history.SkipPatch, what, p.got.order()+1)
}

// nextSkip returns the name of the next recorded decision if that is a skip, and otherwise "".
func (ib *Inbox) nextSkip() string { return ib.nextPatchWith(history.SkipPatch) }

// nextPatchWith returns the name of the next recorded decision if that is a patch with this beginning, and otherwise "".
func (ib *Inbox) nextPatchWith(beginning string) string {
	if r := &ib.x.replay; r.cursor < len(r.recorded) {
		if p, ok := r.recorded[r.cursor].Body.(*history.PatchApplied); ok && strings.HasPrefix(p.Patch, beginning) {
			return p.Patch
		}
	}
	return ""
}

// whySkip returns why the promise must skip what it has received, and the name of the patch that
// records that. The failure is nil if it must not.
func (ib *Inbox) whySkip(p *Promise) (_ *history.Failure, patch string) {
	name := skipName(p)
	if ib.x.replay.active {
		patch = ib.nextSkip()
		if reason, ok := strings.CutPrefix(patch, name); ok {
			return &history.Failure{Message: reason}, patch
		}
		ib.skips.unchecked = true
		return nil, ""
	}
	failure := p.filter.Check(p.Result)
	if failure == nil {
		return nil, ""
	}
	return failure, patchWithReason(name, failure)
}

// patchWithReason completes the name of a patch with why a value does not fit.
func patchWithReason(name string, failure *history.Failure) string {
	cause := failure
	if len(failure.Inner) == 1 { // the outer text only adds the name, which may fill the patch
		cause = failure.Inner[0]
	}
	return history.Shorten(name+cause.Text(), history.MaxPatchNameBytes-len("…"))
}

// recordSkip records that the promise skips what it has received, and replies to an update.
func (ib *Inbox) recordSkip(p *Promise, failure *history.Failure, patch string) {
	ib.x.handle.decide(&history.PatchApplied{Patch: patch})
	one := p.got.untaken()
	one.Skipped = strings.TrimPrefix(patch, skipName(p))
	one.Outstanding = !one.Update
	s := &ib.skips // earlier episodes keep the old slice
	s.newest = append([]history.Untaken{one}, s.newest...)
	if last := len(s.newest) - 1; last == history.MaxSkipped {
		if !s.newest[last].Update && !slices.ContainsFunc(s.newest[:last], func(u history.Untaken) bool { return !u.Update }) {
			s.newest[last-1] = s.newest[last] // an event in the list keeps the run for a person
		}
		s.newest = s.newest[:last]
	}
	if u, ok := p.got.(*Update); ok {
		ib.x.updates.reply(u, nil, failure)
	}
}

// noteTaken notes that what the promise has received makes up for the skipped events with its name.
func (s *skips) noteTaken(p *Promise) {
	for i, one := range s.newest {
		if one.Outstanding && p.kind != updatePromise && history.EventName(one.Name) == history.EventName(p.queue.name) {
			s.newest = slices.Clone(s.newest) // earlier episodes keep the old slice
			s.newest[i].Outstanding = false
		}
	}
}

// listed returns the newest ones in the form that a format level has. A replay does not know that level.
func (s *skips) listed(level int) []history.Untaken {
	if level >= wholeValuesLevel {
		return s.newest
	}
	all := slices.Clone(s.newest)
	for i := range all {
		all[i].Outstanding = false
	}
	return all
}

// skipSettled reports whether the first settled promise has skipped what it has received. It then
// has the next arrival of its queue, or waits again.
func (ib *Inbox) skipSettled() bool {
	p := ib.x.settled[0]
	if p.filter == nil {
		return false
	}
	failure, patch := ib.whySkip(p)
	if failure == nil {
		ib.skips.noteTaken(p)
		return false
	}
	ib.recordSkip(p, failure, patch)
	// Each wait gets what the one behind it has received, so that they keep their order.
	q, last := p.queue, 0
	for i, behind := range ib.x.settled {
		if i > 0 && behind.queue == q && q.handle == nil {
			p.got, p.Result = behind.got, behind.Result
			p, last = behind, i
		}
	}
	if len(q.arrived) > 0 {
		p.got = q.takeOldest()
		p.Result = p.got.input()
		return true
	}
	ib.x.settled = slices.Delete(ib.x.settled, last, last+1)
	q.undelivered--
	q.waitFirst(p)
	return true
}

// skipUnread skips what waits with a filter have received in the history, where the code had none, if
// the code has not looked at it yet.
func (ib *Inbox) skipUnread() {
	if !ib.skips.unchecked || ib.x.replay.active && ib.nextSkip() == "" {
		return
	}
	ib.skips.unchecked = ib.x.replay.active
	for _, all := range []*arrivals{&ib.events, &ib.x.updates.arrivals} {
		var unread []*Promise
		for _, p := range all.unread {
			if p.filter != nil {
				unread = append(unread, p)
			}
		}
		for _, p := range unread {
			failure, patch := ib.whySkip(p)
			if failure == nil || !p.filter.Reopen() {
				continue
			}
			ib.recordSkip(p, failure, patch)
			p.dropUnread()
			q := all.queue(p.queue.key) // the old one may have been dropped
			q.name, p.queue = p.queue.name, q
			if len(q.arrived) > 0 {
				ib.receive(q, p)
			} else {
				q.waitFirst(p)
			}
		}
	}
}

// waitFirst lets a promise wait again, before all others.
func (q *queue) waitFirst(p *Promise) {
	p.got, p.Result = nil, nil
	q.setWaiting(slices.Insert(q.waiting, 0, p))
}
