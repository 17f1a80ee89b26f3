package partition

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// stored returns the history of an execution, encoded.
func (g *agent) stored(r *Record) []byte {
	g.t.Helper()
	var all []history.Event
	h := HistoryReader{Address: anAddress, Execution: r.StoredAs()}
	must(g.t, h.Read(g.s, 0, r.Episodes, func(_ int64, events []history.Event, _ int) (bool, error) {
		all = append(all, events...)
		return true, nil
	}))
	return history.EncodeEvents(all)
}

// replace lets a new run take the place of the ended one.
func (g *agent) replace(how func(Store, Address, *Record, *Record) error, e history.ExecutionID) {
	g.t.Helper()
	started := &history.ExecutionStarted{Name: g.r.Name, ExecutionID: e}
	next := NewRecord(started, at(0))
	next.Listing, next.NextMessage, next.Prepended = ToBeListed, g.r.NextMessage, g.r.Prepended
	must(g.t, how(g.s, anAddress, g.r, next))
	g.r, g.want, g.pending = next, nil, nil
	g.turn([]history.Body{started}, call(nil))
}

// An instance is rewound again and again, continues as new, and is restarted and replaced.
func TestReplacedExecutionsStayReadable(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	talk := history.Payload(words(rng, 3<<10))
	g := newAgent(t, new(PayloadCache), talk, call(talk))
	var ids []history.ExecutionID
	var want [][]byte
	fail := func() {
		g.turn(nil, &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Message: "broken"}})
		ids, want = append(ids, g.r.Execution), append(want, g.stored(g.r))
	}
	check := func(after string) {
		t.Helper()
		g.restore()
		first, size := max(len(ids)-maxReplaced, 0), g.r.Bytes+g.r.StoredBytes
		if len(g.r.Earlier) != len(ids)-first {
			t.Fatalf("after %s: %d earlier executions, want %d", after, len(g.r.Earlier), len(ids)-first)
		}
		for i, e := range g.r.Earlier {
			if size += e.Bytes; e.ID != ids[first+i] || e.Status != history.Failed || !bytes.Equal(g.stored(g.r.Of(e.ID)), want[first+i]) {
				t.Fatalf("after %s: execution %d has changed: %+v", after, first+i, e)
			}
		}
		if counted := g.r.counted; counted > size || counted <= size-sizeStep {
			t.Fatalf("after %s: %d bytes count, want %d", after, counted, size)
		}
		if bad, err := g.check(); err != nil || len(bad) > 0 {
			t.Fatal(after, bad, err)
		}
	}
	names := func(by history.Action) {
		t.Helper()
		if last := g.r.Earlier[len(g.r.Earlier)-1]; last.Next != g.r.Execution || last.ReplacedBy != by {
			t.Fatalf("%+v does not name %s, which a %s has begun", last, g.r.Execution, by)
		}
	}
	for range maxReplaced + 2 {
		talk = append(slices.Clip(talk), words(rng, 60<<10)...) // at last in pieces, and written ahead
		g.step(talk, talk)
		g.step(talk)
		fail()
		fx, err := Rewind(g.s, anAddress, g.r, RewindOptions{}, at(0))
		must(t, err)
		g.resumed(fx)
		g.turn(nil, call(talk))
		names(history.Rewind)
		check("a rewind")
	}
	g.continueAs(0, talk, "")
	g.turn(nil, call(talk))
	check("a continue-as-new")
	fail()
	g.replace(RestartInstance, "x2")
	names(history.Restart)
	check("a restart")
	fail()
	g.replace(ReplaceInstance, "x3")
	ids = nil
	check("a new run")

	fail()
	g.replace(RestartInstance, "x4")
	fail()
	_, err := Purge(g.s, anAddress, g.r, at(0))
	must(t, err)
	for key := range g.s.rows {
		t.Errorf("left over: %s", Describe([]byte(key), nil))
	}
}
