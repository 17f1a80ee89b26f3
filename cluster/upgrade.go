package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/cluster/rpc"
	"github.com/reprise-run/reprise/internal/peer"
)

// Release is the release of this program, and FormatLevel the newest format level that it knows.
const (
	Release     = layout.Release
	FormatLevel = layout.FormatLevel
)

// The format level of a cluster rises in two steps. First every node of the layout promises to
// support the next level: from then on its data directory refuses older programs. Only then does
// the layout change, and leaders may write the new forms. So no node can come back as a program
// that does not understand what the others have written.
const (
	methodUpgrade = peer.Method("cluster/upgrade")
	methodPromise = peer.Method("cluster/promise-level")
)

// levelRequest asks the leader of the system group to raise the format level, or a node to
// promise that it supports the level.
type levelRequest struct {
	Cluster     string
	FormatLevel int
}

const (
	// defaultUpgradeAfter leaves time to notice that a new release does not work, and to go back.
	defaultUpgradeAfter = 24 * time.Hour
	// upgradePatience is how long an upgrade may take: a write on the disk of each node, and a
	// change of the layout.
	upgradePatience = 10 * time.Second
	// upgradeRetryPause is the pause after the cluster could not raise its level by itself.
	upgradeRetryPause = time.Minute
)

// UpgradeCluster raises the format level of the cluster to the newest that all nodes know, and
// returns it. If no node knows a newer one, it returns the present level.
// Errors: ErrUpgradeRefused, ErrUnavailable.
func (n *Node) UpgradeCluster(ctx context.Context) (int, error) {
	d, err := n.Describe(ctx)
	if err != nil {
		return 0, err
	}
	to := peer.NodeID(d.Partitions[0].Leader)
	switch {
	case d.NextFormatLevel == 0:
		return d.FormatLevel, nil // an earlier attempt of this request may have done it
	case len(d.UpgradeWaitsFor) > 0:
		return 0, fmt.Errorf("%w: not all nodes support format level %d: %s; start them with the newer release, or remove them", ErrUpgradeRefused, d.NextFormatLevel, strings.Join(d.UpgradeWaitsFor, ", "))
	case to == "":
		return 0, fmt.Errorf("raise the format level: %w: the system group has no leader", ErrUnavailable)
	}
	// One level at a time: a leader of an older release can do no more.
	for level := d.FormatLevel + 1; level <= d.NextFormatLevel; level++ {
		if err := n.askToRaise(ctx, to, levelRequest{d.ClusterID, level}); err != nil {
			return 0, err
		}
	}
	return d.NextFormatLevel, nil
}

// askToRaise asks the leader of the system group to raise the format level by one.
func (n *Node) askToRaise(ctx context.Context, to peer.NodeID, req levelRequest) error {
	ctx, cancel := context.WithTimeout(ctx, upgradePatience)
	defer cancel()
	if _, err := n.rpc.Call(ctx, to, methodUpgrade, route.MustJSON(req)); err != nil {
		is := ErrUpgradeRefused
		if rpc.Retryable(err) || ctx.Err() != nil {
			is = ErrUnavailable
		}
		return fmt.Errorf("%w: raise the format level from %d to %d by way of %s: %w", is, req.FormatLevel-1, req.FormatLevel, to, err)
	}
	// The caller may use the new level at once, for example to make a backup.
	if err := n.joiner.fetchLayout(ctx, to); err != nil {
		return fmt.Errorf("%w: raised the format level to %d, and could not learn it from %s: %w", ErrUnavailable, req.FormatLevel, to, err)
	}
	return nil
}

// findUpgrade finds out whether the format level can rise, and what it waits for.
func (d *Description) findUpgrade() {
	var known []int
	for _, n := range d.Nodes {
		known = append(known, n.FormatLevel)
	}
	if len(known) == 0 || slices.Max(known) <= d.FormatLevel {
		return
	}
	d.NextFormatLevel = max(slices.Min(known), d.FormatLevel+1)
	for _, n := range d.Nodes {
		switch {
		case n.State != NodeAlive:
			d.UpgradeWaitsFor = append(d.UpgradeWaitsFor, fmt.Sprintf("%s is %s", n.Name, n.State))
		case n.FormatLevel < d.NextFormatLevel && n.Release == "": // gossip tells the level, but not the release
			d.UpgradeWaitsFor = append(d.UpgradeWaitsFor, fmt.Sprintf("%s runs an older release, and does not answer", n.Name))
		case n.FormatLevel < d.NextFormatLevel:
			d.UpgradeWaitsFor = append(d.UpgradeWaitsFor, fmt.Sprintf("%s runs release %s", n.Name, n.Release))
		}
	}
}

// upgrades raises the format level while this node leads the system group, and promises on other
// nodes.
type upgrades struct {
	log     *slog.Logger
	known   int           // the newest level that this program knows
	after   time.Duration // for how long all nodes must know a level; negative: only on request
	data    *local.DataDir
	rpc     *rpc.Endpoint
	members *local.Members
	layouts *local.Layouts
	system  *system
}

// run raises the level when all nodes have known a newer one for long enough. A node that
// restarts does not begin that time anew, unless it changes the level that all nodes know. A new
// leader of the system group does.
func (u *upgrades) run(ctx context.Context) {
	if u.after < 0 {
		return
	}
	ticker := time.NewTicker(planPause)
	defer ticker.Stop()
	var (
		common int       // the newest level that all nodes know; 0 while another node leads
		since  time.Time // when common got its value
	)
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		l := u.layouts.Current()
		if l == nil || !u.system.leads() {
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
func (u *upgrades) commonLevel(l *layout.Layout) int {
	level := u.known
	for _, n := range l.Names() {
		level = min(level, u.members.FormatLevel(n))
	}
	return level
}

func (u *upgrades) allAlive(l *layout.Layout) bool {
	return !slices.ContainsFunc(l.Names(), func(n peer.NodeID) bool {
		m, alive := u.members.Get(n)
		return !alive || m.Leaving
	})
}

// raise raises the format level of the cluster to level, after all nodes have promised to support
// it. If one fails in the middle, others may have promised already, and do not go back to an older
// program.
func (u *upgrades) raise(ctx context.Context, level int) error {
	if !u.system.leads() {
		return rpc.ErrNotHere
	}
	promised := u.layouts.Current().Names()
	// Nodes cannot take a promise back. So they first promise the present level, which changes
	// nothing, but finds out whether all of them answer.
	for _, wanted := range []int{level - 1, level} {
		err := route.InParallel(len(promised), func(i int) error {
			_, err := route.Ask(ctx, u.rpc, promised[i], methodPromise, route.MustJSON(levelRequest{u.data.Record().Cluster, wanted}))
			if err != nil {
				err = fmt.Errorf("%s did not promise to support it: %w", promised[i], err)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	l, err := u.system.change(ctx, func(l *layout.Layout) *layout.Layout {
		joined := slices.ContainsFunc(l.Names(), func(n peer.NodeID) bool { return !slices.Contains(promised, n) })
		if joined || l.FormatLevel != level-1 {
			return l
		}
		return l.WithFormatLevel(level)
	})
	if err != nil {
		return err
	}
	if l.FormatLevel < level {
		return errors.New("a node joined the cluster meanwhile; try again")
	}
	u.log.Info("raised the format level of the cluster; no node can go back to an older release", "level", level)
	return nil
}

func (u *upgrades) handleUpgrade(ctx context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
	req, err := u.decode(body)
	if err != nil {
		return nil, err
	}
	return nil, u.raise(ctx, req.FormatLevel)
}

// handlePromise promises that this node supports a level. The promise is on the disk when the
// method returns.
func (u *upgrades) handlePromise(_ context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
	req, err := u.decode(body)
	if err != nil {
		return nil, err
	}
	if req.FormatLevel > u.known {
		return nil, &layout.TooOldError{Cluster: req.FormatLevel, Known: u.known}
	}
	return nil, u.data.Update(func(r *local.Record) { r.Format = max(r.Format, req.FormatLevel) })
}

func (u *upgrades) decode(body []byte) (req levelRequest, err error) {
	if err := json.Unmarshal(body, &req); err != nil {
		return req, fmt.Errorf("decode format level: %w", err)
	}
	if req.Cluster != u.data.Record().Cluster {
		return req, fmt.Errorf("raise the format level: this node %w", ErrOtherCluster)
	}
	return req, nil
}
