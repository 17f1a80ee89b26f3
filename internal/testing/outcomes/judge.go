//go:build long

package outcomes

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// Rule is something that must hold for each program.
type Rule string

// A key stands for one call, and a call has one key.
const (
	keyHasOneCall  Rule = "a key stands for one call"
	callActsOnce   Rule = "a call has its effect once"
	successIsReal  Rule = "a step that succeeded has had its own effect"
	effectIsKnown  Rule = "the code knows of each effect that may exist"
	stateIsKept    Rule = "an entity loses nothing"
	callersAreTold Rule = "callers are told what the code saw"
)

// A saga ends whole or undone.
const (
	completedIsWhole  Rule = "a run that completed has its effects in force"
	failedIsUndone    Rule = "a saga that failed has no effect in force"
	undoComesLast     Rule = "a step does not act after its undo"
	undoStaysVisible  Rule = "the history shows each undo, also after a rewind"
	undoIsNeeded      Rule = "no undo runs for a step that cannot have acted"
	newestUndoneFirst Rule = "a saga undoes its newest step first"
)

// A run claims its old effects after a rewind, before it causes new ones.
const (
	fallbackStands  Rule = "a step does not act after its fallback"
	refundStands    Rule = "nothing is done on top of a refund"
	effectIsClaimed Rule = "a rewound run ends only when it has claimed its effects"
	parkHasReason   Rule = "a parked run names a step that has acted"
)

// A rewind from any step repeats what the operator has named, and nothing else.
const (
	namedActsAnew    Rule = "a step that the operator has named gets a new result"
	messageIsCurrent Rule = "a message for an old result arrives only if the operator delivers it"
)

// Timers, limiters, locks and cancellations.
const (
	timerKeepsTime  Rule = "a timer takes its time"
	rateIsKept      Rule = "a limiter grants no more than its rate"
	lockIsExclusive Rule = "a lock excludes others, and ends with its holder"
	cancelArrives   Rule = "an acknowledged cancellation arrives"
)

// The four rules, each with one that follows from it.
const (
	callTellsOutcome Rule = "a call returns what has happened"
	doubtIsNamed     Rule = "the status names each step that a person must check"
	blockWaits       Rule = "nothing outlives its block"
	owedIsFinished   Rule = "after a success, begun calls and accepted messages finish"
	takenInOrder     Rule = "messages are taken in the order of their arrival"
	checkHolds       Rule = "an update passes its check when it is taken"
	cancelHasScope   Rule = "a cancellation belongs to its scope"
	sectionFinishes  Rule = "an entered section finishes"
)

// Nothing ends quietly.
const (
	endIsNotQuiet  Rule = "the status names what the code has left undone without looking"
	alarmHasReason Rule = "the status names no failure that the code has seen"
)

// Messages, order, expiry and streams, which the scenes check.
const (
	messageCountsOnce Rule = "an acknowledged message is received once, or shown as untaken"
	repeatIsAnswered  Rule = "a repeated message gets the first answer"
	blankIsSkipped    Rule = "an event without data is skipped"
	laterIsLater      Rule = "what was sent later counts as later"
	newestWins        Rule = "only a newer run displaces a run"
	placeIsExclusive  Rule = "a place has one run, until its activities have ended"
	idRunsOnce        Rule = "a chosen ID runs once, with its first input"
	idleExpires       Rule = "an idle entity expires"
	streamFitsResult  Rule = "readers keep the items of the results that the code saw"
	publishedOnce     Rule = "readers get each publication once, also after a rewind"
)

// Transient trouble changes when a run ends, not how.
const (
	errorIsAskedFor Rule = "each error comes from a service, an operator or a limit of the code"
	runsEnd         Rule = "each run ends"
	stopWaits       Rule = "a planned stop waits for the functions of activities"
	callsSucceed    Rule = "a patient caller gets an answer"
)

// Schedules, canaries and upgrades.
const (
	runsTakeTurns Rule = "the runs of a schedule do not overlap, also after a rewind"
	lastIsLatest  Rule = "the last result is that of the latest scheduled time"
	billedOnce    Rule = "runs that use the last result cover each period once"
	timeIsDecided Rule = "a scheduled time runs, or the schedule says why not"
	attemptStays  Rule = "during a canary, an attempt has the release of its run"
	releaseStays  Rule = "during a canary, a run stays with its release"
	rulesStay     Rule = "an execution keeps the rules with which it began, and new ones get those of the code"
)

// judge applies the rules to the present life of a program.
type judge struct {
	*evidence
	complain func(r Rule, format string, args ...any)
}

// judge complains of causes before their consequences.
func (e *evidence) judge(complain func(Rule, string, ...any)) {
	j := judge{e, complain}
	j.attemptReleases()
	j.keys()
	j.repetitions()
	j.unrepeatables()
	j.reruns()
	j.claims()
	j.ends()
	j.eachSight(j.cause)
	j.eachSight(j.success)
	j.eachSight(j.answers)
	j.messages()
	j.unknownEffects()
	j.state()
	if !operatorKeeps.excuses(slices.Contains(e.repairs, RewindKeep)) {
		j.whole()
	}
	j.eachSight(j.undone)
	j.eachSight(j.needlessUndo)
	j.visible()
	j.holds()
	if j.life() == 0 {
		j.undoOrder()
		j.eachSight(j.timer)
		j.eachSight(j.sleepAfterLocal)
		j.eachSight(j.cancellation)
	}
	j.fourRules()
	j.eachSight(j.published)
}

func (j judge) eachSight(rule func(run, Step, *sight)) {
	for _, id := range slices.Sorted(maps.Keys(j.runs)) {
		r := j.runs[id]
		for _, path := range slices.Sorted(maps.Keys(r.seen)) {
			if r.life == j.life() && path != r.job.Path {
				rule(r, j.steps[path], r.seen[path])
			}
		}
	}
}

func (j judge) keys() {
	first := map[string]request{}
	for _, q := range j.requests {
		if p, known := first[q.key]; !known {
			first[q.key] = q
		} else if q.key != "" && (p.Path != q.Path || p.After != q.After || p.Time != q.Time || p.undo != q.undo || p.instance != q.instance || j.startedAnew(p.life, q.life)) {
			j.complain(keyHasOneCall, "%v and %v have the key %s", p.call, q.call, q.key)
		}
	}
}

func (j judge) repetitions() {
	for i, b := range j.effects {
		for _, a := range j.effects[:i] {
			s := j.steps[a.Path]
			switch {
			case a.Path != b.Path || a.part != b.part || a.instance != b.instance || j.startedAnew(a.life, b.life):
			case a.life < b.life && a.void && a.voided < b.life: // it is redone
			case a.life < b.life && a.void && a.instance != j.root && !a.voidedAt.IsZero() && a.voidedAt.Before(b.from): // its child ran on, undid it, and went back later
			case atLeastOnce.excuses(s.Do == Mail && a.key == b.key) && (!s.has(AtMostOnce) || s.has(Retry, RetryWith) || j.repeatsAllowed(a.life, b.life)):
			default:
				j.complain(callActsOnce, "%s has the key %q, and %s has %q", a.receipt, a.key, b.receipt, b.key)
			}
		}
	}
}

// unrepeatables checks that no rewind sends a request with AtMostOnce again after it has acted, unless the operator has
// allowed that. A service with keys would hide the repetition from [judge.repetitions].
func (j judge) unrepeatables() {
	for _, a := range j.effects {
		if s := j.steps[a.Path]; !s.has(AtMostOnce) || s.has(RetryWith) { // a rewind may resume the wait for a retry
			continue
		}
		for _, q := range j.requests {
			if q.key == a.key && q.life > a.life && !j.repeatsAllowed(a.life, q.life) {
				j.complain(callActsOnce, "%s was to run at most once, and a rewind has sent its request again", a.receipt)
			}
		}
	}
}

// ends checks that each instance has ended as its code has decided, or as an operator has.
func (j judge) ends() {
	for id, r := range j.runs {
		switch end := r.seen[r.job.Path]; {
		case r.Status == history.Terminated && slices.Contains(j.met, Terminate):
		case end == nil && r.Status == history.Canceled && j.allowed(r.job.Path)&canceled != 0: // before it began
		case end == nil || end.is(badPayload&^j.allowedIn(r.job.Steps...)) || end.is(failed) == (r.Status == history.Completed):
			j.complain(errorIsAskedFor, "%s is %v: %v", id, r.Status, reprise.ErrorOf(reprise.JSON, r.Failure))
		}
	}
}

func (j judge) cause(r run, s Step, saw *sight) {
	allowed := j.allowedIn(s)
	if saw.is((badPayload|panicked|troubled)&^allowed) || saw.is(failed) && !saw.is(allowed) {
		j.complain(errorIsAskedFor, "%s of %s failed: %s", s.Path, r.ID, saw.Error)
	}
}

func (j judge) allowedIn(steps ...Step) (all cause) {
	for _, s := range flat(steps) {
		all |= j.allowed(s.Path)
	}
	return all
}

// allowed returns the causes for which a step may fail.
func (j judge) allowed(path string) (all cause) {
	s := j.steps[path]
	allow := func(c cause, asked bool) {
		if asked {
			all |= c
		}
	}
	allow(refused, s.has(Fail, Declined, Down, DownTwice, DeclinedLater, Twice))
	startsLate := s.has(RetryWith) && s.has(ScheduleToStart) // a handler can use up its attempts before the first request
	allow(passing, s.has(Busy, AnswerLost) && askedFor.excuses(!s.has(Retry, RetryWith) || s.has(AtMostOnce, ScheduleToClose) || startsLate || j.troubles != nil))
	allow(timedOut|canceled, j.steps.around(path, Within, Impatient) || j.steps.around(path, attemptLimits...))
	allow(canceled, j.steps.around(path, Race) || j.steps.around(path, leaving...) || slices.Contains(j.met, Cancel))
	if all&canceled != 0 && mayHaveTodaysRules(j.met) { // a canceled call has no retry, and shows its last error
		allow(passing, s.has(Busy, AnswerLost))
		allow(badPayload, canceledCodec.excuses(s.has(activities...) && slices.Contains(j.met, CodecOutage)))
	}
	givesUp := askedFor.excuses(s.has(AtMostOnce, ScheduleToClose, Retry, RetryWith) || s.isAlwaysLate()) || all&canceled != 0 ||
		s.has(Local) && j.keptFailure(s) // only the code records the attempts of default retries, so only these can be kept
	allow(troubled, s.has(Unavailable, BrokenOff) && givesUp)
	allow(panicked, s.has(Panics) && givesUp)
	allow(terminated, slices.Contains(j.met, Terminate))
	allow(unknownOutcome, askedFor.excuses(s.has(AtMostOnce)) && (j.troubles != nil || slices.Contains(j.met, CodecOutage)))
	allow(unknownOutcome|canceled, j.keptFailure(s))
	return all
}

func (j judge) success(r run, s Step, saw *sight) {
	real := true
	switch {
	case saw.is(failed) || saw.open():
	case s.has(services...) || s.has(operations...) || s.Do == Signal:
		real = slices.ContainsFunc(j.effects, func(f effect) bool {
			return f.Path == s.Path && f.part == 0 && (f.receipt == saw.Receipt || s.Do == Signal)
		})
	case s.has(Check, Peek, Event, Update):
		real = strings.HasPrefix(string(saw.Receipt), s.Path+"#")
	}
	if !real {
		j.complain(successIsReal, "%s of %s got %q", s.Path, r.ID, saw.Receipt)
	}
}

func (j judge) answers(r run, s Step, saw *sight) {
	if saw.open() {
		return
	}
	for _, reply := range j.replies[s.Path] {
		if reply != saw.Receipt {
			j.complain(callersAreTold, "the caller of %s got %q, and the code replied %q", s.Path, reply, saw.Receipt)
		}
	}
	if s.has(Streamed) && j.life() == 0 {
		items := slices.DeleteFunc(slices.Clone(r.streamed), func(item receipt) bool { return !strings.HasPrefix(string(item), s.Path+"#") })
		if len(items) > 1 || (len(items) == 0) != (saw.Receipt == "") || len(items) == 1 && items[0] != saw.Receipt {
			j.complain(streamFitsResult, "the stream of %s has %q, and the code saw %q", r.ID, items, saw.Receipt)
		}
	}
}

func (j judge) unknownEffects() {
	for _, f := range j.effects {
		r := j.runs[f.instance]
		if saw := r.seen[f.Path]; f.life == j.life() && !byForce.excuses(r.Status == history.Terminated) && (saw == nil && !j.unreported(r, f.Path) || saw != nil && !saw.mayHaveActed()) {
			j.complain(effectIsKnown, "%s exists, and %s saw %+v", f.receipt, f.instance, saw)
		}
	}
}

func (j judge) state() {
	awards := 0
	for _, f := range j.booked {
		if j.steps[f.Path].Do == Award {
			awards++
		}
	}
	if awards != j.points {
		j.complain(stateIsKept, "%d awards have made %d points", awards, j.points)
	}
}

func (j judge) whole() {
	for _, f := range j.effects {
		if f.void && slices.Contains(j.runs[j.root].kept, f.receipt) && !j.undoneByOthers(f) {
			j.complain(completedIsWhole, "%s relies on %s, which was undone", j.root, f.receipt)
		}
	}
}

// undoneByOthers reports whether the receipt came in the input of a restart, from before a continue-as-new, or a
// fork shares it with an original that has refunded it by hand.
func (j judge) undoneByOthers(f effect) bool {
	return j.steps.around(f.Path, Refunding) && j.startedAnew(f.life, j.life()) ||
		slices.Contains(j.repairs, Restart) && slices.Contains(j.runs[j.root].job.Kept, f.receipt)
}

func (j judge) undone(r run, s Step, saw *sight) {
	if !saw.SagaFailed && (!saw.TakenBack || saw.open()) || namedForPerson.excuses(saw.ToCheck && (s.has(UndoFails) || j.keptFailure(s))) {
		return
	}
	for _, f := range j.effects {
		if f.void || f.receipt != saw.Receipt && (j.startedAnew(f.life, j.life()) || !j.answersFor(r, s, f)) {
			continue
		}
		late := slices.ContainsFunc(j.requests, func(q request) bool {
			return q.undo && q.instance == r.ID && q.Path == s.Path && q.life == f.life && !q.from.After(f.at)
		})
		if !late {
			j.complain(failedIsUndone, "%s is in force, and %s saw %+v", f.receipt, r.ID, saw)
		} else if !pastGrace.excuses(outlastsGrace(f.from, f.at)) {
			j.complain(undoComesLast, "%s came after the undo of %s, which saw %+v", f.receipt, s.Path, saw)
		}
	}
}

// answersFor reports whether the undo of a step must take an effect back. A child that fails with an ordinary error
// answers for its effects itself.
func (j judge) answersFor(r run, s Step, f effect) bool {
	if s.Do != Child {
		return f.Path == s.Path && f.instance == r.ID
	}
	child := j.runs[f.instance]
	end := child.seen[s.Path]
	return j.steps[f.Path].has(services...) && child.Parent == r.ID && child.job.Path == s.Path && end != nil && end.mayHaveActed()
}

// needlessUndo checks steps that only waited for a limiter, or were refused. After a crash, the cluster may not know that.
func (j judge) needlessUndo(r run, s Step, saw *sight) {
	var undo time.Time
	began, attempt := false, 0
	for _, q := range j.requests {
		switch {
		case q.Path != s.Path || q.instance != r.ID:
		case q.undo:
			undo = q.from
		case countsAsBegun.excuses(s.has(Local) && q.attempt == attempt && slices.ContainsFunc(j.requests, j.isSlowLocal)):
			return
		case errors.Is(q.err, errRefused) || errors.Is(q.err, errBusy):
			began, attempt = true, q.attempt
		default:
			return
		}
	}
	if undo.IsZero() || s.Do == Refunding || j.life() > 0 || countsAsBegun.excuses(j.hostLost(saw.From, undo)) {
		return
	}
	waited := !began && s.has(Held) && undo.Before(j.began.Add(holdTime))
	if waited || began && saw.is(refused|passing) && !s.has(Timeout, Hangs, Heartbeat) || s.Do != Child && !saw.mayHaveActed() {
		j.complain(undoIsNeeded, "%s of %s was undone after: %s", s.Path, r.ID, saw.Error)
	}
}

// isSlowLocal reports whether a request has held its episode for longer than a hand-over or a suspension waits.
func (j judge) isSlowLocal(q request) bool {
	return j.steps[q.Path].has(Local) && q.to.Sub(q.from) >= 400*time.Millisecond
}

func (j judge) visible() {
	keys := map[string]bool{}
	for _, q := range j.requests {
		if q.undo && q.instance == j.root && !j.startedAnew(q.life, j.life()) {
			keys[q.key] = true
		}
	}
	if j.life() > 0 && len(keys) > j.undosShown && !overlap(j.met, features{Continue, Terminate}) {
		j.complain(undoStaysVisible, "%s has asked for %d undos, and its history shows %d", j.root, len(keys), j.undosShown)
	}
}

// startedAnew reports whether an operator has asked for new effects between two lives.
func (j judge) startedAnew(from, to int) bool {
	return operatorRepeat.excuses(from < to && overlap(j.repairs[from:to], features{Restart, Fork, ForkRedo}))
}
