package bench

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var streamsFlag = flag.Int("streams", 300, "streams of W15")

const (
	// tokenPause is the time between two items of a stream.
	tokenPause = time.Second / 40
	// streamsSettle is how long streams run before and after the measurement.
	streamsSettle = 2 * time.Second
)

// spokenToken is an item of about 50 bytes.
type spokenToken struct {
	Text    string
	Written int64 // nanoseconds since 1970; all processes have one clock
}

var (
	spoken = reprise.NewStream[spokenToken]("tokens")
	speak  = reprise.NewActivity[int, reprise.None]("bench.speak")
	speech = reprise.NewOrchestrator[int, reprise.None]("bench.speech")
)

func bindSpeech(r *reprise.Registry) {
	reprise.Bind(r, speech, func(o *reprise.Orchestration, items int) (reprise.None, error) { return speak.Call(o, items) })
	reprise.Bind(r, speak, func(ctx context.Context, items int) (none reprise.None, err error) {
		next := time.Now().Add(rand.N(tokenPause)) // the streams are not in step
		for i := 0; i < items && err == nil; i, next = i+1, next.Add(tokenPause) {
			time.Sleep(time.Until(next)) // the pace of a model
			err = spoken.Write(ctx, spokenToken{" token", time.Now().UnixNano()})
		}
		return none, err
	})
}

// BenchmarkW15 measures streams of 40 items a second, each with a reader.
func BenchmarkW15(b *testing.B) {
	c, api := startCluster(b)
	warm(b, api)
	items := int((length() + 2*streamsSettle) / tokenPause)
	from := time.Now().Add(streamsSettle)
	delays := make([]latencies, *streamsFlag)
	var readers sync.WaitGroup
	defer readers.Wait()
	for i := range delays {
		readers.Go(func() {
			var err error
			if delays[i], err = hearSpeech(b.Context(), api, items, from, from.Add(length())); err != nil {
				b.Error(err)
			}
		})
	}
	before := spentAt(b, c, from)
	profiled := profileNodes(b, c, "W15")
	after := spentAt(b, c, from.Add(length()))
	profiled()
	readers.Wait()

	all, seconds := slices.Concat(delays...), after.at.Sub(before.at).Seconds()
	rate, cores := float64(len(all))/length().Seconds(), (after.nodes-before.nodes).Seconds()/seconds
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(rate, "items/s")
	b.ReportMetric(milliseconds(all.percentile(0.5)), "p50-ms")
	b.ReportMetric(milliseconds(all.percentile(0.99)), "p99-ms")
	b.ReportMetric(cores, "cores-of-nodes")
	b.ReportMetric((after.readers-before.readers).Seconds()/seconds, "cores-of-readers")
	b.ReportMetric(1e6*cores/rate, "node-µs/item")
	b.ReportMetric(float64(after.rss)/1e6, "rss-MB")
}

// spent is the processor time that was used until a moment.
type spent struct {
	at             time.Time
	nodes, readers time.Duration
	rss            int64 // peak of the largest node
}

// spentAt waits until a time.
func spentAt(b *testing.B, c *testcluster.Cluster, t time.Time) spent {
	if err := wait(b.Context(), time.Until(t)); err != nil {
		b.Fatal(err)
	}
	sum, nodes := usage(b, c)
	own, err := testcluster.OwnUsage()
	if err != nil {
		b.Fatal(err)
	}
	return spent{time.Now(), nodes, own.CPU, sum.rss}
}

// hearSpeech starts a speech and reads it to its end. It returns how long the items took that were written between
// two times.
func hearSpeech(ctx context.Context, api *client.Client, items int, from, to time.Time) (delays latencies, err error) {
	h, err := client.Run(ctx, api, speech, items)
	if err != nil {
		return nil, err
	}
	heard := 0
	for it, err := range client.Read(ctx, api, h.ID(), spoken) {
		if err != nil {
			return nil, err
		}
		if it.Retract || it.Index != int64(heard) {
			return nil, fmt.Errorf("item %d of %s is %+v", heard, h.ID(), it)
		}
		heard++
		if written := time.Unix(0, it.Value.Written); written.After(from) && written.Before(to) {
			delays = append(delays, time.Since(written))
		}
	}
	if heard != items {
		return nil, fmt.Errorf("%s has %d items of %d", h.ID(), heard, items)
	}
	return delays, nil
}
