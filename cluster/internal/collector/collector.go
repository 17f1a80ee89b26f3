package collector

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/backups"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// Collector is safe for concurrent use.
type Collector struct {
	Log     *slog.Logger
	Layouts *local.Layouts
	Router  *route.Router
	RPC     *rpc.Endpoint
	Held    *backups.Held
	// Memory is the budget of the node in bytes; 0: it has none.
	Memory int64
	// Leads reports whether this node leads the system group, and so does the rounds that nobody asks for.
	Leads func() bool
	// EndCut lets all nodes forget the states at a cut.
	EndCut func(context.Context, uint64)
}

const (
	// firstPause is the pause between two rounds. It doubles while they find the same, up to lastPause.
	firstPause, lastPause = time.Minute, time.Hour
	// restFactor is how many times as long as a round its pause is at least.
	restFactor = 50
	// leaderSearch is how long a round waits for a partition without a leader.
	leaderSearch = 30 * time.Second
)

// Run collects until ctx is done.
func (c *Collector) Run(ctx context.Context) {
	pause, rest, before := firstPause, time.Duration(0), 0
	for {
		select {
		case <-ctx.Done():
			return
		case <-idle.Of(ctx).After(max(pause, rest)):
		}
		if !c.Leads() {
			continue
		}
		began := time.Now()
		loose, deleted, err := c.round(ctx, false)
		if rest = restFactor * time.Since(began); err != nil {
			if rest = min(rest, lastPause); ctx.Err() == nil && !errors.Is(err, api.ErrFrozen) {
				c.Log.Warn("could not collect the blobs that nothing names; the next round tries again", "error", err)
			}
		}
		switch {
		case deleted > 0 || loose == 0 || loose != before:
			pause = firstPause
		case idle.Of(ctx) != nil: // each cut wakes a node that sleeps in simulated time
			pause = 2 * min(pause, math.MaxInt64/4)
		default:
			pause = min(2*pause, lastPause)
		}
		before = loose
	}
}

// CollectAll deletes all blobs that nothing names, also those that only other such blobs name. It does not wait for the
// grace after a request.
func (c *Collector) CollectAll(ctx context.Context) error {
	for deleted := 1; deleted > 0; {
		var err error
		if _, deleted, err = c.round(ctx, true); err != nil {
			return fmt.Errorf("collect the blobs that nothing names: %w", err)
		}
	}
	return nil
}

// candidates are loose blobs that no search has found yet.
type candidates map[history.BlobID]partition.LooseBlob

// candidateBytes is the memory for one of them.
const candidateBytes = 200

// round returns how many blobs were loose, and how many of them it has deleted.
func (c *Collector) round(ctx context.Context, eager bool) (loose, deleted int, err error) {
	l := c.Layouts.Current()
	if l == nil || l.FormatLevel < history.BlobLevel || l.Freeze.Stage >= freeze.Frozen {
		return 0, 0, nil
	}
	ctx = route.LimitSearch(ctx, leaderSearch)
	most, batch := math.MaxInt, candidates{}
	if c.Memory > 0 {
		most = int(c.Memory / 16 / candidateBytes)
	}
	sweep := func() error {
		n, err := c.sweep(ctx, l, batch)
		deleted, batch = deleted+n, candidates{}
		return err
	}
	for _, p := range l.Partitions {
		for q, more := (api.LooseBlobsRequest{Partition: p.ID, Eager: eager}), true; more; {
			page, err := route.LooseBlobs.Read(ctx, c.Router, q)
			for _, b := range page.Blobs {
				batch[b.ID], loose = b, loose+1
			}
			if err == nil && len(batch) >= most {
				err = sweep()
			}
			if err != nil {
				return loose, deleted, err
			}
			q.From, more = page.Next, len(page.Next) > 0
		}
	}
	err = sweep()
	return loose, deleted, err
}

// sweep deletes the candidates that no row names, and returns how many.
func (c *Collector) sweep(ctx context.Context, l *layout.Layout, batch candidates) (deleted int, err error) {
	if len(batch) == 0 {
		return 0, nil
	}
	if err := c.search(ctx, l, batch); err != nil {
		return 0, err
	}
	unnamed := make(map[uint32][]partition.LooseBlob)
	for id, b := range batch {
		p := c.Layouts.PartitionOf(id.Slot())
		unnamed[p] = append(unnamed[p], b)
	}
	for p, left := range unnamed {
		for len(left) > 0 {
			count := 0
			for pieces := 0; count < len(left) && pieces < partition.BlobPiecesAtOnce; count++ {
				pieces += left[count].Pieces
			}
			n, err := route.DeleteBlobs.Read(ctx, c.Router, leader.DeleteBlobsRequest{Partition: p, Blobs: left[:count]})
			if err != nil {
				return deleted, err
			}
			deleted, left = deleted+n, left[count:]
		}
	}
	c.Log.Debug("collected blobs", "deleted", deleted)
	return deleted, nil
}
