package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// The format level of a cluster rises in two steps. First every node of the layout promises to
// support the next level: from then on its data directory refuses older programs. Only then does
// the layout change, and leaders may write the new forms. So no node can come back as a program
// that does not understand what the others have written.
//
// The rise to [layout.OldestLevel] needs no promises, because this program talks only to nodes that know that level.
// So a dead node does not delay it. See [System.begin] and [Joiner.askForOldestLevel].
var (
	methodUpgrade = rpc.Declare[levelRequest, rpc.None]("cluster/upgrade", rpc.JSON)
	methodPromise = rpc.Declare[levelRequest, rpc.None]("cluster/promise-level", rpc.JSON)
)

// levelRequest asks the leader of the system group to raise the format level, or a node to
// promise that it supports the level.
type levelRequest struct {
	Cluster     string
	FormatLevel int
	// Raised says that the sender's layout has the level.
	Raised bool `json:",omitempty"`
}

// upgradeRetryPause is the pause after the cluster could not raise its level by itself.
const upgradeRetryPause = time.Minute

// The pace at which a node asks a leader of the previous release for [layout.OldestLevel].
const (
	oldestLevelPatience = 10 * time.Second
	oldestLevelPause    = 2 * time.Second // after a refusal
)

// askForOldestLevel asks for one more level of a layout that is below [layout.OldestLevel]. A leader of the system group
// that runs the previous release does not raise it by itself, and needs the promises of all nodes. Until then, the
// nodes of that release serve as before, and this one does not.
func (j *Joiner) askForOldestLevel(ctx context.Context, l *layout.Layout) error {
	if time.Now().Before(j.askAgain) {
		return j.levelRefusal
	}
	ctx, cancel := context.WithTimeout(ctx, oldestLevelPatience)
	defer cancel()
	for _, m := range j.members.Others() {
		if m.Cluster != l.Cluster || m.FormatLevel != layout.OldestLevel {
			continue
		}
		_, err := methodUpgrade.Call(ctx, j.rpc, m.Name, levelRequest{Cluster: l.Cluster, FormatLevel: l.FormatLevel + 1})
		if err == nil {
			return j.FetchLayout(ctx, m.Name)
		}
		if j.levelRefusal = fmt.Errorf("ask %s for format level %d: %w", m.Name, l.FormatLevel+1, err); !errors.Is(err, rpc.ErrNotHere) {
			break
		}
	}
	j.askAgain = time.Now().Add(oldestLevelPause)
	return j.levelRefusal
}

// AskToRaise asks the leader of the system group to raise the format level by one, to level.
func (c *Control) AskToRaise(ctx context.Context, to peer.NodeID, cluster string, level int) error {
	_, err := methodUpgrade.Call(ctx, c.cfg.RPC, to, levelRequest{Cluster: cluster, FormatLevel: level})
	return err
}

// Upgrades raises the format level while this node leads the system group, and promises on other
// nodes.
type Upgrades struct {
	log     *slog.Logger
	known   int           // the newest level that this program knows
	after   time.Duration // for how long all nodes must know a level; negative: only on request
	data    *local.DataDir
	rpc     *rpc.Endpoint
	members *local.Members
	layouts *local.Layouts
	system  *System
	joiner  *Joiner
}

// Run raises the level when all nodes have known a newer one for long enough. A node that
// restarts does not begin that time anew, unless it changes the level that all nodes know. A new
// leader of the system group does.
func (u *Upgrades) Run(ctx context.Context) {
	if u.after < 0 {
		return
	}
	tick := idle.Of(ctx).Tick(planPause)
	var (
		common int       // the newest level that all nodes know; 0 while another node leads
		since  time.Time // when common got its value
	)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick():
		}
		l := u.layouts.Current()
		if l == nil || !u.system.Leads() {
			common = 0
			continue
		}
		if level := u.commonLevel(l); level != common {
			common, since = level, time.Now()
		}
		if common <= l.FormatLevel || time.Since(since) < u.after || !u.allAlive(l) {
			continue
		}
		if err := u.raise(ctx, l.FormatLevel+1); err != nil && ctx.Err() == nil {
			u.log.Warn("could not raise the format level of the cluster", "error", err, "next try in", upgradeRetryPause)
			since = time.Now().Add(upgradeRetryPause - u.after)
		}
	}
}

// commonLevel returns the newest level that all nodes of the layout know.
func (u *Upgrades) commonLevel(l *layout.Layout) int {
	level := u.known
	for _, n := range l.Names() {
		level = min(level, u.members.FormatLevel(n))
	}
	return level
}

func (u *Upgrades) allAlive(l *layout.Layout) bool {
	return !slices.ContainsFunc(l.Names(), func(n peer.NodeID) bool {
		m, alive := u.members.Get(n)
		return !alive || m.Leaving
	})
}

// raise raises the format level of the cluster to level, after all nodes have promised to support
// it. If one fails in the middle, others may have promised already, and do not go back to an older
// program.
func (u *Upgrades) raise(ctx context.Context, level int) error {
	if !u.system.Leads() {
		return rpc.ErrNotHere
	}
	promised := u.layouts.Current().Names()
	// Nodes cannot take a promise back. So they first promise the present level, which changes
	// nothing, but finds out whether all of them answer.
	for _, wanted := range []int{level - 1, level} {
		err := route.InParallel(len(promised), func(i int) error {
			_, err := methodPromise.Call(ctx, u.rpc.Briefly(), promised[i], levelRequest{Cluster: u.data.Record().Cluster, FormatLevel: wanted})
			if err != nil {
				err = fmt.Errorf("%s did not promise to support it: %w", promised[i], err)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	l, err := u.system.Change(ctx, func(l *layout.Layout) *layout.Layout {
		joined := slices.ContainsFunc(l.Names(), func(n peer.NodeID) bool { return !slices.Contains(promised, n) })
		if joined || l.FormatLevel != level-1 {
			return l
		}
		return l.WithFormatLevel(level).WithSecret()
	})
	if err != nil {
		return err
	}
	if l.FormatLevel < level {
		return errors.New("a node joined the cluster meanwhile; try again")
	}
	u.log.Info("raised the format level of the cluster; no node can go back to an older release of Reprise", "level", level)
	// Gossip may be slower than the caller's next request, so all nodes that answer learn the level now.
	raised := levelRequest{Cluster: l.Cluster, FormatLevel: level, Raised: true}
	return route.InParallel(len(promised), func(i int) error {
		if _, err := methodPromise.Call(ctx, u.rpc.Briefly(), promised[i], raised); err != nil {
			u.log.Warn("could not tell a node of the new format level; it learns that by gossip", "peer", promised[i], "error", err)
		}
		return nil
	})
}

func (u *Upgrades) handleUpgrade(ctx context.Context, _ peer.NodeID, req levelRequest) (rpc.None, error) {
	if err := u.checkCluster(req); err != nil {
		return nil, err
	}
	return nil, u.raise(ctx, req.FormatLevel)
}

// handlePromise promises that this node supports a level. The promise is on the disk when the
// method returns.
func (u *Upgrades) handlePromise(ctx context.Context, from peer.NodeID, req levelRequest) (rpc.None, error) {
	if err := u.checkCluster(req); err != nil {
		return nil, err
	}
	if req.FormatLevel > u.known {
		return nil, &layout.TooOldError{Cluster: req.FormatLevel, Known: u.known}
	}
	if req.Raised {
		return nil, u.joiner.FetchLayout(ctx, from)
	}
	return nil, u.data.Update(func(r *local.Record) { r.Format = max(r.Format, req.FormatLevel) })
}

func (u *Upgrades) checkCluster(req levelRequest) error {
	if req.Cluster != u.data.Record().Cluster {
		return fmt.Errorf("raise the format level: this node %w", layout.ErrOtherCluster)
	}
	return nil
}
