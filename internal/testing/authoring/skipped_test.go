package authoring_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

var (
	count    = reprise.NewEvent[int]("count")
	rawCount = reprise.NewEvent[reprise.Raw]("count")
)

// raise sends events to the orchestration itself.
func raise(o *reprise.Orchestration, data ...string) {
	for _, d := range data {
		if err := rawCount.Send(o, o.InstanceID(), reprise.Raw(d)); err != nil {
			panic(err)
		}
	}
}

// touchy panics if it is no number.
type touchy int

func (n *touchy) UnmarshalJSON(data []byte) error {
	if err := json.Unmarshal(data, (*int)(n)); err != nil {
		panic(strings.Repeat("ü", 500))
	}
	return nil
}

func TestWaitsSkipWhatDoesNotFit(t *testing.T) {
	for name, c := range map[string]struct {
		fn      func(o *reprise.Orchestration, _ int) (any, error)
		want    string
		skipped int
	}{
		"while it waits": {func(o *reprise.Orchestration, _ int) (any, error) {
			raise(o, `"1"`, `{`, `3`)
			return count.Await(o)
		}, "3", 2},
		"waits keep their order": {func(o *reprise.Orchestration, _ int) (any, error) {
			raise(o, `"0"`, `1`, `"0"`, `2`)
			_ = o.Sleep(time.Second)
			first, second, third := count.Receive(o), count.Receive(o), count.Receive(o)
			raise(o, `"0"`, `3`)
			return reprise.All(o, first, second, third)
		}, "[1,2,3]", 3},
		"the timeout keeps running": {func(o *reprise.Orchestration, _ int) (any, error) {
			o.Go(func(o *reprise.Orchestration) {
				_ = o.Sleep(time.Minute)
				raise(o, `"1"`)
			})
			_, err := reprise.WithTimeout(o, time.Hour, count.Receive(o))
			return fmt.Sprint(errors.Is(err, reprise.ErrTimeout), " ", o.Now().Sub(began)), nil
		}, `"true 1h0m0s"`, 1},
		"it does not win a race": {func(o *reprise.Orchestration, _ int) (any, error) {
			raise(o, `"1"`)
			first, _ := reprise.Race(o, count.Receive(o), double.Start(o, 1))
			raise(o, `2`)
			n, err := count.Await(o)
			return []int{first, n}, err
		}, "[1,2]", 1},
		"decoding panics": {func(o *reprise.Orchestration, _ int) (any, error) {
			raise(o, `"1"`, `2`)
			return reprise.NewEvent[touchy]("count").Await(o)
		}, "2", 1},
		"an update": {func(o *reprise.Orchestration, _ int) (any, error) {
			tell.Start(o, [2]string{"set", `"1"`})
			tell.Start(o, [2]string{"set", `2`})
			asked, err := reprise.NewUpdate[int, int]("set").Receive(o).Await(o)
			return asked.In, err
		}, "2", 1},
	} {
		r := both(t, with(c.fn), "test", "1")
		if got, skipped := output(t, r), strings.Count(r.history(), "reprise.skipped-"); got != c.want || skipped != c.skipped {
			t.Errorf("%s: output %s, want %s; skipped %d:\n%s", name, got, c.want, skipped, r.history())
		}
		for _, e := range r.recorded {
			if p, ok := e.Body.(*history.PatchApplied); ok && history.ValidatePatchName(p.Patch) != nil {
				t.Errorf("%s: a leader refuses the patch %q", name, p.Patch)
			}
		}
	}
}

// The code that has written these histories did not skip events, or skipped others.
func TestSkipsInEarlierHistories(t *testing.T) {
	start := &history.ExecutionStarted{Name: "test", ExecutionID: "00ff"}
	event := func(data string) history.Body {
		return &history.EventRaised{Name: "count", Input: history.Payload(data)}
	}

	t.Run("the code has seen the error", func(t *testing.T) {
		r := with(func(o *reprise.Orchestration, _ int) (any, error) {
			if _, err := count.Await(o); err != nil {
				double.Start(o, 1)
			}
			return count.Await(o)
		})()
		got := continued(t, r, episodes([]history.Body{start}, []history.Body{event(`"1"`), &history.TaskScheduled{Name: "double"}}), event(`"2"`), event(`3`))
		if end := got[1].Completion(); end == nil || string(end.Result) != "3" || len(got[1].Skipped) != 1 {
			t.Errorf("it skipped %v and decided:\n%s", got[1].Skipped, decisions(got[1]))
		}
	})
	t.Run("the code has not looked yet", func(t *testing.T) {
		r := with(func(o *reprise.Orchestration, _ int) (any, error) {
			n := count.Receive(o)
			_, _ = double.Call(o, 1)
			return n.Await(o)
		})()
		past := episodes([]history.Body{start, &history.TaskScheduled{Name: "double"}}, []history.Body{event(`"1"`)})
		done := &history.TaskCompleted{Result: history.Payload("2")}
		for _, arrived := range [][]history.Body{{done, event(`3`)}, {event(`3`), done}} {
			got := continued(t, r, past, arrived...)
			if end := got[1].Completion(); end == nil || string(end.Result) != "3" || len(got[1].Skipped) != 1 {
				t.Errorf("it skipped %v and decided:\n%s", got[1].Skipped, decisions(got[1]))
			}
		}
	})
	t.Run("what was skipped stays so", func(t *testing.T) {
		r := with(func(o *reprise.Orchestration, _ int) (any, error) { return count.Await(o) })()
		past := episodes([]history.Body{start}, []history.Body{event(`1`), &history.PatchApplied{Patch: "reprise.skipped-event-1: no text"}})
		if got := continued(t, r, past, event(`2`))[0]; string(got.Completion().Result) != "2" || got.Skipped[0].Skipped != "no text" {
			t.Errorf("it skipped %v and decided:\n%s", got.Skipped, decisions(got))
		}
	})
}

// Nodes of release 0.6 cannot read the field. An executor learns the level only after its replay.
func TestASkippedEventIsOutstandingOnlyFromLevel8(t *testing.T) {
	r := with(func(o *reprise.Orchestration, _ int) (any, error) { return number.Await(o) })()
	past, err := advanceWith(atLevel(7), r, nil, &history.ExecutionStarted{Name: "test", Input: history.Payload("1")}, numberIs(`"one"`))
	program, errCode := r.OrchestratorOf("test", "")
	x := engine.New(program, engine.Identity{})
	defer unload(x)
	if err := errors.Join(err, errCode, x.Replay(past)); err != nil {
		t.Fatal(err)
	}
	for _, level := range []int{7, 8} {
		x.SetFormatLevel(level)
		episode, err := x.Run(storedTurn(&history.EventRaised{Name: "other"}))
		if err != nil || len(episode.Skipped) != 1 || episode.Skipped[0].Outstanding != (level == 8) {
			t.Errorf("level %d: %+v, %v", level, episode.Skipped, err)
		}
	}
}
