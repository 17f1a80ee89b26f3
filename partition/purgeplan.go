package partition

import "time"

// PurgePlan has the writes that purge an instance. Making it takes all the reads, so that applying it takes none.
// It holds only while nothing of the instance changes.
type PurgePlan struct {
	deleted [][2][]byte // a key and nil, or a range
	sizes   []sizeChange
	bytes   int
	after   Record
	newest  time.Time
}

type sizeChange struct {
	key   []byte
	bytes int64
}

// PurgeBatch makes plans that share some reads. So a plan holds only if its instance has not changed since
// before the first one was made.
type PurgeBatch struct {
	// Memo keeps those reads, and is empty at first. With a sync.Map, plans can be made concurrently.
	Memo interface {
		Load(key any) (value any, ok bool)
		Store(key, value any)
	}
}

func (b *PurgeBatch) usedMinute(r Reader, from []byte) ([]byte, error) {
	if minute, ok := b.Memo.Load(string(from)); ok {
		return minute.([]byte), nil
	}
	minute, err := usedMinute(r, from)
	if err == nil {
		b.Memo.Store(string(from), minute)
	}
	return minute, err
}

// Plan notes what [Purge] or [PurgeEntity] would write. It returns nil if the instance cannot be purged, or if
// that changes rows which it shares with others: the counts of kept replies or of failed signals.
func (b *PurgeBatch) Plan(from Reader, a Address, r *Record, since time.Time) (_ *PurgePlan, err error) {
	p := &PurgePlan{after: *r}
	s := &planner{Reader: from, batch: b, plan: p}
	switch {
	case r.Entity != nil && !r.InUse():
		p.after.Entity = new(*r.Entity)
		p.newest, err = PurgeEntity(s, a, &p.after, since)
	case r.Status.Ended():
		p.newest, err = Purge(s, a, &p.after, since)
	default:
		return nil, nil
	}
	if err != nil || s.shared {
		return nil, err
	}
	return p, nil
}

// Bytes returns the memory of the plan's keys, each with the headers of two slices.
func (p *PurgePlan) Bytes() int { return p.bytes + 48*cap(p.deleted) }

// Apply has the effect and the result of [Purge] or [PurgeEntity].
func (p *PurgePlan) Apply(s Store, r *Record) (newest time.Time) {
	for _, d := range p.deleted {
		if d[1] == nil {
			s.Delete(d[0])
		} else {
			s.DeleteRange(d[0], d[1])
		}
	}
	for _, c := range p.sizes {
		s.AddSize(c.key, c.bytes)
	}
	*r = p.after
	return p.newest
}

// planner is a [Store] that writes to a plan. Its reads do not see its writes: a purge reads no row that it has deleted.
type planner struct {
	Reader
	batch  *PurgeBatch
	plan   *PurgePlan
	shared bool
}

func (s *planner) Set(_, _ []byte)        { s.shared = true }
func (s *planner) WriteAhead(_, _ []byte) { s.shared = true }
func (s *planner) Delete(key []byte)      { s.DeleteRange(key, nil) }

func (s *planner) DeleteRange(from, to []byte) {
	s.shared = s.shared || TableOf(from) == TableFailedSignals
	s.plan.deleted = append(s.plan.deleted, [2][]byte{from, to})
	s.plan.bytes += len(from) + len(to)
}

func (s *planner) AddSize(key []byte, bytes int64) {
	s.plan.sizes = append(s.plan.sizes, sizeChange{key, bytes})
}

// A plan has time to delete rows one by one, until its keys have plannedBytes.
const plannedBytes = 128 << 10

// SingleDeletes serves [rows.SingleDeletes].
func (s *planner) SingleDeletes(prefix []byte) int {
	return (plannedBytes - s.plan.bytes) / (len(prefix) + 16)
}
