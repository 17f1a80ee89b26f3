//go:build long

package oldplans

import (
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/memrows"
	"github.com/reprise-run/reprise/partition"
)

// world stands for the leader of one run, and for all that the run calls.
type world struct {
	dice
	store
	program engine.Program
	record  *partition.Record
	now     time.Time
}

// histories yields the rows whenever the program of a seed has failed. In between, it rewinds the run.
func histories(seed uint64) iter.Seq[question] {
	return func(yield func(question) bool) {
		w := newWorld(seed)
		for range 3 {
			w.run()
			w.now = w.now.Add(time.Hour)
			if w.record.Status == history.Completed || !yield(question{Rows: w.Store, Now: w.now}) {
				return
			}
			o := partition.RewindOptions{Form: partition.WithNotes, Undone: pick(w.dice, choices[:]...)}
			_, err := partition.RewindWith(o, w, address, w.record, w.now)
			if errors.Is(err, partition.ErrNotRewindable) {
				return
			}
			check(err)
		}
	}
}

func newWorld(seed uint64) *world {
	w := &world{dice: dice{rand.New(rand.NewPCG(seed, 0))}, store: store{memrows.Store{}}, now: time.Unix(1e9, 0).UTC()}
	r := reprise.NewRegistry(reprise.Edition(w.IntN(2)), reprise.WithLogger(slog.New(slog.DiscardHandler)))
	reprise.Bind(r, order, w.dice.program())
	started := &history.ExecutionStarted{Name: order.Name(), ExecutionID: history.ExecutionID(fmt.Sprintf("%032x", seed))}
	w.program, w.record = must(r.OrchestratorOf(order.Name(), "")), partition.NewRecord(started, w.now)
	w.record.Listing = partition.ToBeListed
	w.post(started)
	return w
}

func (w *world) event(b history.Body) history.Event {
	return history.Event{ID: history.NoID, Time: w.now, Body: b}
}

func (w *world) post(b history.Body) {
	check(partition.StoreMessages(w, address, w.record, []*partition.InboxMessage{{Event: w.event(b)}}))
}

func episodesIn(rows memrows.Store) (all [][]history.Event) {
	r := must(partition.ReadRecord(rows, address))
	for i := range r.Episodes {
		all = append(all, must(partition.ReadEpisode(rows, address, r.StoredAs(), i)))
	}
	return all
}

// run gives the code turns until it ends.
func (w *world) run() {
	x := engine.New(w.program, engine.Identity{Hub: address.Hub, Instance: address.ID, Execution: w.record.Execution})
	defer func() { go x.Close() }() // that may end its goroutine
	x.SetFormatLevel(history.EffectsLevel)
	check(x.Replay(slices.Concat(episodesIn(w.Store)...)))
	if w.record.MayRepeat() {
		x.SetKept(must(partition.ReadKept(w, address)))
	}
	x.SetLocalRunner(func(t engine.LocalTask) (history.Payload, *history.Failure, error) {
		if t.Uncommitted && w.oneIn(3) {
			return nil, nil, engine.ErrCommitFirst
		}
		result, failure := w.outcome()
		return result, failure, nil
	})
	for !w.record.Status.Ended() {
		for w.record.Stored == 0 || w.oneIn(5) {
			w.happen()
		}
		w.turn(x)
	}
}

func (w *world) turn(x *engine.Execution) {
	w.now = w.now.Add(time.Millisecond)
	inbox := must(partition.ReadInbox(w, address))
	taken, arrived := 1, []history.Event{w.event(history.OrchestratorStarted{})}
	if !inbox[0].EndsPause() {
		taken = len(inbox)
		for _, m := range inbox {
			arrived = append(arrived, m.Event)
		}
	}
	t := partition.Turn{Began: w.now, Ended: w.now, Episode: must(x.Run(arrived))}
	if later := t.Episode.Unrecorded; len(later) > 0 {
		taken = later[0].Index
	}
	t.Messages, t.Waiting = inbox[:taken], inbox[taken:]
	must(partition.ApplyTurn(w, address, w.record, t))
}

func (w *world) outcome() (history.Payload, *history.Failure) {
	switch {
	case w.oneIn(30):
		return nil, &history.Failure{Type: history.FailureOutcomeUnknown, Message: "the worker was lost", MayHaveActed: true}
	case w.oneIn(4):
		return nil, &history.Failure{Type: "*errors.errorString", Message: w.words(), NonRetriable: w.oneIn(8)}
	}
	return pick(w.dice, nil, history.Payload(`"ok"`), fmt.Appendf(nil, `"id%d"`, w.IntN(1000))), nil
}

// happen ends something for which the run waits, or sends it a message.
func (w *world) happen() {
	possible := w.endsOfSteps()
	var next *history.TimerFired
	check(partition.ReadTimers(w, address, func(id int32, due time.Time) bool {
		if next == nil || due.Before(next.FireAt) {
			next = &history.TimerFired{TimerID: id, FireAt: due}
		}
		return true
	}))
	if len(w.record.Awaits) > 0 || w.oneIn(20) {
		possible = append(possible, &history.EventRaised{Name: approval.Name(), Input: history.Payload(`"yes"`)})
	}
	switch {
	case w.oneIn(80):
		w.post(&history.ExecutionCancelRequested{})
	case w.oneIn(300):
		w.post(&history.ExecutionTerminated{})
	case next != nil && w.oneIn(1+2*len(possible)):
		if next.FireAt.After(w.now) {
			w.now = next.FireAt
		}
		w.post(next)
	case len(possible) > 0:
		w.post(pick(w.dice, possible...))
	}
}

// endsOfSteps returns an outcome for each step that runs.
func (w *world) endsOfSteps() (all []history.Body) {
	result, f := w.outcome()
	add := func(completed, failed history.Body) bool {
		if f != nil {
			completed = failed
		}
		all = append(all, completed)
		return true
	}
	ofActivity := func(instance history.InstanceID, id int32, name string) *history.Failure {
		if f == nil {
			return nil
		}
		named := *f
		named.Activity = &history.FailedActivity{Instance: instance, TaskID: id, Name: name, Attempts: 1}
		return &named
	}
	check(partition.ReadActivities(w, address, func(id int32, a *partition.Activity) bool {
		return add(&history.TaskCompleted{TaskID: id, Result: result}, &history.TaskFailed{TaskID: id, Failure: ofActivity(address.ID, id, a.Name)})
	}))
	check(partition.ReadChildren(w, address, func(id int32, c partition.Child) bool {
		return add(&history.SubOrchestrationInstanceCompleted{TaskID: id, Result: result},
			&history.SubOrchestrationInstanceFailed{TaskID: id, Failure: pick(w.dice, f, ofActivity(c.Instance, 0, "pack"))})
	}))
	check(partition.ReadCalls(w, address, func(id int32, _ partition.Call) bool {
		return add(&history.EntityOperationCompleted{TaskID: id, Result: result}, &history.EntityOperationFailed{TaskID: id, Failure: f})
	}))
	check(partition.ReadSections(w, address, func(id int32, s *partition.Section) bool {
		granted := &history.EntityLockGranted{TaskID: id}
		return s.Entered || add(granted, granted)
	}))
	return all
}
