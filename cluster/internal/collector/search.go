package collector

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/backups"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

var methodSearch = rpc.Declare[searchRequest, backups.NamedBlobs]("blob/search", rpc.Msgpack)

// searchRequest asks the leader of a partition for a page of the search in its state at a cut.
type searchRequest struct {
	Partition uint32
	Cut       uint64
	From      []byte
}

// Serve answers the collectors of other nodes.
func (c *Collector) Serve() {
	methodSearch.Handle(c.RPC, func(_ context.Context, _ peer.NodeID, q searchRequest) (backups.NamedBlobs, error) {
		return c.searchHeld(q)
	})
}

// cutTries bounds how often a search begins again, because a partition has got another leader or a later cut.
const cutTries = 5

// search takes the blobs that any row names out of the batch.
func (c *Collector) search(ctx context.Context, l *layout.Layout, batch candidates) (err error) {
	if len(batch) == 0 {
		return nil
	}
	for range cutTries {
		if err = c.searchAtCut(ctx, l, batch); !errors.Is(err, rpc.ErrCutGone) {
			return err
		}
	}
	return fmt.Errorf("%w: partitions got other leaders during %d searches: %v", rpc.ErrUnavailable, cutTries, err)
}

func (c *Collector) searchAtCut(ctx context.Context, l *layout.Layout, batch candidates) error {
	cuts := make([]uint64, len(l.Partitions))
	err := route.InParallel(len(cuts), func(i int) (err error) {
		cuts[i], err = c.Router.FollowCut(ctx, l.Partitions[i].ID, 0)
		return err
	})
	if err != nil {
		return err
	}
	cut := backups.NextCollectorCut(slices.Max(cuts))
	defer c.EndCut(context.WithoutCancel(ctx), cut)
	open := make([]searchRequest, len(l.Partitions))
	err = route.InParallel(len(open), func(i int) error {
		open[i] = searchRequest{Partition: l.Partitions[i].ID, Cut: cut}
		_, err := c.Router.FollowCut(ctx, open[i].Partition, cut)
		return err
	})
	// One page at a time leaves the cores to others. Partitions take turns, because nodes forget a state that nobody reads.
	for ; err == nil && len(open) > 0 && len(batch) > 0; open = open[1:] {
		q := open[0]
		var page backups.NamedBlobs
		page, err = c.page(ctx, q)
		for _, id := range page.Blobs {
			delete(batch, id)
		}
		if q.From = page.Next; len(q.From) > 0 {
			open = append(open, q)
		}
	}
	return err
}

func (c *Collector) page(ctx context.Context, q searchRequest) (page backups.NamedBlobs, err error) {
	err = c.Router.Do(ctx, func() (uint32, bool) { return q.Partition, true },
		func(context.Context, *leader.Leader) (err error) {
			page, err = c.searchHeld(q)
			return err
		},
		func(ctx context.Context, to peer.NodeID) (err error) {
			page, err = methodSearch.Call(ctx, rpc.CallerFunc(c.RPC.CallBulk), to, q)
			return err
		})
	return page, err
}

func (c *Collector) searchHeld(q searchRequest) (backups.NamedBlobs, error) {
	s, err := c.Held.Get(q.Partition, q.Cut)
	if err != nil {
		return backups.NamedBlobs{}, err
	}
	return s.SearchBlobs(q.From)
}
