package manage

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
)

const (
	// systemLeaderTimeout is how long a request waits for a leader of the system group. A client gives an attempt more
	// time, so it learns the cause.
	systemLeaderTimeout = 3 * time.Second
	systemPause         = 100 * time.Millisecond
)

// atSystemLeader calls ask with the leader of the system group, and again while the leadership moves, which it also
// does in a healthy cluster. So it must be safe to repeat ask. Errors: those of ask, and ErrUnavailable.
func (ad *Admin) atSystemLeader(ctx context.Context, ask func(to peer.NodeID, d api.Cluster) error) error {
	for deadline := time.Now().Add(systemLeaderTimeout); ; {
		d, err := ad.Describe(ctx)
		if err != nil {
			return err
		}
		if to := peer.NodeID(d.Partitions[0].Leader); to == "" {
			err = fmt.Errorf("%w: the system group has no leader", rpc.ErrUnavailable)
		} else if err = ask(to, d); !rpc.Retryable(err) {
			return err
		}
		if time.Now().After(deadline) || !chans.Sleep(ctx, systemPause) {
			return err
		}
	}
}

// fetchNewestLayout asks the leader of the system group for the layout, which has all changes that were
// acknowledged.
func (ad *Admin) fetchNewestLayout(ctx context.Context) error {
	d, err := ad.Describe(ctx)
	if err != nil {
		return err
	}
	return ad.control.Joiner.FetchLayout(ctx, peer.NodeID(d.Partitions[0].Leader))
}
