package rollout

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

func TestOpenRunsOfOtherReleases(t *testing.T) {
	for name, c := range map[string]struct {
		other partition.RecentRun
		stops bool
	}{
		"have not begun":           {partition.RecentRun{Underway: true, Unbegun: true}, false},
		"wait for the same step":   {partition.RecentRun{Underway: true, Steps: 2}, false},
		"have passed that step":    {partition.RecentRun{Underway: true, Steps: 3}, true},
		"wait for an event before": {partition.RecentRun{Steps: 1}, true},
	} {
		var all []trial
		for i := range 400 { // all goes well with the first 150
			run := trial{program: map[bool]string{false: "old", true: "new"}[i%10 == 9]}
			if i >= 150 {
				run.RecentRun = map[string]partition.RecentRun{"old": c.other, "new": {Failed: true, Steps: 2}}[run.program]
			}
			run.Created = time.Unix(int64(i), 0)
			all = append(all, run)
		}
		if why := judge("new", all); (why != "") != c.stops {
			t.Errorf("if they %s, the verdict is %q", name, why)
		}
	}
}

func TestWhenACanaryStops(t *testing.T) {
	const runs = 2000
	always := func(p float64) func(int) float64 { return func(int) float64 { return p } }
	late := func(before, after float64) func(int) float64 {
		return func(i int) float64 { return map[bool]float64{false: before, true: after}[i >= runs-2*block] }
	}
	for name, c := range map[string]struct {
		share, own, others func(run int) float64
		family             int // children of each parent, which fail together
		stopsWithin        int // 0: never
	}{
		"broken":                     {always(0.1), always(1), always(0), 1, 200},
		"five times as bad":          {always(0.1), always(0.25), always(0.05), 1, runs},
		"as bad as the others":       {always(0.1), always(0.3), always(0.3), 1, 0},
		"a little worse":             {always(0.5), always(0.4), always(0.3), 1, 0},
		"raised just before a crash": {late(0.01, 0.9), late(0, 1), late(0, 1), 1, 0},
		"one bad order in a hundred": {always(0.1), always(0.01), always(0.01), 20, 0},
	} {
		for seed := range uint64(10) {
			random, stoppedAt := rand.New(rand.NewPCG(seed, 1)), 0
			var all []trial
			for i := 0; i < runs/c.family && stoppedAt == 0; i++ {
				program, fails := "old", c.others(i)
				if random.Float64() < c.share(i) {
					program, fails = "new", c.own(i)
				}
				run := partition.RecentRun{Name: "order", Created: time.Unix(int64(i), 0), Parent: history.InstanceID(fmt.Sprint(i)), Failed: random.Float64() < fails}
				for range c.family {
					all = append(all, trial{run, program})
				}
				if i%100 == 99 && judge("new", all) != "" {
					stoppedAt = i + 1
				}
			}
			if stoppedAt > c.stopsWithin || stoppedAt == 0 && c.stopsWithin > 0 {
				t.Errorf("%s, seed %d: stopped after %d runs, want at most %d (0: never)", name, seed, stoppedAt, c.stopsWithin)
			}
		}
	}
}

func TestACanaryWithOnlyActivitiesReplacesNoRelease(t *testing.T) {
	var workers []history.Worker
	for _, program := range []string{"v1", "v2"} {
		w := history.Worker{Hub: "shop", Names: new([history.WorkKinds][]string), Go: &history.GoWorker{Program: program, Code: program}}
		w.Names[history.ActivityWork] = []string{"charge"}
		workers = append(workers, w)
	}
	x := &Index{cfg: IndexConfig{Workers: func() []history.Worker { return workers }}}
	for _, percent := range []float64{10, 100} {
		all := x.Describe("shop", history.Canary{Release: "v2", Percent: percent}, nil).All
		if len(all) != 2 || all[0].Needed != "the canary binds no orchestrator, so it gets no share" || all[1].Needed != "" {
			t.Errorf("at %v%%, the releases are %+v", percent, all)
		}
	}
}

func TestAFewRunsThatEndDuringAnOutageStopNoCanary(t *testing.T) {
	at := func(seconds int) time.Time { return time.Unix(int64(seconds), 0) }
	for othersEnd, stops := range map[int]bool{450: true, 600: false} {
		var all []trial
		for i := range 400 {
			run := trial{partition.RecentRun{Name: "order", Created: at(i), Updated: at(othersEnd)}, "old"}
			switch i % 10 {
			case 0: // it does not need the step
				run.Updated = at(450)
			case 9:
				run.program, run.Failed, run.FailsSince, run.Updated = "new", true, at(i), at(500)
			}
			all = append(all, run)
		}
		if why := judge("new", all); (why != "") != stops {
			t.Errorf("if most others end at %d, the verdict is %q", othersEnd, why)
		}
	}
}

func TestWaitsForAFieldCountOnlyIfTheCanaryAloneHasThem(t *testing.T) {
	for _, oldWaits := range []bool{false, true} {
		runs := []trial{{partition.RecentRun{Failed: true, LacksField: true}, "new"}, {partition.RecentRun{Failed: oldWaits, LacksField: oldWaits}, "old"}}
		if excuseFields("new", runs); runs[0].Failed == oldWaits || runs[1].Failed {
			t.Errorf("the runs are %+v", runs)
		}
	}
}
