package partition

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A staged rewind writes the same rows as one at once. Before its commit, it changes neither the plan nor the checks, and
// a new leader removes it, also after a restore into other partitions.
func TestStagedRewindCountsOnlyAfterItsCommit(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	g := newAgent(t, new(PayloadCache), nil, &history.TaskScheduled{Name: "first"})
	failure := &history.Failure{Message: "broken"}
	guard := &history.Guard{From: "0", Decisions: []history.Decision{{Choice: history.RunAgain, Step: "first"}, {Choice: history.Ignore, Step: "model"}}}
	o := RewindOptions{Guard: guard}
	for round := range 2 { // the second one finds the rows that the first has kept
		g.turn([]history.Body{&history.TaskFailed{TaskID: 0, Failure: failure}}, call(words(rng, 2*rows.UnsplitBytes)))
		for i := range 20 {
			g.step(words(rng, 10<<10), fmt.Append(nil, round, i))
			g.turn([]history.Body{&history.EventRaised{Name: "e", Input: words(rng, 5<<10)}})
		}
		g.step(nil)
		g.turn(nil, &history.ExecutionCompleted{Status: history.Failed, Failure: failure})

		clone := func() *mapStore { return &mapStore{rows: maps.Clone(g.s.rows)} }
		read := func() *Record {
			r, err := ReadRecord(g.s, anAddress)
			must(t, err)
			return r
		}
		same := func(what string, got, want *mapStore) {
			t.Helper()
			if !maps.EqualFunc(got.rows, want.rows, bytes.Equal) {
				t.Fatalf("round %d: %s has left %d rows, want %d equal ones", round, what, len(got.rows), len(want.rows))
			}
		}
		plan := func() string {
			f, err := ForecastRewind(g.s, anAddress, read(), o)
			return fmt.Sprint(len(f.Plan.Steps), f.Plan.MoreSteps, err)
		}
		before, atOnce, planned := clone(), clone(), plan()
		_, err := Rewind(atOnce, anAddress, read(), o, at(0))
		must(t, err)
		x, err := StageRewind(g.s, anAddress, read(), o, at(0))
		must(t, err)
		same("the planning", g.s, before)
		pages := 0
		for wrote := true; wrote; pages++ {
			wrote, err = x.WritePage(g.s)
			must(t, err)
			if bad, err := g.check(); err != nil || len(bad) > 0 || plan() != planned {
				t.Fatalf("page %d: %v, %v; the plan is %s, want %s", pages, bad, err, plan(), planned)
			}
			crashed, abandoned := clone(), clone()
			must(t, DeleteOrphans(crashed, anAddress.Partition))
			same("a crash", crashed, before)
			must(t, x.Abandon(abandoned))
			same("an abandoned rewind", abandoned, before)
		}
		if pages < 6 {
			t.Fatalf("only %d pages", pages)
		}
		marked := &mapStore{rows: map[string][]byte{}}
		for key, value := range g.s.rows {
			if before.rows[key] == nil {
				marked.rows["\x00\x00\x00\x01"+key[4:]] = value
			}
		}
		dealt := mustDeal(t, marked, 1, 3)
		for p := range uint32(4) {
			must(t, DeleteOrphans(dealt, p))
		}
		same("a restore", dealt, newMapStore())

		g.resumed(x.Commit(g.s, g.r))
		same("the commit", g.s, atOnce)
		g.turn(nil)
	}
}
