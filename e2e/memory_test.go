//go:build long

package e2e

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// In these tests, three processes get GOMEMLIMIT and no other setting. A watchdog reads their resident memory.

const mib = 1 << 20

// forMegabytes is the budget in MiB that docs/deploy/memory.md demands for bursts of steps with several megabytes.
const forMegabytes = 512

var (
	memoryScaleFlag    = flag.Int("memory.scale", 1, "multiplies the work of the tests of memory")
	memoryTimeoutFlag  = flag.Duration("memory.timeout", 5*time.Minute, "how long each test of memory may take")
	memoryProfilesFlag = flag.String("memory.profiles", "", "directory for a heap profile of each node near its limit")
)

var (
	// keeper waits for an event, and returns the length of its input.
	keeper = reprise.NewOrchestrator[string, int]("memory.keeper")
	goOn   = reprise.NewEvent[reprise.None]("memory.go-on")
	// collector fetches so many MiB, waits for an event, and returns their length.
	collector = reprise.NewOrchestrator[int, int]("memory.collector")
	fetch     = reprise.NewActivity[int, reprise.Raw]("memory.fetch")
	// spreader gives a MiB each to so many activities at once, and returns the sum of their lengths.
	spreader = reprise.NewOrchestrator[int, int]("memory.spreader")
	weigh    = reprise.NewActivity[reprise.Raw, int]("memory.weigh")
	// forwarder passes the largest result on to weigh.
	forwarder = reprise.NewOrchestrator[int, int]("memory.forwarder")
	download  = reprise.NewActivity[int, reprise.Raw]("memory.download")
)

// noise returns data that cannot be compressed.
func noise(seed, sizeBytes int) reprise.Raw {
	data := make(reprise.Raw, sizeBytes)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(data) // never fails
	return data
}

// bindMemory binds the code of these tests. The activity weigh hangs until the file gate exists.
func bindMemory(r *reprise.Registry, gate string) {
	reprise.Bind(r, keeper, func(o *reprise.Orchestration, in string) (int, error) {
		size := len(in)
		_, err := goOn.Await(o)
		return size, err
	})
	reprise.Bind(r, collector, func(o *reprise.Orchestration, count int) (sum int, _ error) {
		for i := range count {
			data, err := fetch.Call(o, i)
			if err != nil {
				return 0, err
			}
			sum += len(data)
		}
		_, err := goOn.Await(o)
		return sum, err
	})
	reprise.Bind(r, fetch, func(_ context.Context, seed int) (reprise.Raw, error) { return noise(seed, mib), nil })
	reprise.Bind(r, forwarder, func(o *reprise.Orchestration, seed int) (int, error) {
		document, err := download.Call(o, seed)
		if err != nil {
			return 0, err
		}
		return weigh.Call(o, document)
	})
	reprise.Bind(r, download, func(_ context.Context, seed int) (reprise.Raw, error) {
		return noise(seed, history.MaxPayloadBytes), nil
	})
	reprise.Bind(r, spreader, func(o *reprise.Orchestration, count int) (sum int, _ error) {
		var calls []reprise.Future[int]
		for range count {
			calls = append(calls, weigh.Start(o, make(reprise.Raw, mib)))
		}
		for _, call := range calls {
			n, err := call.Await(o)
			if err != nil {
				return 0, err
			}
			sum += n
		}
		return sum, nil
	})
	reprise.Bind(r, weigh, func(ctx context.Context, in reprise.Raw) (int, error) {
		for _, err := os.Stat(gate); err != nil && ctx.Err() == nil; _, err = os.Stat(gate) {
			time.Sleep(50 * time.Millisecond) // another process makes the file
		}
		return len(in), ctx.Err()
	})
}

// TestMemoryWithLargestRequests: many clients send and read the largest payloads at once, over gRPC and HTTP.
func TestMemoryWithLargestRequests(t *testing.T) {
	dose.ProofOnly(t, "starts processes")
	c := startLimited(t, forMegabytes, 0)
	input := strings.Repeat("x", history.MaxPayloadBytes-2) // JSON adds quotes
	count := 6 * *memoryScaleFlag
	c.each(count, count, func(i int) error {
		if i%3 == 0 {
			return c.post(c.Nodes[i/3%3], fmt.Sprintf("/orchestrators/%s/%s", keeper.Name(), numbered(i)), `"`+input+`"`)
		}
		_, err := client.Run(c.ctx, c.api, keeper, input, client.WithID(numbered(i)))
		return err
	})
	c.note("started")
	c.each(2*count, 2*count, func(i int) error {
		in, err := c.api.Status(c.ctx, numbered(i/2))
		if err == nil && len(in.Input) != history.MaxPayloadBytes {
			return fmt.Errorf("%s has an input of %d bytes", numbered(i/2), len(in.Input))
		}
		return err
	})
	c.note("read")
	c.finish(count, len(input))
}

// TestMemoryWithLargestResults: activities return the largest payload, two at a time, and others get it.
func TestMemoryWithLargestResults(t *testing.T) {
	dose.ProofOnly(t, "starts processes")
	c := startLimited(t, forMegabytes, 0)
	c.check(os.WriteFile(c.gate, nil, 0o600))
	c.each(6**memoryScaleFlag, 2, func(i int) error {
		if _, err := client.Run(c.ctx, c.api, forwarder, i, client.WithID(numbered(i))); err != nil {
			return err
		}
		return c.expect(i, history.MaxPayloadBytes)
	})
}

// TestMemoryWithLargestBlob: a client uploads twice a node's memory as a stream, and downloads it through gRPC and HTTP.
func TestMemoryWithLargestBlob(t *testing.T) {
	dose.ProofOnly(t, "starts processes")
	c := startLimited(t, forMegabytes, 0)
	sent := sha256.New()
	blob, err := c.api.WriteBlob(c.ctx, io.TeeReader(io.LimitReader(rand.NewChaCha8([32]byte{}), history.MaxBlobBytes), sent))
	if err != nil {
		t.Fatal(err)
	}
	c.note("uploaded")
	compare := func(way string, content io.ReadCloser) {
		defer content.Close()
		got := sha256.New()
		if n, err := io.Copy(got, content); err != nil || !slices.Equal(got.Sum(nil), sent.Sum(nil)) {
			t.Errorf("%s has given another content, of %d bytes: %v", way, n, err)
		}
		c.note("downloaded through " + way)
	}
	content, err := c.api.OpenBlob(c.ctx, blob)
	if err != nil {
		t.Fatal(err)
	}
	compare("gRPC", content)
	answer, err := c.open(c.Nodes[0], http.MethodGet, httpapi.OperationsPath+"/blobs/"+string(blob), "")
	if err != nil {
		t.Fatal(err)
	}
	compare("HTTP", answer.Body)
}

// TestMemoryWithLargeHistories: after a restart, histories that have about a node's memory together get an event each.
func TestMemoryWithLargeHistories(t *testing.T) {
	dose.ProofOnly(t, "starts processes")
	const historyMiB, partitions = 24, 6
	c := startLimited(t, forMegabytes, partitions)
	count := 20 * *memoryScaleFlag
	c.each(count, count, func(i int) error {
		h, err := client.Run(c.ctx, c.api, collector, historyMiB, client.WithID(numbered(i)))
		if err != nil {
			return err
		}
		return c.until(h.ID(), func(waiting string) bool { return strings.Contains(waiting, goOn.Name()) })
	})
	c.note("collected")
	// An execution that holds little stays in memory, however long its history is. But each new leader replays the
	// histories of its partition, and leaders change often on a busy machine.
	replays := c.sum("reprise_executions_kept_misses_total")
	changes := c.sum("reprise_raft_reigns_total") - (partitions + 1) // one more group has the layout
	if replays > 3*count+changes*count/partitions {
		t.Errorf("%d histories were replayed %d times, and leaders changed %d times", count, replays, changes)
	}
	for _, n := range c.Nodes {
		c.check(n.Kill())
	}
	for _, n := range c.Nodes {
		c.check(n.Start(c.ctx))
	}
	c.finish(count, historyMiB*mib)
}

// TestMemoryWithWaitingInputs: orchestrations schedule more input at once than a node has memory, and it waits.
func TestMemoryWithWaitingInputs(t *testing.T) {
	dose.ProofOnly(t, "starts processes")
	const inputs = 5
	c := startLimited(t, forMegabytes, 0)
	count := 120 * *memoryScaleFlag
	c.each(count, count, func(i int) error {
		h, err := client.Run(c.ctx, c.api, spreader, inputs, client.WithID(numbered(i)))
		if err != nil {
			return err
		}
		return c.until(h.ID(), func(waiting string) bool { return strings.Contains(waiting, weigh.Name()) })
	})
	c.note("scheduled")
	c.check(os.WriteFile(c.gate, nil, 0o600))
	c.each(count, count, func(i int) error { return c.expect(i, inputs*mib) })
}

// TestMemoryWithFullCaches: the most partitions get more ordinary work than the caches of the stores and logs hold.
func TestMemoryWithFullCaches(t *testing.T) {
	dose.ProofOnly(t, "starts processes")
	c := startLimited(t, 256, 64)
	input, count := strings.Repeat("x", 50<<10), 1000**memoryScaleFlag
	c.each(count, 200, func(i int) error {
		_, err := client.Run(c.ctx, c.api, keeper, input, client.WithID(numbered(i)))
		return err
	})
	c.note("started")
	c.finish(count, len(input))
}

func numbered(i int) history.InstanceID { return history.InstanceID(fmt.Sprint("instance-", i)) }

// limited is a cluster with a memory limit and a watchdog.
type limited struct {
	*testcluster.Cluster
	t     *testing.T
	ctx   context.Context // ends when a node has exceeded the limit
	api   *client.Client
	gate  string
	began time.Time
}

func startLimited(t *testing.T, limitMiB int64, partitions int) *limited {
	t.Setenv("GOGC", "") // CI sets it, and the nodes would not pace their collector
	if _, err := testcluster.OwnUsage(); err != nil {
		t.Skipf("the watchdog needs the resident memory: %v", err)
	}
	if raceDetector() {
		t.Skip("the race detector multiplies the memory")
	}
	ctx, cancel := context.WithCancel(t.Context())
	c := &limited{t: t, ctx: ctx, gate: filepath.Join(t.TempDir(), "gate"), began: time.Now()}
	var err error
	c.Cluster, err = testcluster.Start(ctx, testcluster.Config{
		Dir: t.ArtifactDir(), Nodes: 3, Partitions: partitions, Role: "memory", Extra: c.gate, Console: true,
		Env: []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", limitMiB)},
	})
	if err != nil {
		cancel()
		t.Fatal(err)
	}
	var watchdogs sync.WaitGroup
	for _, n := range c.Nodes {
		watchdogs.Go(func() {
			c.watch(n, limitMiB*mib)
			cancel()
		})
	}
	deadline := time.AfterFunc(*memoryTimeoutFlag, cancel)
	t.Cleanup(func() {
		deadline.Stop()
		c.note("ended")
		cancel()
		watchdogs.Wait()
		c.check(c.Died())
		c.Close()
	})
	if err := c.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	if c.api, err = client.Dial(c.APIAddrs(), client.WithOverloadWait(time.Hour), client.WithPatience(time.Hour)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.check(c.api.Close()) })
	c.note("ready")
	return c
}

// watch returns when the test ends, or the node has exceeded the limit.
func (c *limited) watch(n *testcluster.Node, limit int64) {
	var peak, profiled int64
	for last := false; !last && (peak <= limit || *memoryProfilesFlag != ""); {
		last = c.ctx.Err() != nil
		u, err := n.Usage() // fails while the process starts or ends
		if err == nil && u.PeakRSSBytes > peak {
			if dir := *memoryProfilesFlag; dir != "" && u.PeakRSSBytes > max(profiled+8*mib, limit*7/8) && !last {
				profiled = u.PeakRSSBytes
				c.check(n.HeapProfile(c.ctx, filepath.Join(dir, c.t.Name()+"-"+n.Name()+".pprof")))
			}
			peak = u.PeakRSSBytes
		}
		time.Sleep(20 * time.Millisecond) // the kernel keeps the peak in between
	}
	report := c.t.Logf
	if peak > limit {
		report = c.t.Errorf
	}
	report("node %s had %d of %d MiB", n.Name(), peak/mib, limit/mib)
}

// note logs the peaks so far.
func (c *limited) note(phase string) {
	var peaks []int64
	var cpu time.Duration
	for _, n := range c.Nodes {
		u, err := n.Usage()
		c.check(err)
		peaks, cpu = append(peaks, u.PeakRSSBytes/mib), cpu+u.CPU
	}
	c.t.Logf("%s after %.1f s and %.1f s of processor time, with %d MiB", phase, time.Since(c.began).Seconds(), cpu.Seconds(), peaks)
}

func (c *limited) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Error(err)
	}
}

// each calls do for all numbers below count, so many at a time.
func (c *limited) each(count, concurrency int, do func(i int) error) {
	c.t.Helper()
	var group errgroup.Group
	group.SetLimit(concurrency)
	for i := range count {
		group.Go(func() error { return do(i) })
	}
	if err := group.Wait(); err != nil {
		c.t.Fatal(err)
	}
}

// until returns when an instance waits for what is wanted.
func (c *limited) until(id history.InstanceID, wanted func(waiting string) bool) error {
	for in, err := range c.api.Watch(c.ctx, id) {
		if err != nil || wanted(strings.Join(in.Waiting, "\n")) {
			return err
		}
	}
	return fmt.Errorf("%s has ended too early", id)
}

// finish sends the event to so many instances at once, and checks their results.
func (c *limited) finish(count int, want int) {
	c.t.Helper()
	c.each(count, 200, func(i int) error {
		return errors.Join(client.Raise(c.ctx, c.api, numbered(i), goOn, reprise.None{}), c.expect(i, want))
	})
}

func (c *limited) expect(i int, want int) error {
	in, err := c.api.Wait(c.ctx, numbered(i))
	if err == nil && string(in.Output) != fmt.Sprint(want) {
		return fmt.Errorf("%s is %s with the output %q, want %d", numbered(i), in.Status, in.Output, want)
	}
	return err
}

// post starts an instance through the HTTP API. It tries again after a refusal, and after a change of the leader.
func (c *limited) post(n *testcluster.Node, path, body string) error {
	for unsure := false; ; {
		status, answer, err := c.http(n, http.MethodPost, httpapi.Path+path, body)
		if err != nil || status == http.StatusAccepted || status == http.StatusConflict && unsure {
			return err
		}
		if unsure = unsure || status == http.StatusServiceUnavailable; status != http.StatusTooManyRequests && status != http.StatusServiceUnavailable {
			return fmt.Errorf("POST %s: %d %s", path, status, answer)
		}
	}
}

// sum adds all series of a metric over all nodes.
func (c *limited) sum(metric string) (sum int) {
	for _, n := range c.Nodes {
		_, text, err := c.http(n, http.MethodGet, "/metrics", "")
		c.check(err)
		series := regexp.MustCompile(`(?m)^`+metric+`(?:\{.*\})? (\d+)$`).FindAllStringSubmatch(text, -1)
		if len(series) == 0 {
			c.t.Errorf("node %s has no metric %s", n.Name(), metric)
		}
		for _, s := range series {
			value, err := strconv.Atoi(s[1])
			c.check(err)
			sum += value
		}
	}
	c.t.Logf("%s is %d", metric, sum)
	return sum
}

func (c *limited) open(n *testcluster.Node, method, path, body string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(c.ctx, method, strings.TrimSuffix(n.ConsoleURL(), "/console/")+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	return http.DefaultClient.Do(req)
}

func (c *limited) http(n *testcluster.Node, method, path, body string) (status int, answer string, err error) {
	resp, err := c.open(n, method, path, body)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text), err
}

func raceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
