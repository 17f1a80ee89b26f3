package why

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// Facts are what the partition of an orchestration or an entity knows about it.
type Facts struct {
	// Missing is set if there is no such orchestration.
	Missing bool
	Name    string // of its orchestrator
	Status  history.Status
	Failure *history.Failure
	// Preview says what a rewind of an orchestration would do. It may be nil; then
	// the advice for a failure is a dry run.
	Preview func(history.InstanceID, history.Change) (history.Preview, error)
	// Canceling is set if its cancellation was requested.
	Canceling bool
	// Deadline is when it is canceled if it has not ended; zero: never.
	Deadline time.Time
	// Causes has at least one element, unless the orchestration has ended or the entity has nothing to do.
	Causes  []history.Cause
	Untaken []history.Untaken
	ToCheck []history.StepToCheck
	// ToCheckBelow returns sub-orchestrations of any depth that have steps to check. It may ask other nodes, so
	// [Explain] calls it only for an ended run that it was asked about. It may be nil.
	// inBatch stands for the parts of batches.
	ToCheckBelow func() (runs []history.InstanceID, inBatch bool)
	// Batches returns the batches that it has started, or to which it belongs. It may ask other nodes, so [Explain] calls it
	// only for one instance. It may be nil.
	Batches func() ([]history.BatchStatus, error)
	// HasDroppedEvents is set if events for its ID have found no open run, and are still kept.
	HasDroppedEvents bool
	// KeptForCheck is set if it has ended, and retention leaves it because of its steps to check.
	KeptForCheck bool
	// Earlier are the executions before the present one whose histories are kept.
	Earlier []history.EarlierExecution
	// Release ran its orchestrator last, and OtherReleases did other work for it.
	Release       string
	OtherReleases []string
	// Canary is that of its task hub, and GoWorkers are the connected Go workers that bind its orchestrator.
	Canary    history.Canary
	GoWorkers []history.Worker
	// Sections are the decisions that began the critical sections which the orchestration has not left.
	Sections []int32
	// OnWorker is set if the orchestration runs or ran on workers.
	OnWorker bool
	// Quiet is set if such a worker has taken the last turn with code that lacks recorded steps.
	Quiet bool
	// Workers names connected workers that can continue it, if it runs on workers.
	Workers []string
	// WorkerOf returns the worker that has a running attempt or episode of the instance; nil if that is not known.
	// A Go worker without a name stands for one that has lost its connection.
	// It may ask other nodes, so [Explain] calls it only for the last cause. It may be nil.
	WorkerOf func(history.Cause) *history.Worker
	// LostNode went away while its worker had operations of the entity. That worker may answer until HeldUntil.
	LostNode  string
	HeldUntil time.Time
	// CodecWait returns why a running attempt waits for its codec, or "". It is called like WorkerOf, with its result.
	CodecWait func(history.Cause, *history.Worker) string
	// Meant returns a known name that is similar to the unknown one for which a cause waits, or "". It may be nil.
	Meant func(history.Cause) string
}

// mayBeGo is false if the code is known to be in another language.
func (f Facts) mayBeGo() bool {
	return !f.OnWorker && !slices.ContainsFunc(f.GoWorkers, func(w history.Worker) bool { return w.Go.Hosted })
}

// Look returns the present facts about an instance.
type Look func(history.InstanceID) (Facts, error)

const (
	// maxLooks is how many instances one walk reads.
	maxLooks = 200
	// maxWalks is how many walks may find different cycles, until the instances count as moving.
	maxWalks = 3
)

// Explain says why an instance of a task hub does not move. If it waits for several things, the answer
// follows the one that most likely needs a person. Errors are those of look.
func Explain(hub history.TaskHub, id history.InstanceID, look Look) (Answer, error) {
	var before trail
	for walks := 1; ; walks++ {
		first, err := look(id)
		if err != nil {
			return Answer{}, err
		}
		if len(first.Causes) == 0 {
			a := atRest(advisor{hub, id}, first)
			a.Sentences = slices.Concat(a.Sentences, aboutReleases(id, first), aboutChecks(id, first), aboutUntaken(first.Untaken), aboutSkipped(id, first.Untaken), aboutReplaced(id, first.Untaken), aboutDropped(hub, id, first))
			a.Advice = append(a.Advice, slices.Concat(advisor{hub, id}.onChecks(first), advisor{hub, id}.onUnread(first))...)
			a.noteBatches(advisor{hub, id}, first)
			a.noteChecksBelow(hub, first)
			a.Advice = append(a.Advice, advisor{hub, id}.onCompleted(first)...)
			return a, nil
		}
		w := walk{look: look, seen: map[history.InstanceID]Facts{id: first}}
		t, err := w.from(nil, id, first.Causes)
		if err == nil && !t.cycle && isFull(t.last().Cause) {
			t, err = w.throughQueue(t)
		}
		if err != nil {
			return Answer{}, err
		}
		// A walk reads one instance after the other, so it may see a cycle that never existed. Only
		// a real one is still there in the next walk.
		if t.cycle && !slices.EqualFunc(t.links, before.links, sameWait) {
			if walks < maxWalks {
				before = t
				continue
			}
			t = underWay(t.links[:1], "it moves at this moment")
		}
		last := w.seen[t.last().Instance]
		worker := noteWorker(&t.links[len(t.links)-1].Cause, last)
		if c := &t.links[len(t.links)-1].Cause; c.State == history.ActivityRunning && c.Reason == "" && last.CodecWait != nil {
			c.Reason = last.CodecWait(*c, worker)
		}
		answer := Answer{
			Chain: t.links, Cycle: t.cycle,
			Sentences: slices.Concat(sentences(t, last), aboutBacklog(worker), howWorkerIs(worker), otherWaits(t, w.seen)), Advice: advise(hub, t, last),
		}
		if l := t.last(); l.Cause.Kind == history.WaitsForDecision {
			answer.Plan, answer.Advice = advisor{hub, l.Instance}.onDecision(l.Cause, last)
		}
		if builtin.IsPart(last.Name) { // that would end other items, too, and may stop the batch
			terminate := advisor{hub, t.last().Instance}.about("terminate")
			answer.Advice = slices.DeleteFunc(answer.Advice, func(a Advice) bool { return slices.Equal(a.Command, terminate) })
		}
		if t.entersBatch(w.seen) >= 0 && !t.cycle {
			answer.explainBatch(hub, t, w.seen)
		} else {
			answer.noteBatches(advisor{hub, id}, first)
		}
		if l := t.last(); mayBeBadRelease(l.Cause) {
			answer.Sentences = append(answer.Sentences, aboutReleases(l.Instance, last)...)
		}
		for _, l := range t.links {
			f := w.seen[l.Instance]
			answer.Sentences = slices.Concat(answer.Sentences, aboutCancel(l, f), aboutChecks(l.Instance, f), aboutSkipped(l.Instance, f.Untaken), aboutReplaced(l.Instance, f.Untaken), aboutDropped(hub, l.Instance, f))
		}
		answer.noteSuspendedHolder(hub, t.last().Cause, w.seen)
		answer.Advice = append(answer.Advice, advisor{hub, id}.onChecks(first)...)
		return answer, nil
	}
}

// trail is a chain of causes.
type trail struct {
	links   []Link
	cycle   bool
	back    history.InstanceID // for which the last link of a cycle waits
	urgency urgency            // of its end
	// mayCircle is set if it ends at a queue whose known holders wait for that queue, but there are more holders.
	mayCircle bool
}

// circles reports whether an instance is part of the cycle in which a trail ends.
func (t trail) circles(id history.InstanceID) bool {
	return t.cycle && slices.ContainsFunc(t.inCycle(), func(l Link) bool { return l.Instance == id })
}

func (t trail) last() Link { return t.links[len(t.links)-1] }

// walk searches the causes of an instance depth first.
type walk struct {
	look Look
	seen map[history.InstanceID]Facts
}

// from returns the most urgent trail that continues a path with one of the causes of an instance.
func (w *walk) from(path []Link, id history.InstanceID, causes []history.Cause) (trail, error) {
	others := int64(-1) // all but the one that the trail follows
	for _, c := range causes {
		others += max(c.More, 1)
	}
	if i := slices.IndexFunc(causes, stopsCode); i >= 0 {
		causes = causes[i : i+1]
	}
	// The event for which it waits may be among those that its code has not seen yet.
	unseen := slices.ContainsFunc(causes, func(c history.Cause) bool { return c.Kind == history.WaitsForTurn })
	var all []trail
	for _, c := range causes {
		if c.More > 0 || unseen && c.Kind == history.WaitsForEvent {
			continue
		}
		t, err := w.follow(append(slices.Clip(path), Link{id, c, others}))
		if err != nil || t.urgency == blocked && !t.circles(id) {
			return t, err
		}
		all = append(all, t)
	}
	// Code need not await all that it has started. When its other work is done, it may leave the cycle.
	if slices.ContainsFunc(all, trail.works) {
		all = slices.DeleteFunc(all, func(t trail) bool { return t.circles(id) })
	}
	// Code often listens in the background for an event that need never come, while its steps go on.
	if slices.ContainsFunc(all, func(t trail) bool { return t.urgency >= moving && !t.listens(id) }) {
		all = slices.DeleteFunc(all, func(t trail) bool { return t.listens(id) })
	}
	return slices.MaxFunc(all, byUrgency), nil
}

// follow returns the most urgent trail that explains the last cause of a path.
func (w *walk) follow(path []Link) (trail, error) {
	last := path[len(path)-1]
	next := awaited(last.Cause)
	if next == "" {
		return trail{links: path, urgency: urgencyOf(last.Cause)}, nil
	}
	facts, seen := w.seen[next]
	if !seen {
		if len(w.seen) >= maxLooks {
			return trail{links: path, urgency: unexplored}, nil
		}
		var err error
		if facts, err = w.look(next); err != nil {
			return trail{}, err
		}
		w.seen[next] = facts
	}
	// A lock does not hold up its own holder.
	causes := slices.DeleteFunc(slices.Clone(facts.Causes), func(c history.Cause) bool {
		return c.Kind == history.WaitsForUnlock && awaited(c) == last.Instance
	})
	switch {
	case facts.Missing:
		return underWay(path, "it has not started yet, or was purged after its end"), nil
	case facts.Status.Ended():
		return underWay(path, "it has ended"), nil
	case len(causes) == 0:
		return underWay(path, "it has nothing to do at this moment"), nil
	case hasLeft(facts, last.Cause):
		return underWay(path, "it has left its critical section"), nil
	case slices.ContainsFunc(path, func(l Link) bool { return l.Instance == next }):
		if len(causes) < len(facts.Causes) {
			return w.from(path, next, causes) // the holder calls the entity that the path began to explain
		}
		return trail{links: path, cycle: true, back: next, urgency: blocked}, nil
	case seen:
		return trail{links: path, urgency: explored}, nil
	}
	return w.from(path, next, causes)
}

// awaited returns the instance that explains a cause; empty if there is none.
func awaited(c history.Cause) history.InstanceID {
	switch c.Kind {
	case history.WaitsForChild, history.WaitsForEntity, history.WaitsForLock, history.WaitsForUnlock, history.WaitsForCapacity:
		return history.InstanceID(c.Target)
	}
	return ""
}

// hasLeft reports whether an orchestration has left the critical section for whose end an entity waits.
// That is unknown if the entity does not name the section, or if the holder has no leader.
func hasLeft(holder Facts, c history.Cause) bool {
	known := c.Kind == history.WaitsForUnlock && c.Task != nil && holder.Causes[0].Kind != history.WaitsForLeader
	return known && !slices.Contains(holder.Sections, *c.Task)
}

// underWay ends a path whose last instance waits for one that does not hold it up.
func underWay(path []Link, because string) trail {
	last := path[len(path)-1]
	message := history.Cause{Kind: history.WaitsForMessage, Target: string(last.Instance), Reason: because}
	return trail{links: append(slices.Clip(path), Link{Instance: awaited(last.Cause), Cause: message}), urgency: moving}
}

// sameWait reports whether two walks have found an instance at the same step.
func sameWait(a, b Link) bool {
	x, y := a.Cause, b.Cause
	return a.Instance == b.Instance && x.Kind == y.Kind && x.Target == y.Target && (x.Task == nil || y.Task != nil && *x.Task == *y.Task)
}
