package partition

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A fork is a new instance that begins with a copy of another one's history. What the code waited for
// there is pending again, under the fork's own IDs. Nothing that had arrived later exists for the fork.
//
// The history may be long, so its rows are written ahead, in entries of bounded size. One marker in the
// unfinished table stands for all of them. The entry with the record deletes it; see [DeleteOrphans].

// Fork is the history with which a new instance begins.
type Fork struct {
	Rows     [][]byte // by episode, in stored form
	Payloads []history.PayloadRow
	// Release and Home say who has made the inputs of the original. See [Record.StaysWithRelease].
	Release uint64
	Home    string
	// Declared is as in [RewindOptions].
	Declared string

	size    historySize
	past    *rewind.Past
	started *history.ExecutionStarted
}

// ReadStored calls fn with the episodes from ≤ episode < to, and their events without large payloads, until it
// returns false. A fork copies these, because the whole payloads may be a thousand times as large.
func ReadStored(r Reader, a Address, e history.ExecutionID, from, to int64, fn func(episode int64, events []history.Event, stored history.StoredEpisode) bool) error {
	return scanEpisodes(r, a, e, from, to, func(episode int64, data []byte) (bool, error) {
		row, err := decodeEpisodeRow(data)
		if err != nil {
			return false, episodeError(a, episode, err)
		}
		stored, payloads := history.StoredEpisode{Row: data}, payloadReader{fetch: storedPayloads(r, a, e)}
		for _, ref := range row.refs {
			if ref.stored == 0 {
				continue
			}
			p, err := payloads.row(ref.id)
			if err != nil {
				return false, episodeError(a, episode, err)
			}
			stored.Payloads = append(stored.Payloads, history.PayloadRow{ID: uint64(ref.id), Data: p})
		}
		return fn(episode, row.events, stored), nil
	})
}

// ReadFork reads the first episodes of an instance for a fork. rows and payloads are as [ReadStored] gives them.
func ReadFork(rows [][]byte, payloads []history.PayloadRow, of history.InstanceID) (*Fork, error) {
	f := &Fork{Rows: rows, Payloads: payloads, past: rewind.NewPast("")}
	stored := make([]episodeRow, len(rows))
	for i, row := range rows {
		var err error
		if stored[i], err = decodeEpisodeRow(row); err != nil {
			return nil, fmt.Errorf("read episode %d for a fork: %w", i, err)
		}
		events := stored[i].events
		for _, e := range events {
			switch b := e.Body.(type) {
			case *history.ExecutionStarted:
				f.started = b
			case *history.ExecutionCompleted:
				return nil, fmt.Errorf("%w: the orchestration has ended there", history.ErrNotForkable)
			}
		}
		if err := f.past.AddEpisode(events); err != nil {
			return nil, fmt.Errorf("read episode %d for a fork: %w", i, err)
		}
	}
	if f.started == nil {
		return nil, fmt.Errorf("%w: the orchestration has not begun there", history.ErrNotForkable)
	}
	if f.started.ForkOf == "" { // otherwise the other instance is a fork, too
		f.started.ForkOf = of
		f.Rows[0] = encodeEpisodeRow(stored[0].events, stored[0].refs)
		stored[0].length = len(f.Rows[0])
	}
	if err := f.readResent(stored); err != nil {
		return nil, err
	}
	return f, f.check()
}

// readResent reads the large inputs that the fork sends again, and measures the history.
func (f *Fork) readResent(stored []episodeRow) error {
	h := HistoryReader{Omit: func(e history.Event) bool { return !f.past.IsResent(e.ID, int64(len(f.Rows))) }}
	h.AddRows(f.Payloads)
	resent := 0
	for i, row := range stored {
		f.size.add(row)
		filled, err := h.fill(noRows{}, row)
		if err != nil {
			return fmt.Errorf("read episode %d for a fork: %w", i, err)
		}
		if resent += filled; resent > maxCopiedBytes {
			return fmt.Errorf("%w: its children would get more than %d bytes of inputs again; choose an earlier or a later event", history.ErrNotForkable, maxCopiedBytes)
		}
		for _, ref := range row.refs {
			if e := row.events[ref.event]; e.ID != history.NoID {
				f.past.Decisions[e.ID].Event = e
			}
		}
	}
	return nil
}

// check refuses to copy what belongs to one instance only, and what is too much for one entry. The number of
// things to wait for needs no check: the other instance has had all of them.
func (f *Fork) check() error {
	resent := 0
	for _, d := range f.past.Decisions {
		if !d.IsOpen(int64(len(f.Rows))) {
			continue
		}
		switch b := d.Body.(type) {
		case *history.EntityLockRequested:
			return fmt.Errorf("%w: the orchestration is in a critical section there, or waits for one; choose an earlier or a later event", history.ErrNotForkable)
		case *history.EntityOperationCalled:
			return fmt.Errorf("%w: the orchestration waits for entity %q there; choose an earlier or a later event", history.ErrNotForkable, b.Target)
		}
		if d.IsWork() {
			resent += againBytes(d)
		}
	}
	if resent > maxResentBytes {
		return fmt.Errorf("%w: its activities and children would get %d bytes of inputs, tags and options again; at most %d are allowed; choose an earlier or a later event", history.ErrNotForkable, resent, maxResentBytes)
	}
	return nil
}

// Started returns the start of the fork for [NewRecord]. A fork has no parent, and begins at once.
func (f *Fork) Started(e history.ExecutionID, now time.Time) *history.ExecutionStarted {
	s := *f.started
	s.ExecutionID, s.Parent, s.ScheduledStart = e, nil, time.Time{}
	if !s.Deadline.IsZero() {
		s.Deadline = s.Deadline.Add(f.pause(now))
	}
	return &s
}

// pause returns for how long the timers of the fork stood still: since its last episode. It is negative if the
// clock of the other instance's partition is ahead.
func (f *Fork) pause(now time.Time) time.Duration {
	return now.Sub(f.past.Rows[len(f.Rows)-1][0].Time)
}

// Write writes the fork. The record is new and not written yet. The caller carries out the effects, and
// then gives the instance a turn.
func (f *Fork) Write(s Store, a Address, r *Record, now time.Time) (fx Effects, err error) {
	marker := rows.UnfinishedKey(a.Partition, historyPrefix(a, r.Execution))
	s.WriteAhead(marker, []byte{rows.Version, rows.Flags})
	for i, row := range f.Rows {
		rows.Set(allAhead{s}, historyKey(a, r.Execution, int64(i)), row)
	}
	for _, row := range f.Payloads {
		rows.Set(allAhead{s}, payloadKey(a, r.Execution, payloadID(row.ID)), row.Data)
	}
	r.Bytes, r.Saved, r.SavedSent = f.size.bytes, f.size.saved, f.size.savedSent
	s.Delete(marker)
	r.Status = history.Running
	if err := r.recall(f.past.Rows); err != nil {
		return fx, err
	}
	begin := arrivedEvent(now, &history.ExecutionRewound{Execution: r.Execution, Fork: a.ID})
	storeMessage(s, a, r, &InboxMessage{Event: begin}, r.nextNumber(), rows.UnsplitBytes)
	f.past.Fork(r.Episodes, r.Execution)
	if r.StaysWithRelease() {
		r.Writer, r.Home = f.Release, f.Home
	}
	w := rewinding{Store: s, a: a, r: r, Plan: &rewind.Plan{Past: f.past, Way: rewind.Way{Cut: r.Episodes}}, now: now, pause: f.pause(now), forked: true, declaredQueue: f.Declared}
	if err := w.resume(&fx); err != nil {
		return fx, err
	}
	setReady(s, a, r)
	return fx, writeRecord(s, a, r)
}

// noRows is a [Reader] of nothing.
type noRows struct{}

func (noRows) Get([]byte) ([]byte, error)                       { return nil, nil }
func (noRows) Scan(_, _ []byte, _ func(_, _ []byte) bool) error { return nil }

// allAhead is a [Store] that writes everything ahead.
type allAhead struct{ Store }

func (s allAhead) Set(key, value []byte) { s.WriteAhead(key, value) }
