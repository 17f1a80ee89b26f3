package bench

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// twentySteps is the orchestration of W13.
var twentySteps = workload{name: "W13", orchestration: sequence, input: newValue(20), steps: 20}

const (
	// victims is how many waiting orchestrations a job terminates under load.
	victims = 2000
	// normalLatency is the time of twentySteps below which service counts as normal.
	normalLatency = 250 * time.Millisecond
)

// BenchmarkW13 offers more orchestrations than the cluster can finish. With "go", the callers use Go clients
// and wait for their results. With "grpc", they only start, through any node, and never back off.
func BenchmarkW13(b *testing.B) {
	for _, run := range []struct {
		callers string
		times   float64
	}{{"go", 1}, {"go", 3}, {"go", 10}, {"grpc", 3}, {"grpc", 10}} {
		b.Run(fmt.Sprintf("%s-x%.0f", run.callers, run.times), func(b *testing.B) {
			c, api := startCluster(b)
			warm(b, api)
			o := &overload{b: b, cluster: c, operator: api}
			o.prepare()
			o.measure(run.times, run.callers == "grpc")
		})
	}
}

// overload is one run of W13.
type overload struct {
	b        *testing.B
	cluster  *testcluster.Cluster
	operator *client.Client
	capacity float64 // orchestrations a second
}

// prepare starts the victims and measures the capacity.
func (o *overload) prepare() {
	b := o.b
	var starts sync.WaitGroup
	for range 100 {
		starts.Go(func() {
			for range victims / 100 {
				if _, err := client.Run(b.Context(), o.operator, listener, newValue(1)); err != nil {
					b.Error(err)
				}
			}
		})
	}
	starts.Wait()
	ctx, cancel := context.WithTimeout(b.Context(), min(length(), 4*time.Second))
	defer cancel()
	all, elapsed, err := twentySteps.closedLoop(ctx, o.operator, 512)
	if err != nil {
		b.Fatal(err)
	}
	o.capacity = float64(len(all)) / elapsed.Seconds()
}

// measure offers a multiple of the capacity, and reports the figures.
func (o *overload) measure(times float64, plainGRPC bool) {
	b := o.b
	epochs, parked := o.leaderships()
	var window history.Period
	var flood outcomes
	probes, err := dialCallers(o.cluster.APIAddrs(), "probe")
	if err != nil {
		b.Fatal(err)
	}
	defer probes.close()
	var terminate, read, normal time.Duration
	h := beside(b, o.cluster, func() {
		load, end := context.WithTimeout(b.Context(), length())
		defer end()
		// The queues fill during the first fifth.
		window = history.Period{From: time.Now().Add(length() / 5), To: time.Now().Add(length())}
		var others sync.WaitGroup
		others.Go(profileNodes(b, o.cluster, "W13"))
		others.Go(func() { terminate = o.terminateVictims(window.From) })
		others.Go(func() { read = o.slowestRead(load) })
		others.Go(func() { probes.offer(load, 10, probes.startWithGRPC) })
		flood = floodFromChildren(b, floodPlan{Addresses: o.cluster.APIAddrs(), PerSecond: times * o.capacity, Until: window.To, PlainGRPC: plainGRPC})
		normal = o.untilNormal(window.To)
		others.Wait()
	})
	completed, err := o.operator.Count(b.Context(), client.Filter{Name: sequence.Name(), Completed: window})
	if err != nil {
		b.Fatal(err)
	}
	epochsAfter, parkedAfter := o.leaderships()
	elections := 0
	for partition, epoch := range epochsAfter {
		if epoch != epochs[partition] {
			elections++
		}
	}
	refusals := probes.outcomes().Refusals
	h.report(b)
	for _, m := range []metric{
		{"capacity/s", o.capacity},
		{"offered/s", float64(flood.Offered) / length().Seconds()},
		{"%-of-capacity", 100 * float64(completed) / window.To.Sub(window.From).Seconds() / o.capacity},
		{"admitted-p99-ms", milliseconds(flood.Admitted.percentile(0.99))},
		{"refusal-p50-ms", milliseconds(refusals.percentile(0.5))},
		{"refusal-p99-ms", milliseconds(refusals.percentile(0.99))},
		{"refused", float64(len(flood.Refusals))},
		{"unknown", float64(flood.Unknown)},
		{"elections", float64(elections)},
		{"parked", float64(parkedAfter - parked)},
		{"normal-after-s", normal.Seconds()},
		{"terminate-s", terminate.Seconds()},
		{"slowest-read-ms", milliseconds(read)},
	} {
		b.ReportMetric(m.value, m.unit)
	}
	if flood.Unknown > 0 {
		b.Logf("the first call with an unknown outcome: %v", flood.FirstUnknown)
	}
}

// terminateVictims starts a job at the given time, and returns how long it took; at most the length of a run.
func (o *overload) terminateVictims(at time.Time) time.Duration {
	time.Sleep(time.Until(at)) // until the cluster is overloaded
	ctx, cancel := context.WithTimeout(o.b.Context(), length())
	defer cancel()
	id, _, err := o.operator.StartJob(ctx, client.Filter{Name: listener.Name()}, client.Change{Action: history.Terminate}, client.AnyNumber())
	var job client.Job
	for err == nil && !job.Status.Ended() {
		time.Sleep(100 * time.Millisecond) // a job cannot be awaited
		job, err = o.operator.Job(ctx, id)
	}
	if job.Done != victims {
		o.b.Logf("the job has not terminated all %d: %v", victims, err)
	}
	return time.Since(at)
}

// slowestRead lists instances and reads one of them, twice a second. It returns the longest time of both together.
func (o *overload) slowestRead(load context.Context) (slowest time.Duration) {
	for ; load.Err() == nil; time.Sleep(500 * time.Millisecond) { // like a person at the console
		began := time.Now()
		page, err := o.operator.ListPage(o.b.Context(), client.Filter{}, client.WithPageSize(20))
		if err == nil {
			_, err = o.operator.Status(o.b.Context(), page.Instances[0].ID)
		}
		if err != nil {
			o.b.Logf("a read failed: %v", err)
		}
		slowest = max(slowest, time.Since(began))
	}
	return slowest
}

// untilNormal returns how long after the end of the load the first quick orchestration starts;
// at most 10 s.
func (o *overload) untilNormal(loadEnded time.Time) time.Duration {
	for time.Since(loadEnded) < 10*time.Second {
		ctx, cancel := context.WithTimeout(o.b.Context(), normalLatency)
		began := time.Now()
		err := twentySteps.run(ctx, o.operator)
		cancel()
		if err == nil {
			return began.Sub(loadEnded)
		}
	}
	return time.Since(loadEnded)
}

// leaderships returns the epoch of each group, and how often instances were parked.
func (o *overload) leaderships() (epochs map[uint32]uint64, parked uint64) {
	epochs = map[uint32]uint64{}
	for _, r := range o.cluster.Reports(o.b.Context()) {
		if r == nil {
			o.b.Log("a node did not tell its counters")
			continue
		}
		parked += r.Stats.Work.Parked
		for _, p := range r.Cluster.Partitions {
			epochs[p.ID] = max(epochs[p.ID], p.Epoch)
		}
	}
	return epochs, parked
}
