//go:build long

package costs

import (
	"context"
	"encoding/base64"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
)

// workload is one of package bench.
type workload struct {
	name         string
	steps        int
	padBytes     int
	onlyOnWorker bool
	// countsDisk is set if a run writes so much that the chores of the nodes do not matter.
	countsDisk bool
	// workerLag is added to the time of each write of the worker.
	workerLag time.Duration
}

var workloads = []workload{
	{name: "W3", steps: 0, padBytes: 80},
	{name: "W1", steps: 5, padBytes: 80},
	{name: "W6", steps: 50, padBytes: 80, onlyOnWorker: true},
	{name: "W11P", steps: 5, padBytes: 100_000, countsDisk: true},
	// The episodes of a busy worker take so long that the leader does not keep their messages only in memory.
	{name: "W11P-busy", steps: 5, padBytes: 100_000, countsDisk: true, onlyOnWorker: true, workerLag: 100 * time.Millisecond},
}

type value struct {
	N   int    `json:"n"`
	Pad string `json:"pad"`
}

var (
	// sequence runs N steps, and passes each result on unchanged.
	sequence = reprise.NewOrchestrator[value, value]("bench.sequence")
	// step returns new text that is as long as that of its input.
	step = reprise.NewActivity[value, value]("bench.step")
)

func newRegistry() *reprise.Registry {
	r := reprise.NewRegistry(reprise.WithLogger(quiet))
	reprise.Bind(r, sequence, func(o *reprise.Orchestration, in value) (value, error) {
		at := value{Pad: in.Pad}
		for range in.N {
			var err error
			if at, err = step.Call(o, at); err != nil {
				return at, err
			}
		}
		return at, nil
	})
	reprise.Bind(r, step, func(_ context.Context, in value) (value, error) {
		return value{N: in.N + 1, Pad: noise(in.Pad, len(in.Pad))}, nil
	})
	return r
}

// noise returns random characters that depend only on the first 32 bytes of seed.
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
