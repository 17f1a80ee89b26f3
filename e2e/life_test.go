//go:build long

package e2e

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	nodes "github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// TestLife does to one cluster what its operators do over the years. One client starts orders and transfers all the
// time. Every acknowledged orchestration must end with the right result, and the bank's total must never change.
func TestLife(t *testing.T) {
	dose.ProofOnly(t, "builds another release, and starts five nodes and two workers")
	l := beginLife(t)

	l.chapter("upgrade", l.upgrade)
	l.chapter("move the code to workers", l.moveToWorkers)
	l.chapter("grow to five nodes in three zones", l.grow)
	l.chapter("lose a zone", l.loseZone)
	l.chapter("replace a disk", l.replaceDisk)

	// Faults may repeat an activity, or fail one with AtMostOnce. What begins from here on meets none.
	early, lastAtRisk := l.orders, int(l.bank.begun.Load())
	l.startOrders("late")
	starts := early.end()
	l.chapter("double the partitions", l.doublePartitions)

	late := l.orders.end()
	starts = append(starts, late...)
	l.bank.close(l.ctx, l.ledger, lastAtRisk)
	report(t, judge(l.ctx, t, l.api, l.ledger, starts), l.ledger, starts)
	l.checkNothingRepeated(late)
	l.must(l.workers.scale(l.ctx, 0)) // fails if a worker has ended by itself
}

// life is a cluster under load.
type life struct {
	t       *testing.T
	ctx     context.Context
	cluster *testcluster.Cluster
	workers *fleet
	api     *client.Client
	ledger  *ledger
	orders  *load
	bank    *tellers
}

// beginLife starts three nodes of the previous release, which run the code themselves.
func beginLife(t *testing.T) *life {
	old := previousRelease(t)
	c, api, ledger := clusterOf(t, lifeRole, previousProgram(t))
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
	t.Cleanup(cancel)
	l := &life{t: t, ctx: ctx, cluster: c, api: api, ledger: ledger}
	l.chapter("begin with release "+old.Name, func() {
		l.await("the cluster has the old format level", func(d client.Cluster) bool { return d.FormatLevel == old.FormatLevel })
		l.bank = openBank(ctx, t, api)
		l.startOrders("early")
	})
	return l
}

func (l *life) upgrade() {
	old := previousProgram(l.t)
	for _, program := range []string{"", old, ""} { // forward, back, and forward again
		l.restartEach(func(n *testcluster.Node) { n.Use(program) })
	}
	l.await("all nodes support the new format level", func(d client.Cluster) bool { return len(d.UpgradeWaitsFor) == 0 })
	if level, err := l.api.UpgradeCluster(l.ctx); level != nodes.FormatLevel || err != nil {
		l.t.Fatalf("raise the format level: %d, %v; want %d", level, err, nodes.FormatLevel)
	}
	l.awaitWork()
	refuses(l.ctx, l.t, old, l.cluster.Nodes[0])
}

func (l *life) moveToWorkers() {
	l.workers = newFleet(l.t, workerSpec{l.cluster.APIAddrs(), l.ledger.addr}, 1)
	l.must(l.workers.scale(l.ctx, 2))
	l.restartEach(func(n *testcluster.Node) { n.SetEnv(withoutCode + "=1") })
	l.await("no node has the code", func(d client.Cluster) bool {
		return !slices.ContainsFunc(d.Nodes, func(n client.Node) bool { return slices.Contains(n.Orchestrations, fill.Name()) })
	})
}

func (l *life) grow() {
	for len(l.cluster.Nodes) < len(zoneOf) {
		n, err := l.cluster.Add()
		l.must(err)
		l.must(n.Start(l.ctx))
	}
	l.awaitSpread()
}

func (l *life) loseZone() {
	zone := slices.DeleteFunc(slices.Clone(l.cluster.Nodes), func(n *testcluster.Node) bool { return zoneOf[n.Name()] != "a" })
	for _, n := range zone {
		l.must(n.Kill())
	}
	l.must(l.cluster.Ready(l.ctx))
	l.awaitWork()
	for _, n := range zone {
		l.must(n.Start(l.ctx))
	}
	l.awaitSpread()
}

func (l *life) replaceDisk() {
	n := l.cluster.Node("n3") // it is alone in its zone, so it has a replica of everything
	l.must(n.Kill())
	l.must(os.RemoveAll(n.Dir()))
	l.awaitWork()
	l.must(n.Start(l.ctx))
	l.awaitSpread()
}

// doublePartitions takes the steps of docs/deploy/scaling.md.
func (l *life) doublePartitions() {
	// 1. Back up while the cluster works.
	store := backup.Dir(l.t.TempDir())
	l.backUp(store)
	l.awaitWork()
	crossings := l.startCrossings()

	// 2. Freeze it, and back it up again.
	l.must(l.api.FreezeCluster(l.ctx))
	effectsAtFreeze, _, _, _ := l.ledger.summary()
	frozen := l.backUp(store)
	if !frozen.Frozen {
		l.t.Fatal("the backup does not say that the cluster is frozen")
	}

	// 3. Restore into a new directory.
	first := l.cluster.Nodes[0]
	to := nodes.RestoreConfig{Name: first.Name(), Resume: true, StillFrozen: true, DataDir: first.Dir() + "-new", Partitions: 2 * frozen.Partitions, Logger: slog.New(slog.DiscardHandler)}
	_, _, err := backup.Restore(l.ctx, store, "", to, nil)
	l.must(err)

	// 4. Switch. The client and the workers keep running.
	var stopping errgroup.Group
	for _, n := range l.cluster.Nodes {
		stopping.Go(n.Stop)
	}
	l.must(stopping.Wait())
	if effects, _, _, _ := l.ledger.summary(); effects != effectsAtFreeze {
		l.t.Errorf("the frozen cluster has run %d activities", effects-effectsAtFreeze)
	}
	for _, n := range l.cluster.Nodes {
		l.must(os.Rename(n.Dir(), n.Dir()+"-old"))
	}
	l.must(os.Rename(to.DataDir, first.Dir()))
	for _, n := range l.cluster.Nodes {
		l.must(n.Start(l.ctx))
	}
	l.awaitSpread()

	// 5. Back up the new cluster.
	if got := l.backUp(store).Partitions; got != to.Partitions {
		l.t.Errorf("the cluster has %d partitions, want %d", got, to.Partitions)
	}
	l.checkCrossings(crossings, effectsAtFreeze)
}
