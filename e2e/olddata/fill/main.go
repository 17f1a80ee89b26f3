package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/e2e/olddata"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/raftlog"
)

const (
	partitions = 2
	// snapshotBytes is more than a batch writes to a log.
	snapshotBytes = 512 << 10
)

// filler makes the contents of one cluster.
type filler struct {
	ctx    context.Context
	shop   *olddata.Shop
	nodes  []*embedded.Node
	client *client.Client
	facts  olddata.Facts
	jobs   jobGate
	// loading is set while large values must go through the logs. Beside them, they would force no snapshot.
	loading atomic.Bool
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 9*time.Minute) // the story "draining" ends after ten
	defer cancel()
	f := &filler{ctx: ctx, shop: &olddata.Shop{Name: "old"}}
	f.facts.Instances = map[history.InstanceID]olddata.Instance{}
	f.startNodes()

	f.addBatch(olddata.Flushed)
	f.forceSnapshots()
	must(f.nodes[len(f.nodes)-1].Stop(ctx))
	f.addBatch(olddata.Logged)

	f.facts.Cluster = get(f.client.Cluster(ctx)).ID
	for id := range f.facts.Instances {
		f.facts.Instances[id] = get(olddata.Describe(ctx, f.client, id))
	}
	f.facts.TaskKeys = map[string]string{}
	for task, key := range f.shop.Keys.Range {
		f.facts.TaskKeys[task.(string)] = key.(string)
	}
	get(backup.Create(ctx, f.client, backup.Dir(olddata.BackupDir), backup.Options{EncryptTo: []string{olddata.ArchiveKey}}))
	f.facts.Killed = time.Now().UTC()
	must(os.WriteFile(olddata.FactsFile, get(json.MarshalIndent(f.facts, "", "\t")), 0o644))
	fmt.Println("ready")
	<-ctx.Done()
	log.Fatal("nobody has killed this process")
}

func (f *filler) startNodes() {
	var gossip []string
	for range olddata.Nodes {
		gossip = append(gossip, get(freeaddr.Loopback()))
	}
	for i, name := range olddata.Nodes {
		f.nodes = append(f.nodes, get(embedded.Start(f.ctx, cluster.Config{
			Name: name, DataDir: name, Program: f.shop.Name, BootstrapExpect: len(olddata.Nodes), Partitions: partitions,
			APIAddr: get(freeaddr.Loopback()), PeerAddr: get(freeaddr.Loopback()), GossipAddr: gossip[i], Join: gossip,
			Logger:     slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
			TuneLeader: f.jobs.tune,
			TuneRaft: func(c *raftlog.Config) {
				c.SnapshotLogBytes, c.TrailingLogBytes, c.TruncateEntries = snapshotBytes, 1, 1
				may := c.MayFileValues
				c.MayFileValues = func() bool { return may() && !f.loading.Load() }
			},
		}, f.shop.Registry())))
	}
	for _, n := range f.nodes {
		must(n.Ready(f.ctx))
	}
	f.client = get(client.Dial([]string{f.nodes[0].APIAddr()}, client.WithPatience(time.Minute)))
}

func (f *filler) addBatch(batch string) {
	f.addOrders(batch)
	f.addManaged(batch)
	f.addScheduleAndWorker(batch)
	f.addFlow(batch)
	f.addEffects(batch)
	f.addEditions(batch)
	f.addBulk(batch)
}

// forceSnapshots writes so much to each partition that its replicas flush their state and cut their logs.
func (f *filler) forceSnapshots() {
	f.loading.Store(true)
	defer f.loading.Store(false)
	ballast := get(json.Marshal(olddata.Input{Kind: olddata.Plain, Account: strings.Repeat("x", snapshotBytes)}))
	for i := range 4 * partitions {
		id := history.InstanceID(fmt.Sprint("ballast-", i))
		get(f.client.Execute(f.ctx, olddata.Order.Name(), ballast, client.WithID(id)))
	}
	// A log counts its size in steps of 64 entries. Small entries must complete the last large step.
	for i := range 40 * partitions {
		id := history.InstanceID(fmt.Sprint("small-ballast-", i))
		get(client.Execute(f.ctx, f.client, olddata.Order, olddata.Input{Kind: olddata.Plain}, client.WithID(id)))
	}
	time.Sleep(5 * time.Second) // each second, a node makes the snapshots that are due; the test checks the outcome
}

func must(err error) {
	if err != nil {
		panic(err) // the stack says which step has failed
	}
}

func get[T any](value T, err error) T {
	must(err)
	return value
}
