package partition

import (
	"container/heap"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/tagfilter"
)

// Search looks for orchestrations of a task hub, newest first. It merges only the lists that can have
// some, or reads the index, and checks the rest in the records.
//
// An orchestration keeps its position. So a search that is continued later finds each one that was
// there all the time exactly once, even if it moved to another list meanwhile.
type Search struct {
	Partition uint32
	Hub       history.TaskHub
	Filter    history.Filter
	// Below selects only orchestrations that have it among their [Record].Ancestors. Only [Search.Find] knows it.
	Below history.InstanceID
	// WithoutParts leaves out the parts of batches.
	WithoutParts bool
	// After is where an earlier search stopped. Its zero value is the beginning.
	After history.ListPosition
	// MaxRows bounds how many orchestrations the search looks at.
	MaxRows int
}

// Find calls fn with each orchestration that fits, until fn does not take one. It returns After for the
// next search; the zero value if nothing is left. fn must take the first one. It may keep the fields of
// the record, but not the record.
func (q Search) Find(r Reader, fn func(Address, *Record) (taken bool, err error)) (next history.ListPosition, err error) {
	return q.find(&meter{Reader: r, most: maxSearchBytes}, fn)
}

func (q Search) find(r *meter, fn func(Address, *Record) (bool, error)) (next history.ListPosition, err error) {
	wait, err := q.wait()
	if err != nil {
		return next, err
	}
	all, err := q.plan(r, wait)
	if err != nil {
		return next, err
	}
	return q.merge(r, all, wait, fn)
}

// listSources returns the lists that can have orchestrations that fit.
func (q Search) listSources(r Reader, wait history.Wait) (all sources, err error) {
	if wait.Kind.WaitsForDismissal() {
		err = readToDismiss(r, q.Partition, q.Hub, wait.Kind, func(w countedWait) error { return q.add(r, &all, q.waitSource(w.Wait, w.rows)) })
		return all, err
	}
	if wait != (history.Wait{}) {
		if err := q.add(r, &all, q.waitSource(wait, math.MaxInt64)); err != nil {
			return nil, err
		}
	}
	err = q.eachList(r, func(l List, n int64) error {
		if wait == (history.Wait{}) || l.Listing.Moves() {
			return q.add(r, &all, q.listSource(l, n))
		}
		return nil
	})
	return all, err
}

// wait returns what the orchestrations must wait for. The zero value is anything.
func (q Search) wait() (history.Wait, error) {
	if q.Filter.WaitsFor == "" {
		return history.Wait{}, nil
	}
	return history.ParseWait(q.Filter.WaitsFor)
}

// begin returns the position after which the search begins. No orchestration changed or ended before
// it was created.
func (q Search) begin() history.ListPosition {
	begin := q.After
	if begin.ID == "" {
		begin = history.ListPosition{}
	}
	for _, period := range []history.Period{q.Filter.Created, q.Filter.Changed, q.Filter.Completed} {
		if period.To.IsZero() {
			continue
		}
		// No ID contains this byte, so everything that was created at To is before the position.
		to := history.ListPosition{Created: period.To, ID: "\xff"}
		if begin.ID == "" || begin.Compare(to) < 0 {
			begin = to
		}
	}
	return begin
}

// eachList calls fn with the lists that can have orchestrations that fit, and their lengths.
func (q Search) eachList(r Reader, fn func(List, int64) error) error {
	return ReadTallies(r, q.Partition, q.Hub, func(l List, t Tally) (bool, error) {
		status := l.Listing.Status()
		if (len(q.Filter.Status) == 0 || slices.Contains(q.Filter.Status, status)) &&
			(q.Filter.Failure == "" || status == history.Failed) &&
			builtin.Selects(q.Filter.Name, l.Name) && !q.hides(l.Name) && (q.Filter.Completed.IsZero() || status.Ended()) {
			return true, fn(l, t.Rows)
		}
		return true, nil
	})
}

func (q Search) hides(name string) bool { return q.WithoutParts && builtin.IsPart(name) }

// listSource returns a list with n orchestrations.
func (q Search) listSource(l List, n int64) *source {
	from, to := ListRange(q.Partition, l, q.begin())
	return &source{from: from, to: to, left: n, moves: l.Listing.Moves(), parse: func(key []byte) (history.ListPosition, error) {
		_, p, err := ParseListKey(key)
		return p, err
	}}
}

// waitSource returns the rows of a wait, which are at most n.
func (q Search) waitSource(wait history.Wait, n int64) *source {
	from, to := WaitRange(q.Partition, q.Hub, wait, q.begin())
	return &source{from: from, to: to, left: n, parse: func(key []byte) (history.ListPosition, error) {
		_, _, p, err := ParseWaitKey(key)
		return p, err
	}}
}

// maxSearchBytes bounds how much a search reads, apart from the last orchestration. Otherwise a search for
// failures would take too long for one request: the steps in which they are can have many MiB.
const maxSearchBytes = 64 << 20

// meter counts the bytes that are read through it, without those of scans.
type meter struct {
	Reader
	bytes int
	most  int // then the search stops
}

func (m *meter) Get(key []byte) ([]byte, error) {
	value, err := m.Reader.Get(key)
	m.bytes += len(value)
	return value, err
}

// add adds a source with its first rows, if it has any.
//
// There can be very many lists, if somebody makes the names of orchestrations from data. But the search looks
// at MaxRows orchestrations at most, and these are in the lists that begin with the newest ones. So the
// others need no memory.
func (q Search) add(r Reader, all *sources, s *source) error {
	if err := s.fill(r); err != nil || len(s.rows) == 0 {
		return err
	}
	*all = append(*all, s)
	if most := q.MaxRows + 1; len(*all) > 2*most { // with one more, the search knows that it is not at the end
		slices.SortFunc(*all, func(a, b *source) int { return a.rows[0].Compare(b.rows[0]) })
		clear((*all)[most:])
		*all = (*all)[:most]
	}
	return nil
}

// merge calls fn with what fits in all sources.
func (q Search) merge(r *meter, all sources, wait history.Wait, fn func(Address, *Record) (bool, error)) (next history.ListPosition, err error) {
	where, err := tagfilter.Matcher(q.Filter.Where)
	if err != nil {
		return next, err
	}
	heap.Init(&all)
	last := q.After
	rec := new(Record) // one for all, because it is large
	for looked := 0; len(all) > 0; looked++ {
		first := all[0]
		p := first.rows[0]
		if p.Created.Before(q.Filter.Created.From) {
			break // the others are older
		}
		if looked == q.MaxRows || looked > 0 && r.bytes >= r.most {
			return last, nil
		}
		addr := NewAddress(q.Partition, q.Hub, p.ID)
		fits, err := q.match(r, addr, rec, where, wait, first.moves)
		if err != nil {
			return next, err
		}
		if fits {
			if taken, err := fn(addr, rec); err != nil || !taken {
				return last, err
			}
		}
		last = p
		if err := all.advance(r); err != nil {
			return next, err
		}
	}
	return history.ListPosition{}, nil
}

// match reads the record of an orchestration into rec, and reports whether it fits. An orchestration that
// moves has no rows for what it waits for.
func (q Search) match(r Reader, a Address, rec *Record, where func(map[string]string) bool, wait history.Wait, moves bool) (bool, error) {
	if !strings.HasPrefix(string(a.ID), string(q.Filter.IDPrefix)) {
		return false, nil
	}
	value, err := r.Get(a.RecordKey())
	if err == nil && value != nil {
		if err = rec.decode(value); err == nil {
			err = catchUp(r, a, rec)
		}
	}
	if err != nil {
		return false, fmt.Errorf("read %s: %w", a, err)
	}
	if value == nil || !rec.fits(&q.Filter) || q.hides(rec.Name) || !where(rec.Tags) || q.Below != "" && !slices.Contains(rec.Ancestors, q.Below) {
		return false, nil
	}
	if wait.Kind.WaitsForDismissal() {
		if wait.Kind == history.WaitsForCheck && rec.checkDay() == "" || wait == unreadWait && !rec.keepsUnread {
			return false, nil
		}
	} else if wait != (history.Wait{}) && moves {
		waits, err := ReadWaits(r, a, rec)
		if err != nil || !slices.Contains(waits, wait) {
			return false, err
		}
	}
	if q.Filter.Failure != "" {
		failure, err := ReadFailure(r, a, rec)
		if err != nil || !failure.Mentions(q.Filter.Failure) {
			return false, err
		}
	}
	return true, nil
}

// ReadFailure returns why an orchestration has failed; nil if it has not.
func ReadFailure(r Reader, a Address, rec *Record) (*history.Failure, error) {
	if rec.Status != history.Failed {
		return nil, nil
	}
	h := HistoryReader{Address: a, Execution: rec.StoredAs(), Omit: func(history.Event) bool { return true }}
	last, err := h.Episode(r, rec.Episodes-1)
	if err != nil || len(last) == 0 {
		return nil, err
	}
	return history.FailureIn(last[len(last)-1].Body), nil
}

// fits reports whether a filter selects the orchestration, as far as the record tells.
func (r *Record) fits(f *history.Filter) bool {
	if f.TopLevel && r.Parent != nil && !r.Parent.Instance.IsEntity() {
		return false
	}
	if f.Parent != "" && (r.Parent == nil || r.Parent.Instance != f.Parent) {
		return false
	}
	for key, want := range f.Tags {
		if value, ok := r.Tags[key]; !ok || value != want {
			return false
		}
	}
	return (len(f.Status) == 0 || slices.Contains(f.Status, r.ShownStatus())) &&
		builtin.Selects(f.Name, r.Name) && (f.Version == "" || f.Version == r.Version) && (f.Release == "" || r.Releases.hasRelease(f.Release)) &&
		f.Created.Contains(r.Created) && f.Changed.Contains(r.Updated) &&
		(f.Completed.IsZero() || !r.Completed.IsZero() && f.Completed.Contains(r.Completed))
}

// source is a list that a search reads in pieces.
type source struct {
	from, to []byte // what was not read yet
	// left is how many rows there are at most. Without it, the end of a list of running orchestrations
	// would be slow to find: the store skips the deleted rows of those that have ended.
	left  int64
	moves bool
	parse func(key []byte) (history.ListPosition, error)
	rows  []history.ListPosition // read ahead
	piece int                    // how many rows were read last
}

// The first piece of a list is short, because most of a page may come from other lists.
const (
	minPiece = 4
	maxPiece = 256
)

// fill reads the next piece. There is none if rows stays empty.
func (s *source) fill(r Reader) error {
	if s.from == nil || s.left == 0 {
		return nil
	}
	if s.left < 0 {
		return fmt.Errorf("stored rows do not fit: the list that begins at key %q has the length %d", s.from, s.left)
	}
	s.piece = min(max(minPiece, 4*s.piece), maxPiece)
	want := int(min(int64(s.piece), s.left))
	s.rows = make([]history.ListPosition, 0, want)
	var last []byte
	err := Scan(r, s.from, s.to, func(key, _ []byte) (bool, error) {
		p, err := s.parse(key)
		s.rows = append(s.rows, p)
		if len(s.rows) < want {
			return true, err
		}
		last = append(slices.Clone(key), 0)
		return false, err
	})
	s.from = last
	s.left -= int64(len(s.rows))
	return err
}

// sources is a heap; the source with the next row is first.
type sources []*source

// advance drops the next row.
func (s *sources) advance(r Reader) error {
	first := (*s)[0]
	if first.rows = first.rows[1:]; len(first.rows) == 0 {
		if err := first.fill(r); err != nil {
			return err
		}
	}
	if len(first.rows) == 0 {
		heap.Pop(s)
	} else {
		heap.Fix(s, 0)
	}
	return nil
}

func (s sources) Len() int           { return len(s) }
func (s sources) Less(i, j int) bool { return s[i].rows[0].Compare(s[j].rows[0]) < 0 }
func (s sources) Swap(i, j int)      { s[i], s[j] = s[j], s[i] }
func (s *sources) Push(x any)        { *s = append(*s, x.(*source)) }
func (s *sources) Pop() any {
	last := (*s)[len(*s)-1]
	*s = (*s)[:len(*s)-1]
	return last
}
