package leader

import (
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/background"
	"github.com/reprise-run/reprise/partition"
)

// bulkPurges gives the requests of jobs to the [purger], a page at a time.
type bulkPurges struct {
	waiting []*request
	pending int // in the purger
	pacer   background.Pacer
}

// bulkPurge is the request for one of many purges.
type bulkPurge struct{ *request }

func (q bulkPurge) handle(l *loop) error {
	b := &l.bulkPurges
	switch n := len(b.waiting) + b.pending; {
	case n >= 4*maxPurgeBatch:
		q.done <- outcome{err: api.ErrOverloaded}
		return nil
	case n == 0:
		b.pacer.Trim(purgedAtOnce)
	}
	b.waiting = append(b.waiting, q.request)
	return nil
}

func (b *bulkPurges) due() time.Duration {
	if len(b.waiting) == 0 || b.pending > 0 {
		return never
	}
	return b.pacer.Due(min(len(b.waiting), purgedAtOnce))
}

func (l *loop) purgeBulkPage() error {
	b := &l.bulkPurges
	n := len(b.waiting)
	if l.cfg.Background.Busy() {
		n = min(n, b.pacer.Page(purgedAtOnce))
	}
	b.pacer.Begin(l.elapsed())
	for _, q := range b.waiting[:n] {
		l.purger.add(partition.NewAddress(l.cfg.Partition, q.instance.Hub, q.instance.ID), func() error {
			if b.pending--; b.pending == 0 {
				b.pacer.End(l.cfg.Background, l.elapsed(), n)
			}
			return q.handle(l)
		})
	}
	clear(b.waiting[:n])
	b.waiting, b.pending = b.waiting[n:], n
	return nil
}
