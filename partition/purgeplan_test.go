package partition

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

func TestPlanReadsNoPayloads(t *testing.T) {
	for _, c := range []struct{ steps, bytes, ranges int }{{5, 20_000, 0}, {2, rows.UnsplitBytes + 1, 0}, {100, 3000, 0}, {1500, 2100, 1}} {
		random := rand.NewChaCha8([32]byte{})
		next := func() history.Payload {
			p := make([]byte, c.bytes)
			_, _ = random.Read(p) // never fails
			return p
		}
		g := newAgent(t, new(PayloadCache), next(), call(next()))
		for range c.steps {
			g.step(next(), next())
		}
		g.turn(nil, &history.ExecutionCompleted{Status: history.Completed, Result: next()})
		reader := &countingReader{Reader: g.s}
		plan, err := newBatch().Plan(reader, anAddress, g.r, time.Time{})
		must(t, err)
		ranges := 0
		for _, d := range plan.deleted {
			if d[1] != nil {
				ranges++
			}
		}
		if reader.bytes > 400*(c.steps+2) || ranges != c.ranges || plan.bytes > plannedBytes {
			t.Errorf("%+v: read %d bytes; the plan has %d bytes and %d ranges", c, reader.bytes, plan.bytes, ranges)
		}
		plan.Apply(g.s, g.r)
		for key := range g.s.rows {
			t.Errorf("%+v: left over: %s", c, Describe([]byte(key), nil))
		}
	}
}

func TestPlanSkipsLongEpisode(t *testing.T) {
	g := newAgent(t, new(PayloadCache), nil, call(nil))
	g.turn(nil, &history.ExecutionCompleted{Status: history.Completed})
	rows.Set(g.s, historyKey(anAddress, g.r.StoredAs(), 0), make([]byte, 2*rows.RangeBytes))
	reader := &countingReader{Reader: g.s}
	plan, err := newBatch().Plan(reader, anAddress, g.r, time.Time{})
	must(t, err)
	if plan.Apply(g.s, g.r); reader.bytes > rows.UnsplitBytes || len(g.s.rows) > 0 {
		t.Errorf("read %d bytes, and left %d rows", reader.bytes, len(g.s.rows))
	}
}

// wideScans counts the scans that go beyond one instance. In a real store, they pass the deleted rows of all others.
type wideScans struct {
	Reader
	count int
}

func (w *wideScans) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	if len(to) <= rows.TableHeader+minuteBytes {
		w.count++
	}
	return w.Reader.Scan(from, to, fn)
}

func TestBatchLooksForMinutesOnce(t *testing.T) {
	s, minutes := newMapStore(), []int64{254, 255, 256, 700}
	var all []Address
	for i := range 20 {
		all = append(all, NewAddress(7, "default", history.InstanceID(fmt.Sprint("order-", i))))
		for _, m := range minutes[i%len(minutes):] {
			SetAnswer(s, all[i], ByMinute, "start", time.Unix(60*m, 0), Answer{})
		}
	}
	reader, batch := &wideScans{Reader: s}, newBatch()
	for _, a := range all {
		plan := new(PurgePlan)
		newest, err := forgetRequests(&planner{Reader: reader, batch: batch, plan: plan}, a, time.Time{})
		if err != nil || newest.Unix() != 60*700 {
			t.Errorf("%s: the newest request is from %v: %v", a, newest, err)
		}
		plan.Apply(s, new(Record))
	}
	if want := len(minutes) + 2; reader.count != want || len(s.rows) > 0 { // and the ends of two tables
		t.Errorf("%d wide scans, want %d; %d rows are left", reader.count, want, len(s.rows))
	}
}

func newBatch() *PurgeBatch { return &PurgeBatch{Memo: new(sync.Map)} }
