//go:build long

package costs

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var rewrite = flag.Bool("rewrite", false, "record the counts in "+recordFile)

const (
	recordFile = "testdata/costs.txt"
	recordHead = "# What one run costs, on all nodes, the worker and the client together. To record new values:\n" +
		"#   go test -tags=long ./internal/testing/costs -rewrite\n"

	// A round has a run in each partition. The first rounds fill pools and caches. Of the others, the second
	// lowest counts, because some have heartbeats, a flush of a store or another chore.
	firstRounds, countedRounds = 2, 6
	// rest follows each run. It is long enough for what the run leaves to do.
	rest = time.Millisecond
	// margin is the share of its recorded value by which a count may rise.
	margin = 0.06
)

// limits are what a count must never exceed, whatever is recorded.
var limits = record{
	{"embedded/W1", "log-bytes-a-turn"}: 550,
	{"worker/W1", "log-bytes-a-turn"}:   550,

	{"embedded/W11P", "log-bytes-a-turn"}:    2000,
	{"worker/W11P", "log-bytes-a-turn"}:      2000,
	{"worker/W11P-busy", "log-bytes-a-turn"}: 2000,

	{"embedded/W11P", "disk-KB"}:    2300,
	{"worker/W11P", "disk-KB"}:      2300,
	{"worker/W11P-busy", "disk-KB"}: 2300,
}

// count is a figure of a workload.
type count struct {
	name  string
	value float64
}

func TestCosts(t *testing.T) {
	// Pools keep their buffers for each processor, and lose them in the second garbage collection.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	record := readRecord(t)
	for _, where := range []string{"embedded", "worker"} {
		for _, w := range workloads {
			if w.onlyOnWorker && where != "worker" {
				continue
			}
			t.Run(where+"/"+w.name, func(t *testing.T) {
				var counts []count
				synctest.Test(t, func(t *testing.T) { counts = w.measure(startCluster(t, where == "worker", w.workerLag)) })
				record.compare(t, where+"/"+w.name, counts)
			})
		}
	}
	if *rewrite && !t.Failed() {
		record.write(t)
	}
}

// measure returns the counts of a workload.
func (w workload) measure(c *testCluster) []count {
	var rounds [][]count
	var last sums
	written := c.written.Load()
	for range firstRounds + countedRounds {
		var counts []count
		counts, last = w.round(c)
		rounds = append(rounds, counts)
	}
	var methods []string
	for r, n := range last.methods {
		methods = append(methods, fmt.Sprintf("%-13s %-20s %6.1f", r.way, r.method, float64(n)/float64(len(c.partitions))))
	}
	slices.Sort(methods)
	c.t.Logf("messages for a run, in the last round:\n%s", strings.Join(methods, "\n"))

	usual := slices.Clone(rounds[0])
	for i := range usual {
		var values []float64
		for _, counts := range rounds[firstRounds:] {
			values = append(values, counts[i].value)
		}
		slices.Sort(values)
		usual[i].value = values[1]
	}
	if w.countsDisk {
		c.stopNodes() // which flushes the state
		runs := float64(len(rounds) * len(c.partitions))
		usual = append(usual, count{"disk-KB", float64(c.written.Load()-written) / 1000 / runs})
	}
	return usual
}

// round does one run in each partition, and returns what one of them costs on average.
func (w workload) round(c *testCluster) ([]count, sums) {
	var ids []history.InstanceID
	var inputs []value
	for _, p := range c.partitions {
		id := c.newID(p)
		ids, inputs = append(ids, id), append(inputs, value{N: w.steps, Pad: noise(string(id), w.padBytes)})
	}
	runtime.GC() // pools survive one
	var before, after runtime.MemStats
	c.tally.take()
	runtime.ReadMemStats(&before)
	for i, p := range c.partitions {
		c.tally.setLeader(apiAddr(p.Leader))
		out, err := client.Execute(c.t.Context(), c.client, sequence, inputs[i], client.WithID(ids[i]))
		if err != nil || out.N != w.steps {
			c.t.Fatalf("%s has done %d of %d steps: %v", ids[i], out.N, w.steps, err)
		}
		time.Sleep(rest + w.workerLag)
	}
	runtime.ReadMemStats(&after)
	s := c.tally.take()

	runs := float64(len(inputs))
	counts := []count{
		{"log-entries", float64(s.entries) / runs},
		{"log-bytes-a-turn", float64(s.logBytes) / runs / float64(w.steps+1)},
		{"rows", float64(s.rows) / runs},
	}
	if w.workerLag == 0 { // otherwise these are mostly what an idle cluster does meanwhile
		counts = append(counts,
			count{"allocations", float64(after.Mallocs-before.Mallocs) / runs},
			count{"allocated-KB", float64(after.TotalAlloc-before.TotalAlloc) / 1000 / runs},
			count{"node-messages", float64(s.nodeMessages) / runs})
	}
	if s.workerMessages > 0 {
		steps := runs * float64(max(w.steps, 1))
		counts = append(counts,
			count{"worker-messages", float64(s.workerMessages) / runs},
			count{"worker-KB", float64(s.workerBytes) / 1000 / runs},
			count{"trips-a-step", float64(s.trips) / steps},
			count{"trips-a-step-by-second-node", float64(s.detours) / steps})
	}
	return counts, s
}

// record has the recorded counts, by the name of the test and that of the count.
type record map[[2]string]float64

func readRecord(t *testing.T) record {
	text, err := os.ReadFile(recordFile)
	if err != nil {
		t.Fatal(err)
	}
	r := record{}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0] == "#" {
			continue
		}
		if len(fields) != 3 {
			t.Fatalf("%s: want a test, a count and a value, got %q", recordFile, line)
		}
		if r[[2]string(fields)], err = strconv.ParseFloat(fields[2], 64); err != nil {
			t.Fatalf("%s: %v", recordFile, err)
		}
	}
	return r
}

// compare fails the test for each count that has risen. With -rewrite, it takes the counts instead.
func (r record) compare(t *testing.T, test string, counts []count) {
	const rounding = 0.005
	table := fmt.Sprintf("%-28s %12s %12s", "", "now", "recorded")
	for _, c := range counts {
		key := [2]string{test, c.name}
		recorded, known := r[key]
		table += fmt.Sprintf("\n%-28s %12.2f %12.2f", c.name, c.value, recorded)
		switch limit, limited := limits[key]; {
		case limited && c.value > limit:
			t.Errorf("%s is %.2f; at most %.0f are allowed", c.name, c.value, limit)
		case *rewrite:
			r[key] = c.value
		case !known:
			t.Errorf("%s is not recorded; run the test with -rewrite", c.name)
		case c.value > recorded*(1+margin)+rounding:
			t.Errorf("%s has risen from %.2f to %.2f, by more than %.0f %%; if that is worth it, run the test with -rewrite",
				c.name, recorded, c.value, 100*margin)
		}
	}
	t.Logf("\n%s", table)
}

func (r record) write(t *testing.T) {
	text, last := recordHead, ""
	for _, key := range slices.SortedFunc(maps.Keys(r), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		if key[0] != last {
			text, last = text+"\n", key[0]
		}
		text += fmt.Sprintf("%-18s %-28s %10.2f\n", key[0], key[1], r[key])
	}
	if err := os.WriteFile(recordFile, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
