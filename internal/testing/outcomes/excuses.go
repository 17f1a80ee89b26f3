//go:build long

package outcomes

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise"
)

// limit is a quote from docs/reference/guarantees.md. The judge forgives nothing without one.
type limit string

// TestExcusesQuoteTheGuarantees looks for each of these on that page.
const (
	pastGrace       limit = "A step that outlasts its grace can act after its undo."
	sectionGrace    limit = "A critical section that outlasts its grace is canceled."
	placeGrace      limit = "keeps its place for up to 30 s while its activities end"
	byForce         limit = "Nothing is undone after a termination"
	namedForPerson  limit = "names those that a person must check"
	askedFor        limit = "The exceptions are those that your code asks for: time limits, a number of attempts, and `AtMostOnce`."
	onlyLater       limit = "Transient trouble changes when a run ends, not how."
	atLeastOnce     limit = "An activity runs at least once"
	countsAsBegun   limit = "If a host is lost, or the turn of a local activity is given up, an attempt that may have begun counts as one that may have acted."
	operatorKeeps   limit = "relies on no step that a saga has undone, unless the operator chooses that"
	operatorRepeat  limit = "A rewind, a restart or a fork that allows repeats can repeat effects."
	staysUntaken    limit = "An event that the code has not taken stays until somebody dismisses it"
	queryFails      limit = "A query fails while its code or its codec is unavailable."
	permitsNotCalls limit = "Calls can arrive closer together than their permits were granted."
	onlyInWaits     limit = "Code sees a cancellation only where it waits, and a local activity is no wait."
	successAtOnce   limit = "A call returns its success at once, even if an earlier attempt still runs."
	canceledCodec   limit = "A canceled activity does not wait for its codec, so an outage leaves its outcome unknown."
	endsWithBlock   limit = "A sleep that comes due after the function of its block has returned ends only with the block, and returns `ErrCanceled`."
	mayHaveTaken    limit = "A rewind lets the code go on with an update that it may have taken, even if the caller has got `ErrEnded`."
	parksLater      limit = "If another release changes the order of a list that the run has not received, a step can see the result of another before the run parks."
	tenMinutes      limit = "A call is canceled if it has not ended ten minutes after the function of its block has succeeded."
	positionKeys    limit = "A run that began before release 0.7 has keys that stand for positions, so a restore can repeat or skip its steps."
	inBackground    limit = "The status names no call of `Background`, unless it is a step of a saga."
)

// excuses marks a condition under which the guarantees promise less.
func (limit) excuses(applies bool) bool { return applies }

func (t trouble) planned() bool { return t.fate == Stop || t.fate == Rolling }

func (t trouble) during(from, to time.Time) bool {
	return !t.from.After(to) && (t.to.IsZero() || t.to.After(from))
}

// hostLost reports whether any host has crashed or was cut off between two times. Callers cannot see which one leads.
func (j judge) hostLost(from, to time.Time) bool {
	return slices.ContainsFunc(j.troubles, func(t trouble) bool { return !t.planned() && t.during(from, to) })
}

// endOf returns when the function of a request has returned, or its own process has crashed.
func (j judge) endOf(q request) (_ time.Time, crashed bool) {
	for _, t := range j.troubles {
		if t.host == q.host && !t.planned() && t.fate != Isolate && t.fate != CutOff && !t.from.Before(q.from) && !t.from.After(q.to) {
			return t.from, true
		}
	}
	return q.to, false
}

// outlastsGrace reports whether a wait for a step may have used up the grace by a time.
func outlastsGrace(began, at time.Time) bool { return at.Sub(began) >= reprise.DefaultGrace }

// delayed reports whether something may have held the turns of the program up between two times.
func (j judge) delayed(from, to time.Time) bool {
	return onlyLater.excuses(overlap(j.met, features{Suspend, Stall, CodecFails, CodecOutage}) || overlap(j.met, badInRelease) ||
		slices.ContainsFunc(j.requests, j.isSlowLocal) ||
		slices.ContainsFunc(j.troubles, func(t trouble) bool { return t.during(from.Add(-downtime), to) }))
}

// overtaken reports whether another attempt of the same call had succeeded before an effect.
func (j judge) overtaken(f effect) bool {
	return slices.ContainsFunc(j.requests, func(q request) bool {
		return q.Path == f.Path && q.instance == f.instance && !q.undo && q.number != f.number && q.succeeded() && q.to.Before(f.at)
	})
}
