package manage

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/peer"
)

// ErrThawed is the error of a call that waits for a freeze which somebody has ended.
var ErrThawed = api.Errorf(api.CodeRefused, "somebody has thawed the cluster")

// BeginFreeze begins to bring the cluster to a standstill, which lasts until [Admin.ThawCluster]. The cluster refuses
// changes with [api.ErrFrozen], lets running activities end, and starts none. BeginFreeze returns the version of a layout
// that has the freeze. Error: [rpc.ErrUnavailable].
func (ad *Admin) BeginFreeze(ctx context.Context) (version uint64, err error) {
	return ad.setFreeze(ctx, false)
}

// FreezeWaitsFor says why the cluster does not stand still yet; nothing if it does. version is that of a layout which
// has the freeze. Errors: [ErrThawed], [rpc.ErrUnavailable].
func (ad *Admin) FreezeWaitsFor(ctx context.Context, version uint64) ([]string, error) {
	if err := ad.router.AwaitLayout(ctx); err != nil {
		return nil, err
	}
	l := ad.layouts.Current()
	switch {
	case l.Version < version:
		return []string{fmt.Sprintf("%s has not heard of the freeze", ad.self)}, nil
	case l.Freeze.Stage == freeze.Thawed:
		return nil, ErrThawed
	}
	waitsFor := ad.control.SpreadFreeze(ctx, l)
	if len(waitsFor) == 0 && l.Freeze.Stage != freeze.Frozen {
		return []string{"the system group records that the work has ended"}, nil
	}
	return waitsFor, nil
}

// ThawCluster ends a freeze, also one that is not complete. It changes nothing if there is none.
// Errors: [rpc.ErrUnavailable].
func (ad *Admin) ThawCluster(ctx context.Context) error {
	_, err := ad.setFreeze(ctx, true)
	return err
}

// setFreeze begins or ends a freeze, and tells the partitions.
func (ad *Admin) setFreeze(ctx context.Context, thaw bool) (version uint64, err error) {
	err = ad.atSystemLeader(ctx, func(to peer.NodeID, d api.Cluster) (err error) {
		if err = ad.control.AskToFreeze(ctx, to, d.ID, thaw); err == nil {
			err = ad.control.Joiner.FetchLayout(ctx, to)
		}
		if err != nil {
			return fmt.Errorf("%w: by way of %s: %w", rpc.ErrUnavailable, to, err)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	// The caller's next request must not overtake gossip. Partitions that do not answer learn it from their nodes.
	l := ad.layouts.Current()
	switch waitsFor := ad.control.SpreadFreeze(ctx, l); {
	case !thaw:
		ad.log.Info("began to freeze the cluster", "waits_for", waitsFor)
	case len(waitsFor) > 0:
		return 0, fmt.Errorf("%w: the thaw has begun, but %s", rpc.ErrUnavailable, waitsFor[0])
	default:
		ad.log.Info("thawed the cluster")
	}
	return l.Version, nil
}
