//go:build long

package e2e

import (
	"os"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	nodes "github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

const (
	lifeRole = "life"
	// withoutCode is the environment variable that makes a node bind nothing.
	withoutCode = "E2E_WITHOUT_CODE"
)

// zoneOf has the zone that each node states from the upgrade on.
var zoneOf = map[string]string{"n1": "a", "n2": "b", "n3": "c", "n4": "a", "n5": "b"}

// runLifeNode is the role of a node of this release. It never creates a cluster.
func runLifeNode() {
	code := bindOrdersAndBank
	if os.Getenv(withoutCode) != "" {
		code = func(*reprise.Registry) {}
	}
	testcluster.RunNode(code, func(c *nodes.Config) { c.Zone, c.BootstrapExpect = zoneOf[c.Name], 0 })
}

// chapter takes one step of the story, and checks that the cluster works afterwards.
func (l *life) chapter(title string, do func()) {
	l.t.Helper()
	began := time.Now()
	do()
	l.awaitWork()
	l.must(l.cluster.Died())
	l.t.Logf("%s: %.1f s", title, time.Since(began).Seconds())
}

func (l *life) startOrders(prefix string) {
	l.orders = begin(l.ctx, l.api, *rateFlag/5, 50*time.Millisecond, prefix) // slow steps, so that each fault hits some
}

// awaitWork waits until the cluster has acknowledged more orders, and the bank has passed two more audits.
func (l *life) awaitWork() {
	l.t.Helper()
	orders, audits := len(l.orders.acked())+20, l.bank.audits.Load()+2
	eventually(l.t, "the cluster has done more work", func() bool { return len(l.orders.acked()) >= orders && l.bank.audits.Load() >= audits })
}

// restartEach stops one node after the other when that is safe, changes it, and starts it again.
func (l *life) restartEach(change func(*testcluster.Node)) {
	l.t.Helper()
	for _, n := range l.cluster.Nodes {
		l.awaitSafeToStop(n)
		l.must(n.Stop())
		change(n)
		l.must(n.Start(l.ctx))
		l.must(l.cluster.Ready(l.ctx))
		l.awaitWork()
	}
}

func (l *life) awaitSafeToStop(n *testcluster.Node) {
	l.t.Helper()
	eventually(l.t, n.Name()+" is safe to stop", func() bool {
		cost, err := l.api.SafeToStop(l.ctx, n.Name())
		if err != nil {
			l.t.Log(err)
		}
		return err == nil && len(cost.Partitions) == 0
	})
}

// awaitSpread waits until each partition has one complete replica in each zone, and each node has its share.
func (l *life) awaitSpread() {
	l.t.Helper()
	l.await("the replicas are spread over all nodes and zones", isSpread)
	for _, n := range l.cluster.Nodes {
		l.awaitSafeToStop(n)
	}
}

func isSpread(d client.Cluster) bool {
	replicas := map[string]int{} // by node
	for _, p := range d.Partitions {
		zones := map[string]bool{}
		for _, r := range p.Replicas {
			if r.Voter && r.Reachable {
				zones[zoneOf[r.Node]] = true
				replicas[r.Node]++
			}
		}
		if len(p.Replicas) != 3 || len(zones) != 3 {
			return false
		}
	}
	for node := range zoneOf {
		if replicas[node] < max(1, (len(d.Partitions)-1)/2) { // two nodes share a zone; the system group does not count
			return false
		}
	}
	return true
}

// await waits until the description of the cluster fits. If it never does, the log has the last one.
func (l *life) await(what string, fits func(client.Cluster) bool) {
	l.t.Helper()
	var d client.Cluster
	var err error
	defer func() {
		if err != nil || !fits(d) {
			l.t.Logf("the cluster is %+v, %v", d, err)
		}
	}()
	eventually(l.t, what, func() bool {
		d, err = l.api.Cluster(l.ctx)
		return err == nil && fits(d)
	})
}

func (l *life) backUp(store backup.Store) backup.Report {
	l.t.Helper()
	done, err := backup.Create(l.ctx, l.api, store, backup.Options{Plain: true})
	l.must(err)
	return done
}

func (l *life) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}
