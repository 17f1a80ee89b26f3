//go:build long

package outcomes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// In a rerun, the operator names any step of a run with any status. The operator finds the step in the history, as a
// person would, and writes down what that decision means. The judge reads those notes, and never the plan.

// What a [Tally] counts of accepted reruns, besides their features and "from" with the status of the run.
const (
	namedResult, namedFailure = "named a result", "named a failure"
	namedInChild, noFlag      = "named a step in a child", "without --allow-repeats"
	blockedParent             = "a child could not go back"
)

// point is a step in the history of a run.
type point struct {
	stepOfRun
	name   string
	number int32
	child  reprise.InstanceID // that it has started
	ended  bool
	// succeeded is when it did; zero if it has not. result has the receipts that the code has got.
	succeeded time.Time
	result    []receipt
}

var (
	pathInInput     = regexp.MustCompile(`"Path":"(p[\d.]+)"`)
	receiptInResult = regexp.MustCompile(`p[\d.]+#[\d/]+`)
)

// readPoints returns the steps of a run in their order, and those of its children behind each child.
func (o *order) readPoints(id reprise.InstanceID, parent reprise.InstanceID) (all []point, _ error) {
	var own []*point
	byTry := map[int32]*point{}
	succeed := func(p *point, e history.Event) {
		p.succeeded = e.Time
		for _, r := range receiptInResult.FindAll(history.PayloadOf(e.Body), -1) {
			p.result = append(p.result, receipt(r))
		}
		if p.path == "" && len(p.result) > 0 {
			p.path, _, _ = strings.Cut(string(p.result[0]), "#")
		}
	}
	for e, err := range o.client.History(o.ctx, id, "") {
		note, problem := e.Note()
		if err := errors.Join(err, problem); err != nil {
			return nil, err
		}
		intent, _ := history.IntentOf(e.Body)
		input, first := history.PayloadOf(e.Body), e.ID
		switch b := e.Body.(type) {
		case *history.ExecutionStarted:
			if parent != "" && (b.Parent == nil || b.Parent.Instance != parent) { // a fork shares it with its original
				return nil, nil
			}
			continue
		case *history.TaskScheduled:
			first -= b.SinceFirst
		case *history.LocalTaskRun:
			if note.Local == nil {
				continue
			}
			intent.Name, input, first = b.Name, note.Local.Input, e.ID-note.Local.SinceFirst
		case *history.SubOrchestrationInstanceCreated, *history.EntityOperationCalled:
		default:
			if of, ok := history.OutcomeOf(e.Body); ok && byTry[of] != nil {
				if byTry[of].ended = true; history.FailureIn(e.Body) == nil {
					succeed(byTry[of], e)
				}
			}
			continue
		}
		path, m := "", pathInInput.FindSubmatch(input)
		if m != nil {
			path = string(m[1])
		} else if named, ok := pathOf(o.name, intent.Name); ok {
			path = named
		}
		hashed := note.Local != nil && note.Local.Digest != "" // then only its name or its result tells the path
		if byTry[first] == nil && (m != nil || hashed) && note.Undo == nil && intent.Name != apologize.Name() && intent.Name != refund.Name() {
			byTry[first] = &point{stepOfRun: stepOfRun{id, path}, name: intent.Name, number: e.ID}
			if own = append(own, byTry[first]); e.Body.Kind() == history.KindSubOrchestrationInstanceCreated {
				byTry[first].child = intent.Target
			}
		}
		p := byTry[first]
		if byTry[e.ID] = p; p != nil { // a step has not ended while its last try runs
			if p.ended = e.Body.Kind() == history.KindLocalTaskRun; p.ended && history.FailureIn(e.Body) == nil {
				succeed(p, e)
			}
		}
	}
	for _, p := range own {
		if all = append(all, *p); p.child != "" {
			below, err := o.readPoints(p.child, id)
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return nil, err
			}
			all = append(all, below...)
		}
	}
	return all, nil
}

// choosePoint returns the steps that the operator names, the run that gets the rewind, and the words for that. The
// result has no steps if the run has none that fits the repair.
func (o *order) choosePoint(root reprise.InstanceID, r Repair, all []point) (named []point, id reprise.InstanceID, g *history.Guard) {
	hasOwnName := func(p point) bool {
		_, own := pathOf(o.name, p.name)
		return own && !slices.ContainsFunc(all, func(q point) bool { return q.name == p.name && q.stepOfRun != p.stepOfRun })
	}
	fitting := slices.DeleteFunc(slices.Clone(all), func(p point) bool {
		switch r.Do {
		case Interrupt: // the history grows meanwhile, and a continue-as-new gives the numbers to other steps
			movesOn := p.instance != root && o.steps.inRetriedChild(p.path) // its name may by then mean the step of a later try
			return p.succeeded.IsZero() || movesOn || !hasOwnName(p) && (p.instance != root || o.program.has(Continue))
		case RerunWithParents, RerunChild:
			return p.instance == root
		case Rerun:
			return p.instance != root && !hasOwnName(p)
		}
		return p.instance != root
	})
	if len(fitting) == 0 {
		return nil, root, nil
	}
	p := fitting[r.Back%len(fitting)]
	id, g = p.instance, &history.Guard{From: fmt.Sprint(p.number), WithParents: r.Do == RerunWithParents}
	namesakes := slices.DeleteFunc(slices.Clone(fitting), func(q point) bool { return q.name != p.name })
	switch {
	case r.Do == RerunFirst:
		p, g = namesakes[0], &history.Guard{From: p.name, Pick: history.PickFirst}
	case r.Do == RerunLast:
		p, g = namesakes[len(namesakes)-1], &history.Guard{From: p.name, Pick: history.PickLast}
	case (r.Do == Rerun || r.Do == Interrupt) && hasOwnName(p):
		id, g.From = root, p.name
	}
	named = []point{p}
	next := slices.IndexFunc(all, func(q point) bool { return q.instance == id && q.number > p.number && !q.succeeded.IsZero() })
	if r.redoesNext() && next >= 0 && p.instance == id && r.Do != Interrupt {
		named, g = append(named, all[next]), g.With(history.Decision{Choice: history.Redo, Step: fmt.Sprint(all[next].number)})
	}
	return named, id, g
}

// The tens of [Repair].Back choose the decisions of a rerun.
func (r Repair) drops() bool      { return r.Back/10%2 == 1 }
func (r Repair) redoesNext() bool { return r.Back/20 == 4 }

// rerun rewinds a run from a step that the repair chooses. It answers what the plan asks, but overrules nothing.
func (o *order) rerun(root reprise.InstanceID, r Repair, e *evidence) error {
	all, err := o.readPoints(root, "")
	if err != nil {
		return err
	}
	named, id, g := o.choosePoint(root, r, all)
	if named == nil || r.Do == Interrupt && !o.gather(e) { // the evidence must have the effects of these steps
		return client.ErrRefused
	}
	return o.rerunFrom(root, named, id, g, r, e)
}

// rerunFrom is [order.rerun] for what [order.choosePoint] returns.
func (o *order) rerunFrom(root reprise.InstanceID, named []point, id reprise.InstanceID, g *history.Guard, r Repair, e *evidence) error {
	before, err := o.client.Status(o.ctx, root)
	if err != nil {
		return err
	}
	opts := client.RewindOptions{Reason: fmt.Sprint("wrong result ", e.life()), Undone: history.RedoUndone, Guard: g}
	plan, err := o.answerPlan(id, &opts, r.drops())
	if err != nil {
		return err
	}
	if p := &named[0]; !p.ended && slices.ContainsFunc(plan.Steps, func(s history.PlannedStep) bool {
		return s.Instance == p.instance && s.Number == p.number && s.Before == history.WasCompleted && s.Fate == history.FateRun
	}) {
		p.succeeded = time.Now() // its result came too late for the history
	}
	if before.Status.Ended() {
		if o.revised.Store(true); o.onlyUncancels(id, opts) {
			opts.Undone = opts.Undone.AllowRepeats()
		}
	}
	o.ledger.setLife(e.life() + 1)
	o.atAll(Rewound)
	sent, messages := time.Now(), o.sentMessages()
	if err := o.submit(id, opts, plan); err != nil {
		o.ledger.beginLife(e.life()+1, time.Now())
		return err
	}
	e.stopped = o.stoppedAt(root, sent)
	o.ledger.beginLife(e.life()+1, e.stopped)
	o.wanted, o.notedEffects, o.notedPaths = named[0], len(e.writtenOff), len(e.redone)
	o.noteRerun(named, opts.Guard, messages, e)
	if o.tally[string(r.Do)]++; id == root && named[0].instance != root {
		o.tally[namedInChild]++
	}
	o.tally[fmt.Sprint("from ", before.Status)]++
	return nil
}

// onlyUncancels reports whether a rewind is refused for nothing but the cancellation or termination that it would take
// back. The operator wants that, and the judge forgives no second effect for it.
func (o *order) onlyUncancels(id reprise.InstanceID, opts client.RewindOptions) bool {
	p, err := o.client.Preview(o.ctx, id, client.Change{Action: history.Rewind, Undone: opts.Undone, Guard: opts.Guard, Reason: opts.Reason})
	o.tolerate("preview", err)
	return p.Plan != nil && p.Plan.Uncancels && rewindways.OnlyRepeats(p.Plan) && !strings.Contains(strings.ToLower(p.Refusal), "besides")
}

// stoppedAt returns when a rewind that was sent at a time has stopped a run. That is this time if the run had ended.
func (o *order) stoppedAt(id reprise.InstanceID, sent time.Time) time.Time {
	in, err := o.client.Status(o.ctx, id)
	o.tolerate("read the earlier executions", err)
	for _, old := range in.Earlier {
		switch {
		case old.ReplacedBy != history.Rewind || !old.Ended.After(sent):
		case old.Status == history.Terminated:
			return old.Ended
		default: // it has ended by itself while the rewind was on its way, in the same instant as its last steps
			return old.Ended.Add(1)
		}
	}
	return sent.Add(-1)
}

// noteRerun writes down what follows from the steps that a rewind has named. No message that has followed their results
// counts any more, whatever the plan has listed, unless the operator has said so.
func (o *order) noteRerun(named []point, g *history.Guard, messages map[string][]sentMessage, e *evidence) {
	for _, p := range named {
		if p.succeeded.IsZero() {
			o.tally[namedFailure]++
			continue
		}
		o.tally[namedResult]++
		e.writeOff(p, &o.ledger)
		o.outdated = append(o.outdated, p.result...)
		for path, all := range messages {
			for _, m := range all {
				if p.instance == e.root && m.sent.After(p.succeeded) && !g.Has(history.Deliver, path) {
					o.outdated = append(o.outdated, m.value)
				}
			}
		}
	}
}

func (o *order) sentMessages() map[string][]sentMessage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.messages)
}

// sentMessage is an event or an update that was acknowledged.
type sentMessage struct {
	value receipt
	sent  time.Time
}

// interrupt lets a life of the program run for a while, and then rewinds it, whatever its status is.
func (o *order) interrupt(r Repair, e *evidence) {
	ctx, cancel := context.WithCancel(o.ctx)
	stop := o.sendAll(ctx)
	pause(ctx, time.Duration(1+r.Back%23)*lag/20) // a prime, so that the time does not follow from the step
	cancel()
	stop()
	o.repair(r, e)
}

// writeOff notes that the operator wants a step to act once more. Its effects so far are the operator's business.
func (e *evidence) writeOff(p point, l *ledger) {
	e.redone = append(e.redone, p.path)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range e.effects {
		if p.child == "" && f.Path == p.path && l.owns(p.instance, f.instance) || p.child != "" && under(f.Path, p.path) && l.owns(p.child, f.instance) {
			e.writtenOff = append(e.writtenOff, f)
		}
	}
}

// isWrittenOff reports whether an effect belongs to a call that the operator has had done again. A late attempt of that
// call has its key.
func (e *evidence) isWrittenOff(f effect) bool {
	return slices.ContainsFunc(e.writtenOff, func(old effect) bool { return old.receipt == f.receipt || old.key != "" && old.key == f.key })
}

// wasRedone reports whether the operator has named a step, or a child around it, after it had succeeded.
func (e *evidence) wasRedone(path string) bool {
	return slices.ContainsFunc(e.redone, func(named string) bool { return under(path, named) })
}

// current checks that the code has no result that a rerun has replaced, and no message that was meant for one.
func (j judge) current(r run, s Step, saw *sight) {
	for _, got := range []receipt{saw.Receipt, saw.Asked} {
		if slices.Contains(j.outdated, got) && s.has(Event, Update) {
			j.complain(messageIsCurrent, "%s of %s has got %s, which nobody has delivered again", s.Path, r.ID, got)
		} else if slices.Contains(j.outdated, got) && !s.has(Peek) { // a second look may find the same
			j.complain(namedActsAnew, "%s of %s has its old result %s", s.Path, r.ID, got)
		}
	}
}

// reruns applies the rules that span several instances. [judge.repetitions] compares the effects of one.
func (j judge) reruns() {
	j.eachSight(j.current)
	if root := j.runs[j.root]; root.life == j.life() {
		for _, r := range root.kept {
			if slices.Contains(j.outdated, r) && !j.steps[string(r[:strings.Index(string(r), "#")])].has(Peek) {
				j.complain(namedActsAnew, "%s relies on the old result %s", j.root, r)
			}
		}
	}
	for i, b := range j.effects {
		if fork := b.voided; b.void && j.startedAnew(b.life, fork) && !j.repeatsAllowed(b.life, fork) {
			j.complain(callActsOnce, "a restart or a fork without the flag has undone %s", b.receipt)
		}
		for _, a := range j.effects[:i] {
			if a.Path != b.Path || a.part != b.part || a.life == b.life || a.void || j.recalled(a, b.life) || j.steps.inRetriedChild(a.Path) {
				continue
			}
			if anew := j.startedAnew(a.life, b.life); anew && !j.repeatsAllowed(a.life, b.life) || !anew && a.instance != b.instance {
				j.complain(callActsOnce, "%s of %s is in force, and nobody has allowed %s of %s", a.receipt, a.instance, b.receipt, b.instance)
			}
		}
	}
}

// inRetriedChild reports whether the code itself may run a step in several instances.
func (t tree) inRetriedChild(path string) bool {
	for _, s := range t {
		if s.Do == Child && s.has(Retry, RetryWith) && under(path, s.Path) {
			return true
		}
	}
	return false
}
