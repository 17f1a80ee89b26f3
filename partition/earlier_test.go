package partition

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// continueAs ends the execution, and lets the next one begin. It returns the whole history of the old one.
func (g *agent) continueAs(keep int, input history.Payload, version string) []history.Event {
	g.t.Helper()
	stored, err := ReadInbox(g.s, anAddress)
	must(g.t, err)
	end := &history.ExecutionCompleted{Status: history.ContinuedAsNew, Result: input, NextVersion: version}
	turn := Turn{Began: at(0), Messages: stored, Payloads: g.cache, KeepExecutions: keep}
	turn.OnlySetup = version != "" && g.r.Status == history.Pending && NeedsVersion(g.r) // as the leader marks it
	turn.Episode.Decided = []history.Event{{ID: g.r.LastID + 1, Body: end}}
	apply(g.t, g.s, g.r, turn)
	old := slices.Concat(append(g.want, recordedEvents(turn))...)
	g.want, g.pending = nil, nil
	return old
}

// An instance is rewound, restored and continues as new, with large payloads, while the setting changes.
func TestEarlierExecutions(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	talk := history.Payload(words(rng, 3<<10))
	g := newAgent(t, new(PayloadCache), talk, call(talk))
	var ids []history.ExecutionID
	var want [][]history.Event
	for i, keep := range []int{2, 2, 2, 3, 1, 0, 2, 2} {
		talk = append(slices.Clip(talk), words(rng, 60<<10)...) // at last in pieces
		if g.step(talk, talk); i%2 == 1 {
			g.rewind(talk)
		}
		ids = append(ids, g.r.Execution)
		want = append(want, g.continueAs(keep, talk, ""))
		g.turn(nil, call(talk))
		g.restore()
		g.verify()

		first, size := max(i+1-keep, 0), g.r.Bytes
		if i >= 6 { // what the setting 0 has deleted does not come back
			first = 6
		}
		if len(g.r.Earlier) != i+1-first {
			t.Fatalf("execution %d: %d earlier ones, want %d", i, len(g.r.Earlier), i+1-first)
		}
		for j, id := range ids {
			old := g.r.Of(id)
			if (old != nil) != (j >= first) {
				t.Fatalf("execution %d: the record of execution %d is %v", i, j, old)
			}
			if old == nil {
				continue
			}
			var got []history.Event
			h := HistoryReader{Address: anAddress, Execution: old.StoredAs()}
			must(t, h.Read(g.s, 0, old.Episodes, func(_ int64, events []history.Event, _ int) (bool, error) {
				got = append(got, events...)
				return true, nil
			}))
			if size += old.Bytes; !bytes.Equal(history.EncodeEvents(got), history.EncodeEvents(want[j])) || old.Saved == 0 {
				t.Fatalf("execution %d: the history of execution %d has changed, or saves nothing: %d", i, j, old.Saved)
			}
		}
		if counted := g.r.counted; counted > size || counted <= size-sizeStep {
			t.Fatalf("execution %d: %d bytes count, want %d", i, counted, size)
		}
	}

	g.turn(nil, &history.ExecutionCompleted{Status: history.Completed})
	plan, err := newBatch().Plan(g.s, anAddress, g.r, at(0))
	must(t, err)
	plan.Apply(g.s, g.r)
	for key := range g.s.rows {
		t.Errorf("left over: %s", Describe([]byte(key), nil))
	}
}

func TestEarlierExecutionsAreBoundedInBytes(t *testing.T) {
	g := newAgent(t, nil, nil)
	for range 3 {
		g.continueAs(10, nil, "")
	}
	newer := g.r.Earlier[2].ID
	g.r.Earlier[1].Bytes = maxEarlierBytes
	if g.continueAs(10, nil, ""); len(g.r.Earlier) != 2 || g.r.Earlier[0].ID != newer {
		t.Errorf("kept: %v", g.r.Earlier)
	}
	g.turn(nil, call(nil))
	g.verify()
}

// Only the first execution is left out, and only if it has done nothing else.
func TestChoiceOfVersionIsNotKept(t *testing.T) {
	g := &agent{t: t, s: newMapStore()}
	started := &history.ExecutionStarted{Name: "agent", ExecutionID: "x1"}
	g.r = NewRecord(started, at(0)) // not listed, so its size must be measured
	must(t, StoreMessages(g.s, anAddress, g.r, []*InboxMessage{{Event: event(started)}}))
	for i := range 3 {
		if g.continueAs(5, nil, fmt.Sprint(i+1)); len(g.r.Earlier) != i {
			t.Fatalf("%d executions are kept, want %d", len(g.r.Earlier), i)
		}
	}
	g.turn(nil, call(nil))
	g.verify()

	lost := g.r.Earlier[1]
	delete(g.s.rows, string(rows.PieceKey(historyKey(anAddress, lost.ID, 0), 0)))
	g.r.Earlier = g.r.Earlier[1:]
	must(t, writeRecord(g.s, anAddress, g.r))
	found, err := g.check()
	if text := fmt.Sprint(found); err != nil || !strings.Contains(text, "which is gone") || !strings.Contains(text, string(lost.ID)+" has no end") {
		t.Errorf("the check has found %v, %v", found, err)
	}
}

// The execution with a step to check outlives continue-as-new and a replacing run. Nothing is left after the dismissal.
func TestExecutionsWithStepsToCheck(t *testing.T) {
	talk := history.Payload(words(rand.New(rand.NewPCG(1, 2)), 60<<10))
	g := newAgent(t, new(PayloadCache), talk, call(talk))
	name := func(listed time.Time) {
		c := g.r.checks.value()
		c.named, c.kept, c.lastNamed = []history.StepToCheck{{Step: "pay", Cause: history.OutcomeUnknown, Time: listed}}, true, listed
		g.r.checks = &c
	}
	name(at(1))
	first, want := g.r.Execution, []history.ExecutionID(nil)
	check := func(r *Record) {
		t.Helper()
		var got []history.ExecutionID
		for _, e := range r.Earlier {
			got = append(got, e.ID)
		}
		if g.r = r; !slices.Equal(got, want) {
			t.Fatalf("the earlier executions are %v, want %v", got, want)
		}
		if bad, err := g.check(); err != nil || len(bad) > 0 {
			t.Fatal(bad, err)
		}
	}
	stored, err := ReadInbox(g.s, anAddress)
	must(t, err)
	ended := func(status history.Status) Turn {
		end := history.Event{ID: g.r.LastID + 1, Body: &history.ExecutionCompleted{Status: status}}
		return Turn{Began: at(3), Messages: stored, Payloads: g.cache, Episode: history.Episode{Decided: []history.Event{end}, ToCheck: g.r.checks.named}}
	}
	apply(t, g.s, g.r, ended(history.ContinuedAsNew))
	g.want, g.pending, want = nil, nil, []history.ExecutionID{first}
	g.turn(nil, call(talk))
	check(g.r)

	name(at(2))
	stored = nil
	apply(t, g.s, g.r, ended(history.Completed))
	started := &history.ExecutionStarted{Name: g.r.Name, ExecutionID: "ab"}
	next := NewRecord(started, at(4))
	next.Listing, next.NextMessage, next.Prepended, want = ToBeListed, g.r.NextMessage, g.r.Prepended, append(want, g.r.Execution)
	next.InheritChecks(g.r)
	must(t, ReplaceInstance(g.s, anAddress, g.r, next))
	must(t, StoreMessages(g.s, anAddress, next, []*InboxMessage{{Event: arrivedEvent(at(4), started)}}))
	check(next)

	for _, until := range []time.Time{at(1), at(2)} {
		must(t, DismissChecks(g.s, anAddress, next, until, 0))
		want = want[1:]
		check(next)
	}
}
