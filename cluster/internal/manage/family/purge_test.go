package family

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// purgedTree is a fake of the instances below "r": each has so many children at each level. Its purges take a
// second, and it counts how many run at a time.
type purgedTree struct {
	widths        []int
	running, most atomic.Int64
	purged        atomic.Int64
	broken        string // the purge of this instance fails
}

func (t *purgedTree) children(_ context.Context, of api.PurgeRequest, from int64) (some []api.PurgeRequest, next int64, err error) {
	level := strings.Count(string(of.Instance.ID), ".")
	if level == len(t.widths) {
		return nil, 0, nil
	}
	const page = 7
	for i := from; i < min(from+page, int64(t.widths[level])); i++ {
		id := history.InstanceID(fmt.Sprintf("%s.%d", of.Instance.ID, i))
		some = append(some, api.PurgeRequest{Instance: api.InstanceRef{ID: id}})
	}
	if from+page < int64(t.widths[level]) {
		next = from + page
	}
	return some, next, nil
}

var errTree = errors.New("no disk")

func (t *purgedTree) purge(ctx context.Context, req api.PurgeRequest) (int64, error) {
	t.most.Store(max(t.most.Load(), t.running.Add(1))) // never too high
	defer t.running.Add(-1)
	time.Sleep(time.Second) // of simulated time, so that others run at the same time
	switch id := string(req.Instance.ID); {
	case ctx.Err() != nil:
		return 0, context.Cause(ctx)
	case id == t.broken:
		return 0, errTree
	case strings.HasSuffix(id, ".1"):
		return 0, api.ErrNotEnded
	}
	t.purged.Add(1)
	return 1 + req.Below, nil
}

// TestPurgeTree: whatever the shape of a tree is, few purges run at a time, and all are counted.
func TestPurgeTree(t *testing.T) {
	deep := make([]int, 2000)
	for i := range deep {
		deep[i] = 1
	}
	for name, widths := range map[string][]int{"wide": {10_000}, "deep": deep, "both": {10, 10, 10, 10}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := purgedTree{widths: widths}
				purge := treePurge{children: all.children, purge: all.purge, helpers: make(chan struct{}, purgedAtOnce-1)}
				purged, err := purge.run(t.Context(), api.PurgeRequest{Instance: api.InstanceRef{ID: "r"}})
				if err != nil || purged != all.purged.Load() || purged < 1000 {
					t.Errorf("%d purged, and the answer is %d, %v", all.purged.Load(), purged, err)
				}
				if most := all.most.Load(); most > purgedAtOnce || most < purgedAtOnce/2 && name != "deep" {
					t.Errorf("%d purges ran at a time, not %d", most, purgedAtOnce)
				}
			})
		})
	}
}

// TestPurgeTreeFails: the first error ends the purge. It names the instance once, however deep that is.
func TestPurgeTreeFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := purgedTree{widths: []int{30, 2, 2, 2}, broken: "r.3.0.0.0"}
		purge := treePurge{children: all.children, purge: all.purge, helpers: make(chan struct{}, purgedAtOnce-1)}
		_, err := purge.run(t.Context(), api.PurgeRequest{Instance: api.InstanceRef{ID: "r"}})
		if !errors.Is(err, errTree) || strings.Count(err.Error(), "purge") != 1 || !strings.Contains(err.Error(), all.broken) {
			t.Errorf("error: %v", err)
		}
		if n := all.purged.Load(); n > 3*purgedAtOnce {
			t.Errorf("%d instances were purged after the error", n)
		}
	})
}
