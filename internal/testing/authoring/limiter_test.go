package authoring_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// callWith calls an activity that has the options declared. It returns the uses of limiters that are recorded, and the error.
func callWith(t *testing.T, declared []reprise.ActivityOption, opts ...reprise.ActivityOption) (uses []history.LimiterUse, problem string) {
	t.Helper()
	act, o := reprise.NewActivity[int, int]("act", declared...), reprise.NewOrchestrator[int, int]("o")
	r := reprise.NewRegistry()
	reprise.Bind(r, act, func(context.Context, int) (int, error) { return 0, nil })
	reprise.Bind(r, o, func(o *reprise.Orchestration, in int) (int, error) { return act.Call(o, in, opts...) })
	run := &run{registry: r}
	if end := run.start(t, "o", "1"); end.Failure != nil {
		problem = end.Failure.Message
	}
	for _, e := range run.recorded {
		if task, ok := e.Body.(*history.TaskScheduled); ok {
			uses = append(uses, *task.Options.Limiter)
		}
	}
	return uses, problem
}

func TestLimiterIsRecordedWithTheActivity(t *testing.T) {
	provider := reprise.NewLimiter("provider", reprise.AtMost(20, time.Second), reprise.Units(1000, time.Minute), reprise.Burst(5))
	rates := history.Rates{Calls: history.Quota{Amount: 20, Window: time.Second}, Units: history.Quota{Amount: 1000, Window: time.Minute}, Burst: 5}
	for want, opts := range map[history.LimiterUse][]reprise.ActivityOption{
		{Limiter: "provider", Cost: 1, Rates: rates}:                 nil,
		{Limiter: "provider", Rates: rates}:                          {reprise.Cost(0)},
		{Limiter: "provider", Key: "acme", Cost: 1000, Rates: rates}: {reprise.LimiterKey("acme"), reprise.Cost(1000)},
		{Limiter: "other", Cost: 1}:                                  {reprise.Uses(reprise.NewLimiter("other"))},
	} {
		got, problem := callWith(t, []reprise.ActivityOption{reprise.Uses(provider)}, opts...)
		if problem != "" || !slices.Equal(got, []history.LimiterUse{want}) {
			t.Errorf("recorded %+v, %q; want %+v", got, problem, want)
		}
	}
}

func TestMistakesWithLimiters(t *testing.T) {
	uses := func(opts ...reprise.LimiterOption) reprise.ActivityOption {
		return reprise.Uses(reprise.NewLimiter("l", opts...))
	}
	for want, opts := range map[string][]reprise.ActivityOption{
		"must be above 0":              {uses(reprise.AtMost(0, 0))},
		"-1 in 1s":                     {uses(reprise.AtMost(-1, time.Second))},
		"Units: 1 in 1ms":              {uses(reprise.Units(1, time.Millisecond))},
		"given twice":                  {uses(reprise.AtMost(1, time.Second), reprise.AtMost(9, time.Minute))},
		"a burst of 3":                 {uses(reprise.AtMost(2, time.Second), reprise.Burst(3))},
		"has only 10 in 1s":            {uses(reprise.Units(10, time.Second)), reprise.Cost(11)},
		"a cost of -1":                 {uses(), reprise.Cost(-1)},
		"need the option Uses":         {reprise.LimiterKey("acme")},
		"key":                          {uses(), reprise.LimiterKey(strings.Repeat("x", 1000))},
		"limiter":                      {reprise.Uses(reprise.Limiter{})},
		"a local activity cannot wait": {uses(), reprise.Local()},
	} {
		if got, problem := callWith(t, nil, opts...); len(got) > 0 || !strings.Contains(problem, want) {
			t.Errorf("recorded %+v and failed with %q, want %q", got, problem, want)
		}
	}
}

// A call was refused for its cost, and then Units rises. A history of release 0.4 has no record of the refusal.
func TestReplayWithMoreUnits(t *testing.T) {
	type call struct{ input, cost int64 }
	fallsBack := []call{{1, 500}, {2, 200}, {3, 50}}
	for name, c := range map[string]struct {
		old            bool
		before, after  []call // the code tries them until one succeeds
		patched, parks bool
	}{
		"a fallback, recorded": {before: fallsBack, after: fallsBack},
		"a fallback, patched":  {old: true, before: fallsBack, after: fallsBack, patched: true},
		"no fallback":          {old: true, before: fallsBack[:1], after: fallsBack[:1], parks: true},
		"no fallback, patched": {old: true, before: fallsBack[:1], after: fallsBack[:1], patched: true},
		"a new cost":           {old: true, before: []call{{1, 80}}, after: fallsBack},
		"a new cost and input": {old: true, before: []call{{9, 80}}, after: fallsBack},
		"the same, recorded":   {before: []call{{9, 80}}, after: fallsBack},
	} {
		ask, seen := reprise.NewActivity[int64, int]("ask"), ""
		release := func(units int64, calls []call, patched bool) *reprise.Registry {
			seen = ""
			return with(func(o *reprise.Orchestration, _ int) (any, error) {
				for _, call := range calls {
					limiter := reprise.NewLimiter("l", reprise.Units(units, time.Second))
					if patched && call.cost > 100 && !o.Patched("more-units") {
						limiter = reprise.NewLimiter("l", reprise.Units(100, time.Second))
					}
					n, err := ask.Call(o, call.input, reprise.Uses(limiter), reprise.Cost(call.cost))
					if seen += fmt.Sprintln(n, err); err == nil {
						break
					}
				}
				return nil, o.Sleep(time.Hour)
			})()
		}
		past, err := advance(release(100, c.before, false), nil, startOfTest)
		if err != nil {
			t.Fatal(err)
		}
		if c.old {
			past = withoutPatches(past)
		}
		if last := past[len(past)-1]; last.Body.Kind() == history.KindTaskScheduled {
			past = append(past, storedTurn(&history.TaskCompleted{TaskID: last.ID, Result: history.Payload("7")})...)
			past = append(past, history.Event{ID: last.ID + 1, Time: began, Body: &history.TimerCreated{FireAt: began.Add(time.Hour)}})
			seen += "7 <nil>\n"
		}
		want := seen
		_, err = advance(release(1000, c.after, c.patched), past)
		if _, parks := errors.AsType[*history.NondeterminismError](err); parks != c.parks || !parks && (err != nil || seen != want) {
			t.Errorf("%s: the code saw %q, %v; at first it saw %q", name, seen, err, want)
		}
	}
}

// withoutPatches returns a first turn as if it had recorded no patch.
func withoutPatches(turn []history.Event) (events []history.Event) {
	next := int32(0)
	for _, e := range turn {
		if e.Body.Kind() == history.KindPatchApplied {
			continue
		}
		if e.ID != history.NoID {
			e.ID, next = next, next+1
		}
		events = append(events, e)
	}
	return events
}
