//go:build long

package nodetest

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// The output of a scripted run says which episode has ended it.
const endedEarly, endedAsked = `"early"`, `"asked"`

func encodedDecision(id int32, b history.Body) []byte {
	return history.EncodeEpisode(history.Episode{Decided: []history.Event{{ID: id, Body: b}}})
}

func encodedEnd(output string) []byte {
	return encodedDecision(1, &history.ExecutionCompleted{Status: history.Completed, Result: history.Payload(output)})
}

// spoiledEpisode is a change to a valid early episode.
type spoiledEpisode struct {
	spoil  func(*contract.EarlyEpisode)
	output string // empty: the run is parked
}

// spoilingWorker runs an orchestrator for each instance, which calls the activity "step" and ends.
func (w *testCluster) spoilingWorker(node string, all map[history.InstanceID]spoiledEpisode) {
	answer := func(req steps.Request) []byte {
		a := steps.Answer{Mark: 7, Episode: encodedDecision(0, &history.TaskScheduled{Name: "step"})}
		if req.Episodes > 0 {
			a.Episode = encodedEnd(endedAsked)
		}
		b, err := msgpack.Marshal(a)
		if err != nil {
			w.t.Error(err)
		}
		return b
	}
	s := w.scriptedGoWorker(node, history.DefaultTaskHub, answer, func(conn *workerconn.Conn, h workerconn.Handlers) {
		h.Notes[workerwire.NoteForget] = func([]byte) error { return nil }
		h.Notes[workerwire.NoteRun] = workerwire.Handle(func(task contract.ActivityTask) error {
			to := task.Invitation
			if to.Mark == 0 {
				w.t.Errorf("the attempt of %q has no invitation", task.Attempt.Instance)
			}
			early := contract.EarlyEpisode{From: to.Mark, Level: to.Level, Mark: 8, Clock: to.Clock, Slack: contract.MaxSlack, Episode: encodedEnd(endedEarly)}
			all[task.Attempt.Instance].spoil(&early)
			result := contract.ActivityResult{Attempt: task.Attempt, Result: history.Payload("1"), Early: early}
			return workerwire.Send(conn, workerwire.NoteEnded, workerwire.Ended{Result: result})
		})
	})
	o := scriptedOffer()
	for id := range all { // one each, because a miss ends the invitations of an orchestrator
		o.Names[history.OrchestratorWork] = append(o.Names[history.OrchestratorWork], string(id))
	}
	slices.Sort(o.Names[history.OrchestratorWork])
	o.Names[history.ActivityWork] = []string{"step"}
	s.offer(w.t, o)
}

// refusesBadSides sends what no worker may say about side connections.
func (w *testCluster) refusesBadSides(node string) {
	sides := func(all ...history.SideConnection) func(scriptedGoWorker) error {
		return func(s scriptedGoWorker) error {
			o := scriptedOffer()
			o.About.Sides = all
			return workerwire.Send(s.Conn, workerwire.NoteOffer, o)
		}
	}
	claimMore := func(s scriptedGoWorker) error {
		return workerwire.Send(s.Conn, workerwire.NoteClaimMore, []workerwire.Claim{{Attempt: contract.AttemptID{Hub: history.DefaultTaskHub}, Activity: "step"}})
	}
	isSide := func(s scriptedGoWorker) error { return s.Note(workerwire.NoteSide, nil) }
	const lacks, onlyMain = "slots that the worker lacks", "only on its main connection"
	one := history.SideConnection{ID: "1", Node: "a", Slots: 5} // of 8
	for name, c := range map[string]struct {
		notes []func(scriptedGoWorker) error
		want  string
	}{
		"too many slots":          {scriptOf(sides(one, one)), lacks},
		"slots that overflow":     {scriptOf(sides(history.SideConnection{Slots: math.MaxInt}, history.SideConnection{Slots: math.MaxInt})), lacks},
		"negative slots":          {scriptOf(sides(history.SideConnection{Slots: -8}, one, one)), lacks},
		"too many sides":          {scriptOf(sides(make([]history.SideConnection, workerconn.MaxSides+1)...)), "are allowed"},
		"a claim before an offer": {scriptOf(claimMore), onlyMain},
		"a claim without sides":   {scriptOf(sides(), claimMore), onlyMain},
		"a claim on a side":       {scriptOf(isSide, sides(one), claimMore), onlyMain},
		"a side after its offer":  {scriptOf(sides(), isSide), "in its first note"},
	} {
		s := w.scriptedGoWorker(node, history.DefaultTaskHub, nil)
		for _, send := range c.notes {
			if err := send(s); err != nil {
				w.t.Fatalf("%s: %v", name, err)
			}
		}
		select {
		case err := <-s.ended:
			if !errors.Is(err, api.ErrInvalid) || !strings.Contains(err.Error(), c.want) {
				w.t.Errorf("after %s, the stream ends with %q, want %q", name, err, c.want)
			}
		case <-time.After(time.Second):
			w.t.Fatalf("the node takes %s", name)
		}
	}
}

func scriptOf(notes ...func(scriptedGoWorker) error) []func(scriptedGoWorker) error { return notes }

func TestBadEarlyEpisodesAndSidesHarmNoOtherWorker(t *testing.T) {
	type early = contract.EarlyEpisode
	all := map[history.InstanceID]spoiledEpisode{
		"valid":              {func(*early) {}, endedEarly},
		"garbage":            {func(e *early) { e.Episode = []byte("\xc1\xc1") }, endedAsked},
		"nested":             {func(e *early) { e.Episode = append(e.Episode[:2], deeplyNested()...) }, endedAsked},
		"too-long":           {func(e *early) { e.PassesOn = make([]int, contract.MaxEarlyBytes/8) }, endedAsked},
		"other-mark":         {func(e *early) { e.From++ }, endedAsked},
		"other-level":        {func(e *early) { e.Level++ }, endedAsked},
		"passes-on-beyond":   {func(e *early) { e.PassesOn = []int{1} }, endedAsked},
		"passes-on-negative": {func(e *early) { e.PassesOn = []int{-1} }, endedAsked},
		"passes-on-to-timer": {func(e *early) { e.Episode, e.PassesOn = encodedDecision(1, &history.TimerCreated{}), []int{0} }, endedAsked},
		"future":             {func(e *early) { e.Clock += int64(time.Minute) }, endedAsked},
		"far-future":         {func(e *early) { e.Clock, e.Slack = math.MaxInt64, math.MaxInt64 }, endedAsked},
		"before-last-turn":   {func(e *early) { e.Clock -= int64(contract.MaxSlack / 2) }, endedAsked},
		"far-past":           {func(e *early) { e.Clock, e.Slack = math.MinInt64, math.MaxInt64 }, endedAsked},
		"negative-slack":     {func(e *early) { e.Slack = -1 }, endedAsked},
		"an-outcome":         {func(e *early) { e.Episode = encodedDecision(1, &history.TaskCompleted{}) }, ""},
	}
	lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
		a := c.nodes["a"]
		leaderships := func() uint64 { return a.leaderships() + c.nodes["b"].leaderships() + c.nodes["c"].leaderships() }
		c.eventually(a, "leaders are spread", spreadAsPreferred)
		before, began := leaderships(), time.Now()
		other := c.begin("r", course{Laps: 3})
		c.refusesBadSides("b")
		c.spoilingWorker("b", all)
		for id := range all {
			c.launch(a, startOf(string(id), string(id), nil))
		}
		c.finish(other)
		c.wantBook("lap 0 of 3 bytes", "lap 1 of 3 bytes", "lap 2 of 3 bytes")

		for id, want := range all {
			ref, events := refOf(string(id)), 3 // of the first turn
			if want.output == "" {
				c.until(string(id)+" is parked", func() bool { return strings.Contains(c.status(a, ref).Parked, "decision is not supported") })
			} else if in := c.end("a", ref); string(in.Output) != want.output {
				t.Errorf("%s is %v with %s, want %s", id, in.Status, in.Output, want.output)
			} else {
				events += 3
			}
			page, err := a.History(c.within(time.Minute), api.HistoryRequest{Instance: ref})
			if err != nil || len(page.Events) != events {
				t.Errorf("%s has %d events, want %d: %v", id, len(page.Events), events, err)
			}
			for _, e := range page.Events {
				if !e.Time.IsZero() && (e.Time.Before(began) || e.Time.After(time.Now())) {
					t.Errorf("%s has recorded %T at %v", id, e.Body, e.Time)
				}
			}
		}
		if n := leaderships() - before; n != 0 {
			t.Errorf("%d new leaderships have begun", n)
		}
	})
}
