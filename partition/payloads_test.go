package partition

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// agent is an instance whose turns a test decides. It remembers the whole events, as a second opinion.
type agent struct {
	t       *testing.T
	s       *mapStore
	r       *Record
	cache   *PayloadCache // nil: payloads are stored whole
	want    [][]history.Event
	pending []int32 // activities
}

func newAgent(t *testing.T, cache *PayloadCache, input history.Payload, first ...history.Body) *agent {
	started := &history.ExecutionStarted{Name: "agent", ExecutionID: "x1", Input: input}
	g := &agent{t: t, s: newMapStore(), r: NewRecord(started, at(0)), cache: cache}
	g.r.Listing = ToBeListed
	g.turn([]history.Body{started}, first...)
	return g
}

// turn records the stored messages, further ones, and decisions. Then it reads the record again.
func (g *agent) turn(arrived []history.Body, decided ...history.Body) {
	g.t.Helper()
	stored, err := ReadInbox(g.s, anAddress)
	must(g.t, err)
	turn := Turn{Began: at(0), Ended: at(0), Messages: stored, Payloads: g.cache}
	for _, b := range arrived {
		turn.Messages = append(turn.Messages, &InboxMessage{Event: event(b)})
	}
	for _, m := range turn.Messages {
		if id, ok := history.OutcomeOf(m.Event.Body); ok {
			g.pending = slices.DeleteFunc(g.pending, func(other int32) bool { return other == id })
		}
	}
	for i, b := range decided {
		turn.Episode.Decided = append(turn.Episode.Decided, history.Event{ID: g.r.LastID + 1 + int32(i), Body: b})
	}
	for _, task := range apply(g.t, g.s, g.r, turn).Tasks {
		g.pending = append(g.pending, task.ID)
	}
	g.want, g.s.trace = append(g.want, recordedEvents(turn)), nil
	g.r, err = ReadRecord(g.s, anAddress)
	must(g.t, err)
}

// step completes the pending activities, and schedules others.
func (g *agent) step(result history.Payload, inputs ...history.Payload) {
	g.t.Helper()
	var arrived, decided []history.Body
	for _, id := range g.pending {
		if g.s.rows[string(anAddress.ActivityKey(id))] != nil { // or its result is in the inbox
			arrived = append(arrived, &history.TaskCompleted{TaskID: id, Result: result})
		}
	}
	for _, input := range inputs {
		decided = append(decided, call(input))
	}
	g.turn(arrived, decided...)
}

func call(input history.Payload) history.Body {
	return &history.TaskScheduled{Name: "model", Input: input}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// verify reads the history in every way, and checks the partition.
func (g *agent) verify() {
	g.t.Helper()
	same := func(how string, episode int64, got []history.Event) {
		g.t.Helper()
		if !bytes.Equal(history.EncodeEvents(got), history.EncodeEvents(g.want[episode])) {
			g.t.Fatalf("%s: episode %d has changed", how, episode)
		}
	}
	e, seen, payloads := g.r.StoredAs(), 0, 0
	must(g.t, ReadHistory(g.s, anAddress, e, 0, g.r.Episodes, func(episode int64, data []byte) (bool, error) {
		events, err := history.DecodeEvents(data)
		same("in order", episode, events)
		seen, payloads = seen+1, payloads+history.PayloadBytes(events)
		return true, err
	}))
	if seen != len(g.want) || g.r.WholeBytes() < int64(payloads) {
		g.t.Fatalf("%d episodes, want %d; the record counts %d bytes for payloads of %d", seen, len(g.want), g.r.WholeBytes(), payloads)
	}
	replay := HistoryReader{Address: anAddress, Execution: e, Omit: history.Event.IsSent}
	for i, want := range g.want {
		events, err := ReadEpisode(g.s, anAddress, e, int64(i))
		must(g.t, err)
		same("alone", int64(i), events)
		_, index, err := ReadTasks(g.s, anAddress, e, int64(i))
		must(g.t, err)
		replayed, err := replay.Episode(g.s, int64(i))
		must(g.t, err)
		for j, w := range want {
			p := history.PayloadOf(w.Body)
			if history.PayloadBytes(replayed[j:j+1]) != len(p) || !w.IsSent() && !bytes.Equal(history.PayloadOf(replayed[j].Body), p) {
				g.t.Fatalf("replay: event %d of episode %d has changed", j, i)
			}
			if w.Body.Kind() == history.KindTaskScheduled {
				if task, err := index.Read(g.s, w.ID); err != nil || !bytes.Equal(task.Input, p) {
					g.t.Fatalf("dispatch: the input of activity %d has changed: %v", w.ID, err)
				}
			}
		}
	}
	if v, err := g.check(); err != nil || len(v) > 0 {
		g.t.Fatalf("%v %v", v, err)
	}
}

// check checks the partition without its tallies, whose counts only a leader keeps.
func (g *agent) check() ([]Violation, error) {
	all, err := Check(g.s, anAddress.Partition)
	return slices.DeleteFunc(all, func(v Violation) bool { return strings.Contains(v.String(), "tallies") }), err
}

// resumed takes over the activities that run again after a rewind or a fork.
func (g *agent) resumed(fx Effects) {
	g.want, g.pending = g.want[:g.r.Episodes], nil
	for _, task := range fx.Tasks {
		g.pending = append(g.pending, task.ID)
		for _, e := range g.want[task.Activity.Episode] {
			if e.ID == task.ID && task.Scheduled != nil && !bytes.Equal(task.Scheduled.Input, history.PayloadOf(e.Body)) {
				g.t.Fatalf("activity %d runs again with another input", task.ID)
			}
		}
	}
}

// rewind lets an activity fail beside a later one with this payload, then the instance, and rewinds it.
func (g *agent) rewind(p history.Payload) {
	g.t.Helper()
	failure := &history.Failure{Message: "broken"}
	g.step(p, p[1:], p[2:])
	failed, other := g.pending[len(g.pending)-2], g.pending[len(g.pending)-1]
	g.turn([]history.Body{&history.TaskFailed{TaskID: failed, Failure: failure}}, call(p[3:]))
	g.turn([]history.Body{&history.TaskCompleted{TaskID: other, Result: p[4:]}}, &history.ExecutionCompleted{Status: history.Failed, Failure: failure})
	again := &history.Guard{Decisions: []history.Decision{{Choice: history.RunAgain, Step: "model"}, {Choice: history.Ignore, Step: "model"}}}
	fx, err := Rewind(g.s, anAddress, g.r, RewindOptions{Guard: again, BelowRerunLevel: true}, at(0)) // the agent goes on with other steps, and no copy stays
	must(g.t, err)
	g.resumed(fx)
	kept, err := ReadKept(g.s, anAddress, nil)
	must(g.t, err)
	inbox, err := ReadInbox(g.s, anAddress)
	must(g.t, err)
	if !slices.ContainsFunc(kept, func(d history.KeptDecision) bool { return bytes.Equal(d.Input, p[3:]) }) ||
		!bytes.Equal(history.PayloadOf(inbox[len(inbox)-1].Event.Body), p[4:]) {
		g.t.Fatal("the rewind has changed a kept input or a returned result")
	}
}

// fork replaces the instance by a fork of its first episodes.
func (g *agent) fork(episodes int, e history.ExecutionID) {
	g.t.Helper()
	var rows [][]byte
	var payloads []history.PayloadRow
	must(g.t, ReadStored(g.s, anAddress, g.r.StoredAs(), 0, int64(episodes), func(_ int64, _ []history.Event, e history.StoredEpisode) bool {
		rows, payloads = append(rows, e.Row), append(payloads, e.Payloads...)
		return true
	}))
	f, err := ReadFork(rows, payloads, "other")
	must(g.t, err)
	g.s, g.r = newMapStore(), NewRecord(f.Started(e, at(0)), at(0))
	g.r.Listing = ToBeListed
	fx, err := f.Write(g.s, anAddress, g.r, at(0))
	must(g.t, err)
	g.want[0][1].Body.(*history.ExecutionStarted).ForkOf = "other"
	g.resumed(fx)
}

func (g *agent) restore() { g.s = restoredStore(g.t, g.s) }

func restoredStore(t *testing.T, s *mapStore) *mapStore {
	restored := newMapStore()
	for key, value := range s.rows {
		value, keep, err := RestoreRow([]byte(key), bytes.Clone(value))
		if must(t, err); keep {
			restored.rows[key] = value
		}
	}
	return restored
}

// words returns text that does not repeat itself.
func words(rng *rand.Rand, n int) []byte {
	p := make([]byte, n)
	for i := range p {
		p[i] = "etaoin shrdlucmf"[rng.Uint32()%16]
	}
	return p
}

// vary returns a payload that repeats, extends or mixes earlier ones, or a new one.
func vary(rng *rand.Rand, earlier []history.Payload) history.Payload {
	a, b := earlier[len(earlier)-1-rng.IntN(min(len(earlier), 4))], earlier[rng.IntN(len(earlier))]
	at := rng.IntN(len(a))
	switch rng.IntN(20) {
	case 0:
		return words(rng, 10+rng.IntN(2*largePayloadBytes))
	case 1:
		return words(rng, []int{largePayloadBytes - 1, largePayloadBytes, 20_000, 20_000, rows.UnsplitBytes + 1}[rng.IntN(5)])
	case 2, 3:
		return b
	case 4, 5:
		return slices.Concat(a[at:], b[:min(len(b), 9000)], a[:at])
	case 6, 7:
		return slices.Concat(words(rng, 10), a[at:])
	}
	return slices.Concat(words(rng, rng.IntN(20)), a[:at], words(rng, rng.IntN(50)), a[at:], words(rng, rng.IntN(2000)))
}

// Every payload is read back byte for byte, whatever happens to its instance. A purge then leaves nothing.
func TestPayloadsAreReadBack(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 9))
			all := []history.Payload{words(rng, 6000)}
			next := func() history.Payload {
				all = append(all, vary(rng, all))
				return all[len(all)-1]
			}
			g, upgradeAt := newAgent(t, nil, all[0], call(next())), rng.IntN(8)
			for i := range 40 {
				switch n := rng.IntN(20); {
				case i == upgradeAt, n == 0 && g.cache != nil: // or another leader has taken over
					g.cache = new(PayloadCache)
				case n == 1:
					g.rewind(next())
					g.verify()
				case n == 2:
					g.fork(len(g.want)-rng.IntN(min(len(g.want), 3)), history.ExecutionID(fmt.Sprint("f", i)))
					g.verify()
				case n == 3:
					g.restore()
				case n == 4:
					g.turn([]history.Body{&history.EventRaised{Name: "e", Input: next()}}, &history.LocalTaskRun{Name: "l", Attempt: 1, Result: next()}, call(nil))
				case n == 5:
					g.step(next(), next(), next(), next())
				default:
					g.step(next(), next())
				}
			}
			g.turn(nil, &history.ExecutionCompleted{Status: history.Completed, Result: next()})
			if g.verify(); g.r.Saved == 0 {
				t.Error("nothing was saved")
			}
			must(t, DeleteInstance(g.s, anAddress, g.r))
			for key := range g.s.rows {
				t.Errorf("left over: %s", Describe([]byte(key), nil))
			}
		})
	}
}

// countingReader counts what is read.
type countingReader struct {
	Reader
	rows, bytes int
}

func (c *countingReader) Get(key []byte) ([]byte, error) {
	value, err := c.Reader.Get(key)
	c.rows, c.bytes = c.rows+1, c.bytes+len(value)
	return value, err
}

func (c *countingReader) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	return c.Reader.Scan(from, to, func(key, value []byte) bool {
		c.rows, c.bytes = c.rows+1, c.bytes+len(value)
		return fn(key, value)
	})
}

// A conversation stores a small multiple of what is new, and a dispatch reads a small multiple of its input.
func TestConversationsCostWhatIsNew(t *testing.T) {
	dose.FullOnly(t, "stores many megabytes")
	for name, c := range map[string]struct {
		steps, messageBytes int
		window              int // older messages are dropped
		threads, tools      int // conversations with the same introduction; unrelated results between two steps
		cold                bool
	}{
		"111 calls":          {steps: 111, messageBytes: 8650, window: 111, threads: 1},
		"without a cache":    {steps: 50, messageBytes: 4000, window: 50, threads: 1, cold: true},
		"old messages leave": {steps: 300, messageBytes: 3000, window: 20, threads: 1},
		"two by turns":       {steps: 100, messageBytes: 3000, window: 100, threads: 2},
		"twelve by turns":    {steps: 240, messageBytes: 3000, window: 100, threads: 12},
		"tools in between":   {steps: 40, messageBytes: 3000, window: 40, threads: 1, tools: maxBases + 4},
	} {
		rng := rand.New(rand.NewPCG(1, 1))
		introduction, threads := words(rng, 20_000), make([][][]byte, c.threads)
		g, news := newAgent(t, new(PayloadCache), nil, call(nil)), len(introduction)
		for i := range c.steps {
			for range c.tools {
				g.step(words(rng, 3000), nil)
			}
			message, thread := words(rng, c.messageBytes), &threads[i%c.threads]
			*thread = append((*thread)[max(len(*thread)+1-c.window, 0):], message)
			input := slices.Concat(fmt.Appendf(nil, `{"step":%d,`, i), introduction, bytes.Join(*thread, []byte(`","`)), fmt.Appendf(nil, `,"left":%d}`, c.steps-i))
			if c.cold {
				g.cache = new(PayloadCache)
			}
			g.step(message, input)
			news, g.want = news+len(message), nil
			read := &countingReader{Reader: g.s}
			tasks, _, err := ReadTasks(read, anAddress, "x1", g.r.Episodes-1)
			if err != nil || !bytes.Equal(tasks[g.r.LastID].Input, input) {
				t.Fatalf("%s: input %d has changed: %v", name, i, err)
			}
			if cost := read.bytes + chainRowBytes*(read.rows-2); cost > maxChainCost(len(input))+4000 {
				t.Fatalf("%s: dispatch %d reads %d rows with %d bytes for an input of %d", name, i, read.rows, read.bytes, len(input))
			}
		}
		stored := int(g.r.Bytes) - c.steps*c.tools*3200
		if t.Logf("%s: %d bytes are new, %d stored, %d whole", name, news, stored, g.r.WholeBytes()); stored > 3*news {
			t.Errorf("%s: more than three times what is new", name)
		}
	}
}

func TestChainsHaveBoundedRows(t *testing.T) {
	p := words(rand.New(rand.NewPCG(1, 1)), 300_000)
	g := newAgent(t, new(PayloadCache), nil, call(p))
	g.r.bases[0].rows = maxChainRows - 2
	for i, wantDiff := range []bool{true, true, false, true} {
		g.step(nil, p[i+1:])
		if b := g.r.bases; len(b) != 1 || b[0].id.isDiff() != wantDiff {
			t.Fatalf("step %d: bases %+v", i, b)
		}
	}
}

// A payload that is passed on is stored once, and a small one as before.
func TestPassedOnPayload(t *testing.T) {
	run := func(cache *PayloadCache, size int) *agent {
		p := words(rand.New(rand.NewPCG(1, 1)), size)
		g := newAgent(t, cache, p, call(p))
		g.step(p, p)
		g.turn([]history.Body{&history.TaskCompleted{TaskID: 1, Result: p}}, &history.ExecutionCompleted{Status: history.Completed, Result: p})
		g.verify()
		return g
	}
	if size := run(new(PayloadCache), 100_000).r.Bytes; size > 101_000 {
		t.Errorf("the history has %d bytes", size)
	}
	if !maps.EqualFunc(run(new(PayloadCache), largePayloadBytes-1).s.rows, run(nil, largePayloadBytes-1).s.rows, bytes.Equal) {
		t.Error("small payloads have other rows than without a cache")
	}
}

// shortConversation has a whole payload, a repeated one and two differences.
func shortConversation(t *testing.T) *agent {
	p := history.Payload(strings.Repeat("a", largePayloadBytes))
	g := newAgent(t, new(PayloadCache), p, call(p))
	g.step(history.Payload("b"), slices.Concat([]byte("1"), p, []byte("b")))
	g.step(history.Payload("c"), slices.Concat([]byte("2"), p, []byte("bc")))
	return g
}

func TestGoldenPayloads(t *testing.T) {
	g := shortConversation(t)
	for i := range g.r.bases { // as before release 0.5, which had no leases
		g.r.bases[i].seenAt = 0
	}
	g.s.Set(anAddress.RecordKey(), g.r.Encode())
	var err error
	g.r, err = ReadRecord(g.s, anAddress)
	must(t, err)
	goldenRows(t, g.s, "testdata/payloads.golden.txt")
	for _, n := range []int{100, 200} {
		g.step(nil, append(bytes.Repeat([]byte("a"), largePayloadBytes), words(rand.New(rand.NewPCG(1, 1)), n)...))
	}
	maps.DeleteFunc(g.s.rows, func(key string, _ []byte) bool { return TableOf(key) != TableInstances })
	goldenRows(t, g.s, "testdata/leases.golden.txt")
}

func goldenRows(t *testing.T, s *mapStore, file string) {
	datadriven.RunTest(t, file, func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range slices.Sorted(maps.Keys(s.rows)) {
			if table := TableOf(key); table == TableHistory || table == TableInstances {
				value := strings.Replace(fmt.Sprintf("%x", s.rows[key]), strings.Repeat("61", largePayloadBytes), "(2048 times 61)", 1)
				text += fmt.Sprintf("%x\n%s\n%s\n", key, value, Describe([]byte(key), s.rows[key]))
			}
		}
		return text
	})
}

// Damage to any byte of a payload's row is an error or harmless, and never gives other bytes.
func TestDamagedPayloads(t *testing.T) {
	g := shortConversation(t)
	want := history.EncodeEvents(g.want[2])
	for _, id := range []payloadID{firstPayload(0), firstPayload(1) | 1, firstPayload(2) | 1} {
		key := string(rows.PieceKey(payloadKey(anAddress, "x1", id), 0))
		row := g.s.rows[key]
		for i := rows.PieceHeader; i < len(row); i++ {
			for _, bit := range []byte{1, 0x80} {
				row[i] ^= bit
				if events, err := ReadEpisode(g.s, anAddress, "x1", 2); err == nil && !bytes.Equal(history.EncodeEvents(events), want) {
					t.Fatalf("damage to byte %d of %s gives another payload", i, id)
				}
				row[i] ^= bit
			}
		}
		delete(g.s.rows, key)
		if _, err := ReadEpisode(g.s, anAddress, "x1", 2); !errors.Is(err, pack.ErrMalformed) || !strings.Contains(err.Error(), id.String()+" is missing") {
			t.Errorf("without %s: %v", id, err)
		}
		if v, err := g.check(); len(v) == 0 {
			t.Errorf("the check does not miss %s: %v", id, err)
		}
		g.s.rows[key] = row
	}
	rows.Set(g.s, payloadKey(anAddress, "x1", firstPayload(2)+2), []byte("stray"))
	if v, err := g.check(); len(v) != 1 {
		t.Errorf("the check finds %v for a row without an event: %v", v, err)
	}
}

// aheadOnly is a store whose last entry is never committed.
type aheadOnly struct{ *mapStore }

func (aheadOnly) Set(_, _ []byte)       {}
func (aheadOnly) Delete([]byte)         {}
func (aheadOnly) AddSize([]byte, int64) {}

// A new leader deletes the payloads that went ahead of a turn that was lost.
func TestPayloadsOfALostTurn(t *testing.T) {
	g, rng := shortConversation(t), rand.New(rand.NewPCG(1, 1))
	before, r := g.s.clone(), *g.r
	apply(t, aheadOnly{g.s}, &r, Turn{Began: at(0), Payloads: g.cache, Episode: history.Episode{Decided: []history.Event{
		{ID: 3, Body: call(words(rng, 5000))}, {ID: 4, Body: call(words(rng, 2*rows.UnsplitBytes))},
	}}})
	if v, err := g.check(); err != nil || len(v) > 0 || len(g.s.rows) < len(before.rows)+5 {
		t.Errorf("%d rows went ahead: %v %v", len(g.s.rows)-len(before.rows), v, err)
	}
	must(t, DeleteOrphans(g.s, anAddress.Partition))
	maps.DeleteFunc(g.s.rows, func(key string, _ []byte) bool { return before.rows[key] != nil })
	for key := range g.s.rows {
		t.Errorf("left over: %s", Describe([]byte(key), nil))
	}
}

func FuzzEpisodeRow(f *testing.F) {
	f.Add(encodeEpisodeRow([]history.Event{event(call(nil))}, []payloadRef{{id: firstPayload(3), size: 5000, stored: 7, sum: 1 << 63}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		row, err := decodeEpisodeRow(data)
		if err != nil {
			return
		}
		if again, err := decodeEpisodeRow(encodeEpisodeRow(row.events, row.refs)); err != nil || !slices.Equal(again.refs, row.refs) {
			t.Fatalf("references %v became %v: %v", row.refs, again.refs, err)
		}
	})
}
