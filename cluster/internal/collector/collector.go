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
		found, err := c.round(ctx, false)
		if rest = restFactor * time.Since(began); err != nil {
			if rest = min(rest, lastPause); ctx.Err() == nil && !errors.Is(err, api.ErrFrozen) {
				c.Log.Warn("could not collect the blobs that nothing names; the next round tries again", "error", err)
			}
		}
		switch {
		case found.unnamed > 0 || found.loose == 0 || found.loose != before:
			pause = firstPause
		case idle.Of(ctx) != nil: // each cut wakes a node that sleeps in simulated time
			pause = 2 * min(pause, math.MaxInt64/4)
		default:
			pause = min(2*pause, lastPause)
		}
		before = found.loose
	}
}

// deepestNesting bounds the rounds of [Collector.CollectAll]. On a busy cluster, each of them may find new garbage.
const deepestNesting = 20

// CollectAll deletes all blobs that nothing names, also those that only other such blobs name, down to a depth of 20. It
// does not wait for the grace after a request.
func (c *Collector) CollectAll(ctx context.Context) error {
	for range deepestNesting {
		found, err := c.round(ctx, true)
		if err != nil {
			return fmt.Errorf("collect the blobs that nothing names: %w", err)
		}
		if !found.namedOthers {
			return nil
		}
	}
	c.Log.Warn("left deeply nested blobs for later rounds; compact again to remove them now", "depth", deepestNesting)
	return nil
}

// findings are those of a round.
type findings struct {
	loose, unnamed int  // blobs
	namedOthers    bool // an unnamed blob did
}

// candidates are the loose blobs that no search has found yet.
type candidates map[history.BlobID]partition.LooseBlob

// candidateBytes is the memory for one of them.
const candidateBytes = 200

// round deletes the loose blobs that nothing names. An eager one fails if it finds some in a frozen cluster.
func (c *Collector) round(ctx context.Context, eager bool) (found findings, err error) {
	l := c.Layouts.Current()
	if l == nil || l.FormatLevel < history.BlobLevel || l.Freeze.Stage >= freeze.Frozen && !eager {
		return found, nil
	}
	ctx = route.LimitSearch(ctx, leaderSearch)
	if err := c.reportMarks(ctx, l, l.Freeze.Stage >= freeze.Frozen); err != nil { // so that uploads become loose
		return found, err
	}
	most, batch := math.MaxInt, candidates{}
	if c.Memory > 0 {
		most = int(c.Memory / 16 / candidateBytes)
	}
	for _, p := range l.Partitions {
		for q, more := (api.LooseBlobsRequest{Partition: p.ID, Eager: eager}), true; more; {
			page, err := route.LooseBlobs.Read(ctx, c.Router, q)
			for _, b := range page.Blobs {
				batch[b.ID] = b
			}
			if found.loose += len(page.Blobs); err == nil && len(batch) >= most {
				err, batch = c.sweep(ctx, l, batch, &found), candidates{}
			}
			if err != nil {
				return found, err
			}
			q.From, more = page.Next, len(page.Next) > 0
		}
	}
	err = c.sweep(ctx, l, batch, &found)
	return found, err
}

// sweep deletes the candidates that no row names, and adds them to the findings.
func (c *Collector) sweep(ctx context.Context, l *layout.Layout, batch candidates, found *findings) error {
	if err := c.search(ctx, l, batch); err != nil || len(batch) == 0 {
		return err
	}
	// Partitions take a cut one after the other. Meanwhile a name can be stored in one that has taken it, and be deleted
	// from one that has not. Its mark changes the record of the blob, which then refuses the deletion.
	if err := c.reportMarks(ctx, l, false); err != nil {
		return err
	}
	unnamed := make(map[uint32][]partition.LooseBlob)
	for id, b := range batch {
		p := c.Layouts.PartitionOf(id.Slot())
		unnamed[p] = append(unnamed[p], b)
		found.unnamed, found.namedOthers = found.unnamed+1, found.namedOthers || b.NamesOthers
	}
	for p, left := range unnamed {
		for len(left) > 0 {
			count := 0
			for pieces := 0; count < len(left) && pieces < partition.BlobPiecesAtOnce; count++ {
				pieces += left[count].Pieces
			}
			if _, err := route.DeleteBlobs.Read(ctx, c.Router, leader.DeleteBlobsRequest{Partition: p, Blobs: left[:count]}); err != nil {
				return err
			}
			left = left[count:]
		}
	}
	c.Log.Debug("collected blobs", "unnamed", len(batch))
	return nil
}

// reportMarks tells the partitions of blobs that rows have got their names, and then deletes the marks that say so.
//
// A frozen cluster takes no change. With frozen, the marks stay, and only one that would end the day of an upload is an error.
func (c *Collector) reportMarks(ctx context.Context, l *layout.Layout, frozen bool) error {
	for _, p := range l.Partitions {
		for q := (leader.MarksRequest{Partition: p.ID}); ; {
			marks, err := route.BlobMarks.Read(ctx, c.Router, q)
			if err != nil {
				return err
			}
			named := api.NameBlobsRequest{OnlyUploads: frozen}
			for _, m := range marks {
				named.Blobs, q.After = append(named.Blobs, m.ID), m
			}
			if err = c.Router.NameBlobs(ctx, named); err == nil && len(marks) > 0 && !frozen {
				_, err = route.DeleteBlobs.Read(ctx, c.Router, leader.DeleteBlobsRequest{Partition: p.ID, Marks: marks})
			}
			if err != nil {
				return err
			}
			if len(marks) < partition.BlobMarksPerPage {
				break
			}
		}
	}
	return nil
}
