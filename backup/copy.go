package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	limits "github.com/reprise-run/reprise/internal/memory"
)

const (
	// touchEvery is how often partitions that come later are read a little, because nodes forget a cut
	// that nobody reads.
	touchEvery = 30 * time.Second
	// aliveEvery is how often a backup says that it runs. See deadAfter.
	aliveEvery = 5 * time.Minute
	// partitionBytes is about the memory for a partition that is being copied or restored.
	partitionBytes = 48 << 20
)

// openPack collects pages for the next pack.
type openPack struct {
	*pack        // nil if there is none
	data  []byte // the compressed pages
}

// copier copies one partition after the other. It has a pack of its own, so that a restore finds the pages
// of a partition together.
type copier struct {
	*run
	open openPack
}

// memoryBudget is how much of the memory of the process a backup or a restore uses.
func memoryBudget() int64 { return max(limits.OfProcess(0).Bytes/2, partitionBytes) }

// parallel returns how many partitions are copied at the same time.
func (r *run) parallel(cut client.Cut) int {
	usual := 3
	if _, ours := r.from.(*client.Client); !ours {
		usual = 1 // it may not be safe for concurrent use
	} else if (cluster.Cut{Settings: cut.Settings}).Frozen() {
		usual = 16
	}
	return min(cmp.Or(r.options.parallel, usual), int(memoryBudget()/partitionBytes), len(cut.Partitions))
}

// copyAll stores all partitions of a cut, and adds them to the draft.
func (r *run) copyAll(ctx context.Context, d *draft, cut client.Cut) error {
	d.Partitions = make([]manifestPartition, len(cut.Partitions))
	r.touched, r.firstSums = time.Now(), map[uint32][]byte{}
	r.begun.Store(0)
	// An error ends the other reads, but no write: a pack that may have been stored must not change.
	reads, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	r.reads = reads
	var all sync.WaitGroup
	errs := make([]error, len(r.copiers))
	for n, c := range r.copiers {
		all.Go(func() {
			if errs[n] = c.copySome(ctx, d, cut); errs[n] != nil {
				fail(errs[n])
			}
		})
	}
	all.Wait()
	for _, err := range errs {
		if errors.Is(err, ErrStorage) { // another cut would not help
			return err
		}
	}
	return context.Cause(reads)
}

// copySome copies partitions until all have been begun.
func (c *copier) copySome(ctx context.Context, d *draft, cut client.Cut) (err error) {
	for {
		i := int(c.begun.Add(1)) - 1
		if i >= len(cut.Partitions) {
			return c.flush(ctx)
		}
		if d.Partitions[i], err = c.copyPartition(ctx, d, cut, cut.Partitions[i]); err != nil {
			return err
		}
		c.change(func(now *Progress) { now.Partitions++ })
	}
}

// copyPages copies the pages of a partition that the store does not have, and returns the places of all. An error
// of check ends it.
func (c *copier) copyPages(ctx context.Context, cut client.Cut, p client.CutPartition, check func(client.BackupPage) error) (pages []place, err error) {
	frozen := cluster.Cut{Settings: cut.Settings}.Frozen() // then a rest would only make the downtime longer
	var after []byte
	for more := true; more; {
		began := time.Now()
		c.mu.Lock()
		known, found := c.known[beginOf(p, after)]
		c.mu.Unlock()
		var sum []byte
		if found && p.Since == nil { // check needs the rows of changes
			sum = known.Sum[:]
		}
		answer, err := c.from.ReadBackup(c.reads, cut, p, after, sum)
		took := time.Since(began)
		if err == nil {
			err = check(answer)
		}
		if err != nil {
			return nil, err
		}
		if answer.More && bytes.Compare(answer.Last, after) <= 0 {
			return nil, fmt.Errorf("%s sent an endless list of rows of partition %d", p.Node, p.ID)
		}
		if answer.Size > 0 {
			if !found || answer.Sum != known.Sum {
				if known, err = c.store(ctx, p, after, answer); err != nil {
					return nil, err
				}
			}
			pages = append(pages, known)
			c.change(func(now *Progress) {
				now.Rows += uint64(known.Rows)
				now.Bytes += uint64(answer.Size)
			})
		}
		after, more = answer.Last, answer.More
		if err := c.keepUp(ctx, cut); err != nil {
			return nil, err
		}
		if more && !frozen {
			if err := sleep(c.reads, took); err != nil {
				return nil, err
			}
		}
	}
	return pages, nil
}

// store adds a page to the open pack, and stores that if it is large enough.
func (c *copier) store(ctx context.Context, p client.CutPartition, after []byte, answer client.BackupPage) (place, error) {
	if sha256.Sum256(answer.Rows) != answer.Sum {
		return place{}, fmt.Errorf("a page of partition %d arrived damaged from %s", p.ID, p.Node)
	}
	rows, last, err := checkPage(p.ID, after, answer.Rows)
	if err == nil && !bytes.Equal(last, answer.Last) {
		err = errors.New("it ends with another row")
	}
	if err != nil {
		return place{}, fmt.Errorf("%s sent a wrong page of partition %d: %w", p.Node, p.ID, err)
	}
	data, err := c.appendPage(c.open.data, answer.Rows)
	if err != nil {
		return place{}, fmt.Errorf("encrypt a page of partition %d: %w", p.ID, err)
	}
	if c.open.pack == nil {
		c.open = openPack{pack: &pack{name: packName(c.id, int(c.packs.Add(1))-1), audience: audienceOf(c.recipients.Names)}}
	}
	begin, stored := beginOf(p, after), len(data)-len(c.open.data)
	c.open.data = data
	at := place{c.open.pack, len(c.open.pages), page{Begin: begin, Sum: answer.Sum, Size: uint32(len(answer.Rows)), Rows: uint32(rows), Stored: uint32(stored)}}
	c.open.pages = append(c.open.pages, at.page)
	c.mu.Lock()
	c.known[begin] = at
	c.mu.Unlock()
	c.change(func(now *Progress) {
		now.Copied += uint64(len(answer.Rows))
		now.Stored += uint64(stored)
	})
	if len(c.open.data) >= c.packBytes {
		return at, c.flush(ctx)
	}
	return at, nil
}

// flush stores the open pack.
func (c *copier) flush(ctx context.Context) error {
	if c.open.pack == nil {
		return nil
	}
	data, err := c.open.encode(c.open.data)
	if err == nil {
		err = c.put(ctx, packFolder(c.cluster)+c.open.name, data)
	}
	if err == nil {
		c.open = openPack{}
	}
	return err
}

// keepUp says from time to time to other backups that this one runs, and to the nodes that the
// partitions that have not been begun are still needed.
func (r *run) keepUp(ctx context.Context, cut client.Cut) error {
	if !r.keepingUp.TryLock() {
		return nil
	}
	defer r.keepingUp.Unlock()
	if time.Since(r.saidAlive) >= aliveEvery {
		if err := r.sayAlive(ctx, r.cluster, r.id); err != nil {
			return err
		}
		r.saidAlive = time.Now()
	}
	if time.Since(r.touched) < touchEvery {
		return nil
	}
	for _, p := range cut.Partitions[min(int(r.begun.Load()), len(cut.Partitions)):] {
		answer, err := r.from.ReadBackup(r.reads, cut, p, nil, r.firstSums[p.ID])
		if err != nil {
			return err
		}
		r.firstSums[p.ID] = answer.Sum[:]
	}
	r.touched = time.Now()
	return nil
}
