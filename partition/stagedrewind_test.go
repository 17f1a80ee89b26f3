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

// lastEntry is a store that keeps back what is not written ahead.
type lastEntry struct {
	*mapStore
	writes []func()
	bytes  int
	// beforePage is called before each marker, if it is set.
	beforePage func()
}

func (e *lastEntry) Set(key, value []byte) {
	e.writes, e.bytes = append(e.writes, func() { e.mapStore.Set(key, value) }), e.bytes+len(key)+len(value)
}

func (e *lastEntry) Delete(key []byte) {
	e.writes = append(e.writes, func() { e.mapStore.Delete(key) })
}

func (e *lastEntry) DeleteRange(from, to []byte) {
	e.writes = append(e.writes, func() { e.mapStore.DeleteRange(from, to) })
}

func (e *lastEntry) AddSize(key []byte, bytes int64) {
	e.writes = append(e.writes, func() { e.mapStore.AddSize(key, bytes) })
}

func (e *lastEntry) WriteAhead(key, value []byte) {
	if TableOf(key) == TableUnfinished && e.beforePage != nil {
		e.beforePage()
	}
	e.mapStore.WriteAhead(key, value)
}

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
		must(t, copyHistory(atOnce, anAddress, read()))
		_, err := Rewind(atOnce, anAddress, read(), RewindOptions{Guard: guard, staged: true}, at(0)) // so it holds its open work, too
		must(t, err)
		pages := 0
		last := &lastEntry{mapStore: g.s, beforePage: func() {
			if bad, err := g.check(); err != nil || len(bad) > 0 || plan() != planned {
				t.Fatalf("page %d: %v, %v; the plan is %s, want %s", pages, bad, err, plan(), planned)
			}
			crashed := clone()
			must(t, DeleteOrphans(crashed, anAddress.Partition))
			same("a crash", crashed, before)
			pages++
		}}
		after := read()
		fx, err := RewindStaged(last, anAddress, after, o, at(0))
		must(t, err)
		last.beforePage()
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

		for _, write := range last.writes {
			write()
		}
		*g.r = *after
		g.resumed(fx)
		same("the commit", g.s, atOnce)
		g.turn(nil)
	}
}
