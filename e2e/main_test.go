//go:build long

package e2e

import (
	"flag"
	"os"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/heavy"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var (
	stormFlag  = flag.Duration("storm", 50*time.Second, "how long TestStorm goes on at least")
	killsFlag  = flag.Int("kills", 15, "how many nodes TestStorm kills at least")
	busyFlag   = flag.Int("busy", 0, "how many processes keep a core busy beside TestStorm")
	rateFlag   = flag.Float64("rate", 100, "starts a second")
	roundsFlag = flag.Int("rounds", 1, "how often TestStormOfGoWorkers scales from 20 workers to none")
	seedFlag   = flag.Uint64("seed", 0, "seed of the storm; 0: a new one")
)

func TestMain(m *testing.M) {
	binding := func(r *reprise.Registry) {
		spec := testcluster.Self()
		bind(r, newLedgerClient(spec.Extra, spec.Name))
		bindLimited(r)
	}
	testcluster.Main(map[string]func(){
		"node":           func() { testcluster.RunNode(binding) },
		"slow disk":      func() { testcluster.RunNode(binding, slowDisk) },
		"plain node":     func() { testcluster.RunNode(func(*reprise.Registry) {}) },
		"busy":           keepCoreBusy,
		"go worker":      runGoWorker,
		lifeRole:         runLifeNode,
		openRunsRole:     func() { testcluster.RunNode(bindOpenRuns, allowSlowLocals) },
		openWorkerRole:   func() { runOpenWorker() },
		claimsWorkerRole: runClaimsWorker,
		"memory":         func() { testcluster.RunNode(func(r *reprise.Registry) { bindMemory(r, testcluster.Self().Extra) }) },
	})
	os.Exit(heavy.Run(m))
}
