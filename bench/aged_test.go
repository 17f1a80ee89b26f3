package bench

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var (
	agedFlag       = flag.Int("aged", 0, "MB of orders with which BenchmarkAged fills each node; 0 skips it")
	agedMemoryFlag = flag.String("agedmemory", "512MiB", "memory budget of each node of BenchmarkAged")
	agedThenFlag   = flag.String("agedthen", "backup,replace,retention,steady,restore", "what BenchmarkAged does with the full cluster")
)

const (
	agedPatience  = 20 * time.Minute // for each thing that must end
	agedRetention = 30 * time.Second
	agedSamples   = 200 // histories that a check reads
)

// agedCluster is a cluster with many orders, which are numbered from 1.
type agedCluster struct {
	*testing.B
	cluster *testcluster.Cluster
	api     *client.Client
	backups backup.Store

	orders   atomic.Int64
	backedUp int64   // orders that had ended before the last backup began
	rate     float64 // of the steady load
}

// BenchmarkAged fills a cluster with more orders than fit into its memory. Under steady load it then replaces a
// node, makes backups, and lets retention run until the disks stop growing. It fails if an order is lost.
func BenchmarkAged(b *testing.B) {
	if *agedFlag == 0 {
		b.Skip("-aged is 0")
	}
	a := &agedCluster{B: b, backups: backup.Dir(filepath.Join(dataDir(b), "backups"))}
	phases := map[string]func(){"backup": a.compareBackups, "replace": a.replaceNode, "retention": a.retain, "steady": a.holdSteady, "restore": a.restore}
	then := strings.FieldsFunc(*agedThenFlag, func(r rune) bool { return r == ',' })
	for _, name := range then {
		if phases[name] == nil {
			b.Fatalf("-agedthen: %q is none of %s", name, flag.Lookup("agedthen").DefValue)
		}
	}
	a.cluster, a.api = startCluster(b, withOrders)
	b.ReportMetric(0, "ns/op")
	a.fill()
	for _, name := range then {
		phases[name]()
	}
}

func withOrders(c *testcluster.Config) {
	c.Role, c.Env = roleOrders, []string{"GOMEMLIMIT=" + *agedMemoryFlag}
}

// fill compares the speed of the first and the last tenth of the orders.
func (a *agedCluster) fill() {
	tenth := max(*agedFlag*100/(orderBytes/1000), 1)
	var speeds []float64
	var took latencies
	for i := range 10 {
		profiled := func() {}
		if i == 9 {
			profiled = profileNodes(a.B, a.cluster, "aged")
		}
		began := time.Now()
		took = a.run(tenth)
		speeds = append(speeds, float64(tenth)/time.Since(began).Seconds())
		profiled()
		a.say("filled %d/10 at %.0f orders/s", i+1, speeds[i])
	}
	a.rate = speeds[9] / 4
	used, orders := a.quiet(), float64(a.orders.Load())
	a.report(speeds[0], "empty-orders/s")
	a.report(speeds[9]/speeds[0], "aged/empty")
	a.report(milliseconds(took.percentile(0.99)), "aged-p99-ms")
	a.report(milliseconds(used.CPU)/orders, "cpu-ms/order")
	a.report(a.eachNode(used.WrittenBytes)/(orders*orderBytes), "written/payload")
	a.report(a.eachNode(disk(a.B, a.cluster, "state"))/1e6, "state-MB")
	a.report(a.eachNode(disk(a.B, a.cluster, "log"))/1e6, "log-MB")
	a.report(float64(used.PeakRSSBytes)/1e6, "fill-rss-MB")
}

// compareBackups compares a full backup with one after 1 % more orders. There is no load, which would hide their cost.
func (a *agedCluster) compareBackups() {
	cost := func() (bytes, cpu float64) {
		before := a.quiet().CPU + a.ownCPU()
		a.backedUp = a.orders.Load()
		added := a.backUp()
		return float64(added), (a.usage().CPU + a.ownCPU() - before).Seconds()
	}
	fullBytes, fullCPU := cost()
	a.run(int(a.orders.Load() / 100))
	bytes, cpu := cost()
	a.report(fullBytes/1e6, "full-backup-MB")
	a.report(fullCPU, "full-backup-cpu-s")
	a.report(bytes/fullBytes, "next/full-bytes")
	a.report(cpu/fullCPU, "next/full-cpu")
}

func (a *agedCluster) backUp() (addedBytes uint64) {
	began := time.Now()
	r, err := backup.Create(a.Context(), a.api, a.backups, backup.Options{Plain: true, Keep: 2})
	a.must(err)
	a.say("a backup added %d MB in %.1f s", r.AddedBytes/1e6, time.Since(began).Seconds())
	return r.AddedBytes
}

// replaceNode gives the last node an empty disk, and waits until it leads its share again.
func (a *agedCluster) replaceNode() {
	a.underLoad("replace", func() {
		n := a.cluster.Nodes[len(a.cluster.Nodes)-1]
		a.must(n.Kill())
		a.must(os.RemoveAll(n.Dir()))
		a.must(n.Start(a.Context()))
		a.await("the new node has caught up", time.Second, func(ctx context.Context) bool {
			cost, err := a.api.SafeToStop(ctx, a.cluster.Nodes[0].Name())
			return err == nil && len(cost.Partitions) == 0 && a.cluster.Balanced(ctx) == nil
		})
	})
	a.checkOrders(a.api, a.orders.Load())
	a.backedUp = a.orders.Load()
	a.underLoad("backup", func() { a.backUp() })
}

// retain compares the latency without retention and while it purges the old orders.
func (a *agedCluster) retain() {
	a.keepFor(24 * time.Hour) // nothing is due, but the minute begins for which leaders watch their clocks
	without := a.underLoad("no-retention", func() { a.must(wait(a.Context(), time.Minute)) })
	old := a.orders.Load()
	with := a.underLoad("retention", func() {
		a.keepFor(agedRetention)
		began := time.Now()
		defer profileNodes(a.B, a.cluster, "retention")()
		a.await("retention has caught up", time.Second, func(context.Context) bool {
			return float64(a.completed()) < 2*a.rate*agedRetention.Seconds()
		})
		a.report(float64(old)/time.Since(began).Seconds(), "purged/s")
	})
	a.report(float64(with)/float64(without), "retention/none-p99")
}

// holdSteady lets retention run until the disks have not grown for two of its periods.
func (a *agedCluster) holdSteady() {
	a.keepFor(agedRetention)
	a.underLoad("steady", func() {
		var sizes []int64
		a.await("the disks stop growing", agedRetention, func(context.Context) bool {
			a.say("%d orders are stored", a.completed())
			sizes = slices.Insert(sizes, 0, disk(a.B, a.cluster, ""))
			return len(sizes) > 2 && sizes[0] <= sizes[2]
		})
		a.report(a.eachNode(sizes[0])/1e6, "steady-disk-MB")
	})
}

func (a *agedCluster) keepFor(d time.Duration) {
	a.must(a.api.SetTaskHub(a.Context(), history.DefaultTaskHub, &history.HubSettings{Retain: history.Retention{Completed: d}}))
}

// restore ends the cluster, and checks the last backup on a single node.
func (a *agedCluster) restore() {
	a.cluster.Close()
	config := testcluster.Config{Dir: dataDir(a.B), Nodes: 1}
	withOrders(&config)
	began := time.Now()
	_, _, err := backup.Restore(a.Context(), a.backups, "", cluster.RestoreConfig{Name: "n1", Resume: true, DataDir: filepath.Join(config.Dir, "n1")}, nil)
	a.must(err)
	a.report(time.Since(began).Seconds(), "restore-s")
	restored, err := testcluster.Start(a.Context(), config)
	a.must(err)
	defer restored.Close()
	a.must(restored.Ready(a.Context()))
	api, err := client.Dial(restored.APIAddrs())
	a.must(err)
	defer api.Close()
	a.checkOrders(api, a.backedUp)
}

func orderID(number int64) history.InstanceID {
	return history.InstanceID(fmt.Sprint("order-", number))
}

func (a *agedCluster) next(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute) // so long it also waits for an overloaded cluster
	defer cancel()
	return runOrder(ctx, a.api, client.WithID(orderID(a.orders.Add(1))))
}

func (a *agedCluster) run(orders int) latencies {
	took := make(latencies, orders)
	a.must(each(orders, 64, func(i int) error {
		began := time.Now()
		err := a.next(a.Context())
		took[i] = time.Since(began)
		return err
	}))
	return took
}

// underLoad runs orders at a steady rate during a phase. Each of them must complete.
func (a *agedCluster) underLoad(name string, phase func()) (p99 time.Duration) {
	ctx, cancel := context.WithCancel(a.Context())
	var (
		load sync.WaitGroup
		mu   sync.Mutex // guards took
		took latencies
	)
	due := time.Tick(time.Duration(float64(time.Second) / a.rate))
	for range 256 {
		load.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case began := <-due:
					if err := a.next(a.Context()); err != nil {
						a.Errorf("%s: %v", name, err)
						return
					}
					mu.Lock()
					took = append(took, time.Since(began))
					mu.Unlock()
				}
			}
		})
	}
	stop := func() { cancel(); load.Wait() }
	defer stop()
	began := time.Now()
	phase()
	stop()
	a.report(time.Since(began).Seconds(), name+"-s")
	a.report(milliseconds(took.percentile(0.99)), name+"-p99-ms")
	a.report(float64(a.usage().PeakRSSBytes)/1e6, name+"-rss-MB")
	return took.percentile(0.99)
}

// checkOrders checks that the first orders have all completed, and reads some of their histories.
func (a *agedCluster) checkOrders(api *client.Client, orders int64) {
	a.must(each(int(orders), 16, func(i int) error {
		in, err := api.Status(a.Context(), orderID(int64(i+1)))
		if err == nil && in.Status != history.Completed {
			err = fmt.Errorf("%s is %v", in.ID, in.Status)
		}
		return err
	}))
	for n := orders; n > 0; n -= max(orders/agedSamples, 1) {
		completions(a.B, api, orderID(n), orderSteps)
	}
	a.say("all of %d orders are there", orders)
}

func (a *agedCluster) completed() int64 {
	n, err := a.api.Count(a.Context(), client.Filter{Status: []history.Status{history.Completed}})
	a.must(err)
	return n
}

// usage returns the sums of all nodes, and the largest memory of one.
func (a *agedCluster) usage() (all testcluster.Usage) {
	for _, n := range a.cluster.Nodes {
		u, err := n.Usage()
		a.must(err)
		all.CPU += u.CPU
		all.WrittenBytes += u.WrittenBytes
		all.PeakRSSBytes = max(all.PeakRSSBytes, u.PeakRSSBytes)
	}
	return all
}

func (a *agedCluster) ownCPU() time.Duration {
	u, err := testcluster.OwnUsage()
	a.must(err)
	return u.CPU
}

// quiet waits for the end of compactions, and returns the usage then.
func (a *agedCluster) quiet() (now testcluster.Usage) {
	a.await("the nodes stop writing", 2*time.Second, func(context.Context) bool {
		before := now
		now = a.usage()
		return now.WrittenBytes-before.WrittenBytes < 1e6
	})
	return now
}

func (a *agedCluster) await(what string, every time.Duration, done func(context.Context) bool) {
	ctx, cancel := context.WithTimeout(a.Context(), agedPatience)
	defer cancel()
	for !done(ctx) {
		a.must(a.cluster.Died())
		if err := wait(ctx, every); err != nil {
			a.Fatalf("wait until %s: %v", what, err)
		}
	}
}

func (a *agedCluster) eachNode(sum int64) float64 {
	return float64(sum) / float64(len(a.cluster.Nodes))
}

// report also prints the figure at once, because a later phase may fail.
func (a *agedCluster) report(figure float64, unit string) {
	a.ReportMetric(figure, unit)
	a.Logf("%.4g %s", figure, unit)
}

func (a *agedCluster) say(format string, args ...any) {
	state, log := disk(a.B, a.cluster, "state"), disk(a.B, a.cluster, "log")
	a.Logf("%s; a node has %.0f MB of state and %.0f MB of logs", fmt.Sprintf(format, args...), a.eachNode(state)/1e6, a.eachNode(log)/1e6)
}

func (a *agedCluster) must(err error) {
	a.Helper()
	if err != nil {
		a.Fatal(err)
	}
}
