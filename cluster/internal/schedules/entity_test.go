package schedules

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/schedule"
)

var noon = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

// host runs the entity of the schedule "n" without a cluster.
type host struct {
	t      *testing.T
	info   reprise.EntityInfo
	stored history.Payload
	state  schedule.State
	sent   []string // starts and signals, with their inputs
	wakes  int
}

// newHost creates a schedule at noon.
func newHost(t *testing.T, spec schedule.Spec) *host {
	h := &host{t: t, info: reprise.EntityInfo{Entity: schedule.EntityID("n"), Now: noon}}
	h.change(schedule.Command{Action: schedule.Create, Spec: &spec})
	return h
}

func (h *host) change(c schedule.Command) schedule.Answer {
	h.t.Helper()
	c.Request = rand.Text()
	input, err := json.Marshal(c)
	if err != nil {
		h.t.Fatal(err)
	}
	code, _ := Registry(func() *layout.Layout { return nil }).Entity(schedule.EntityName)
	run := code.Begin(h.info, h.stored)
	run.Do(change.Name(), history.Trace{}, input)
	batch := run.Batch()
	h.stored, h.state = batch.State, schedule.State{}
	if err := json.Unmarshal(h.stored, &h.state); err != nil || batch.Results[0].Failure != nil {
		h.t.Fatal(err, batch.Results[0].Failure)
	}
	for _, e := range batch.Decided {
		switch b := e.Body.(type) {
		case *history.SubOrchestrationInstanceCreated:
			h.sent = append(h.sent, fmt.Sprintf("%s(%s)", b.Name, b.Input))
		case *history.EntityOperationSignaled:
			if b.Target == h.info.Entity {
				h.wakes++
			} else {
				h.sent = append(h.sent, fmt.Sprintf("%s(%s)", b.Operation, b.Input))
			}
		}
	}
	a, _ := h.state.Answer(c.Request)
	return a
}

// A time waits for its jitter when the schedule is replaced. It runs with the old target and the old input.
func TestReplaceTarget(t *testing.T) {
	targets := map[string]schedule.Target{
		"report(1)": {Orchestration: "report", Input: history.Payload("1")},
		"refund(2)": {Orchestration: "refund", Input: history.Payload("2")},
		"add(3)":    {Entity: "@e@k", Operation: "add", Input: history.Payload("3")},
	}
	for _, c := range [][2]string{{"report(1)", "refund(2)"}, {"report(1)", "add(3)"}, {"add(3)", "report(1)"}} {
		spec := schedule.Spec{Name: "n", Cron: "@hourly", Jitter: schedule.Duration(time.Hour), Target: targets[c[0]]}
		h := newHost(t, spec)
		h.info.Now, spec.Target = noon.Add(time.Hour), targets[c[1]]
		h.change(schedule.Command{Action: schedule.Replace, Spec: &spec})
		if !slices.Equal(h.sent, c[:1]) {
			t.Errorf("%s replaces %s: sent %q", c[1], c[0], h.sent)
		}
	}
}

// Signals that a full entity refuses are skipped, however many they are. A backfill sends them later.
func TestFullEntity(t *testing.T) {
	backfill := schedule.Command{Action: schedule.Backfill, From: noon.Add(time.Minute), To: noon.Add(50 * time.Minute)}
	h := newHost(t, schedule.Spec{Name: "n", Cron: "* * * * *", Missed: schedule.RunAll, Target: schedule.Target{Entity: "@e@k", Operation: "add"}})
	refuse := func(c schedule.Command) {
		t.Helper()
		before := h.state
		h.info.Full = []history.InstanceID{"@e@k"}
		h.change(c)
		h.info.Full = nil
		if started, skipped := h.state.Started-before.Started, h.state.SkippedCount-before.SkippedCount; started != 0 || skipped != 50 {
			t.Errorf("%s: %d count as started and %d as skipped, want 0 and 50", c.Action, started, skipped)
		}
	}
	h.change(schedule.Command{Action: schedule.Pause})
	h.info.Now = backfill.To
	refuse(schedule.Command{Action: schedule.Resume})
	refuse(backfill)
	if h.change(backfill); len(h.sent) != 50 {
		t.Errorf("the backfill sent %d signals, want 50", len(h.sent))
	}
	again := backfill
	again.Again = true
	refuse(again)
	if a := h.change(backfill); a.Times != 0 {
		t.Errorf("%d times run twice", a.Times)
	}

	h.info.Full, h.wakes = []history.InstanceID{"@e@k"}, 0
	h.change(schedule.Command{Action: schedule.Backfill, From: noon.Add(-24 * time.Hour), To: noon})
	if h.wakes != 1 {
		t.Errorf("one step sent %d wake-ups", h.wakes)
	}
}

// Release 0.6 stores and sends fields that mean nothing here. A schedule must not wait for code that knows them.
func TestFieldsOfThePreviousRelease(t *testing.T) {
	const spec = `{"name":"n","cron":"@hourly","target":{"orchestration":"report"},"keepLastResult":true}`
	h := newHost(t, schedule.Spec{Name: "n", Cron: "@hourly", Target: schedule.Target{Orchestration: "report"}})
	h.stored = append(history.Payload(`{"edition2":true,`), h.stored[1:]...)
	code, _ := Registry(func() *layout.Layout { return nil }).Entity(schedule.EntityName)
	run := code.Begin(h.info, h.stored)
	run.Do(change.Name(), history.Trace{}, history.Payload(`{"request":"r","action":"replace","spec":`+spec+`}`))
	batch := run.Batch()
	var s schedule.State
	if len(batch.Results) != 1 || batch.Results[0].Failure != nil || json.Unmarshal(batch.State, &s) != nil {
		t.Fatalf("%+v", batch)
	}
	if a, found := s.Answer("r"); !found || a.Error != "" {
		t.Errorf("the answer is %+v; found: %v", a, found)
	}
}
