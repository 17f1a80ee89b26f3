package bench

import (
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// This file uses only what release 0.4 has too, so that bench/compare can add it to that build with -add.

var (
	// freshSequence is like heavySequence, but no payload repeats a part of another one (W11R).
	freshSequence = reprise.NewOrchestrator[value, value]("bench.fresh-sequence")
	freshStep     = reprise.NewActivity[value, value]("bench.fresh-step")
	// passingSequence is like freshSequence, but passes each result on unchanged (W11P).
	passingSequence = reprise.NewOrchestrator[value, value]("bench.passing-sequence")
	// download runs an activity whose result has N bytes (W14).
	download     = reprise.NewOrchestrator[value, value]("bench.download")
	downloadStep = reprise.NewActivity[int, value]("bench.download-step")
)

func init() { badDayCode = append(badDayCode, bindPayloads) }

func bindPayloads(r *reprise.Registry) {
	reprise.Bind(r, passingSequence, func(o *reprise.Orchestration, in value) (value, error) {
		at := value{Pad: in.Pad}
		for range in.N {
			var err error
			if at, err = freshStep.Call(o, at); err != nil {
				return at, err
			}
		}
		return at, nil
	})
	reprise.Bind(r, freshSequence, func(o *reprise.Orchestration, in value) (value, error) {
		at := value{Pad: in.Pad}
		for range in.N {
			var err error
			if at, err = freshStep.Call(o, value{N: at.N, Pad: noise(at.Pad, len(at.Pad))}); err != nil {
				return at, err
			}
		}
		return value{N: at.N, Pad: noise(at.Pad, len(at.Pad))}, nil
	})
	reprise.Bind(r, freshStep, func(_ context.Context, in value) (value, error) {
		return value{N: in.N + 1, Pad: noise(in.Pad, len(in.Pad))}, nil
	})
	reprise.Bind(r, download, func(o *reprise.Orchestration, in value) (value, error) {
		out, err := downloadStep.Call(o, in.N)
		return newValue(len(out.Pad)), err
	})
	reprise.Bind(r, downloadStep, func(_ context.Context, size int) (value, error) {
		return value{Pad: newNoise(size)}, nil
	})
}

// noise returns random characters that depend only on the first 32 bytes of seed. Snappy cannot compress them.
func noise(seed string, size int) string {
	var key [32]byte
	copy(key[:], seed)
	random := rand.NewChaCha8(key)
	var text strings.Builder
	var raw [768]byte
	var encoded [1024]byte
	text.Grow(size)
	for text.Len() < size {
		_, _ = random.Read(raw[:]) // never fails
		base64.StdEncoding.Encode(encoded[:], raw[:])
		text.Write(encoded[:min(len(encoded), size-text.Len())])
	}
	return text.String()
}

func newNoise(size int) string { return noise(fmt.Sprint(rand.Uint64()), size) }

func startForPayloads(b *testing.B) (*testcluster.Cluster, *client.Client) {
	limit(b)
	c, api := startCluster(b)
	warm(b, api)
	return c, api
}

func BenchmarkW11R(b *testing.B) { measureNoise(b, "W11R", freshSequence) }
func BenchmarkW11P(b *testing.B) { measureNoise(b, "W11P", passingSequence) }

// measureNoise measures a sequence of five steps whose input is new random text.
func measureNoise(b *testing.B, name string, sequence reprise.Orchestrator[value, value]) {
	c, api := startForPayloads(b)
	w := workload{name: name, steps: 5, once: func(ctx context.Context, api *client.Client) error {
		in := value{N: 5, Pad: newNoise(*payloadFlag)}
		return workload{name: name, orchestration: sequence, input: in}.run(ctx, api)
	}}
	for _, n := range concurrencies(b, 64) {
		b.Run(fmt.Sprintf("at=%d", n), func(b *testing.B) { keep(b, measure(b, c, api, w, n)) })
	}
}

// BenchmarkW14 measures how long a small orchestration takes while activities return 8 MiB each.
func BenchmarkW14(b *testing.B) {
	c, api := startForPayloads(b)
	const patience = time.Minute
	const envelope = len(`{"n":0,"pad":""}`)
	w := workload{name: "W14", orchestration: download, input: newValue(8<<20 - envelope), steps: 1}
	small := workload{name: "neighbour", orchestration: sequence, input: newValue(1), steps: 1}
	for _, n := range concurrencies(b, 1, 4) {
		b.Run(fmt.Sprintf("at=%d", n), func(b *testing.B) {
			ctx, cancel := context.WithCancel(b.Context())
			var runs []done
			var wg sync.WaitGroup
			defer wg.Wait()
			defer cancel()
			wg.Go(func() { // 50 a second, so that a run of a few seconds has a p99
				runs, _ = small.openLoop(ctx, api, 50, 10_000, patience, fmt.Sprint("neighbour-", rand.Uint64()))
			})
			r := measure(b, c, api, w, n)
			cancel()
			wg.Wait()
			var took latencies
			failed := 0
			for _, run := range runs {
				if run.err != nil { // that is a result, too
					if failed++; failed == 1 {
						b.Logf("neighbour %s: %v", run.id, run.err)
					}
					run.ended = run.began.Add(patience)
				}
				took = append(took, run.ended.Sub(run.began))
			}
			p50, p99 := milliseconds(took.percentile(0.5)), milliseconds(took.percentile(0.99))
			r.note = fmt.Sprintf("%d neighbours: p50 %.0f ms, p99 %.0f ms, %d failed", len(took), p50, p99, failed)
			keep(b, r)
			b.ReportMetric(p50, "neighbour-p50-ms")
			b.ReportMetric(p99, "neighbour-p99-ms")
		})
	}
}
