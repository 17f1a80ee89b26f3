package bench

import (
	"cmp"
	"context"
	"flag"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/releases"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var guestFlag = flag.String("guest", "", "run the code of W1, W6 and W16 in one worker in typescript or python, and none in the nodes")

// guest is the program of the current benchmark, whose child is its host; nil without -guest.
var guest *os.Process

var guestBenchmarks = regexp.MustCompile(`^BenchmarkW(1|6|16)(/|$)`)

// guestCommand returns the worker for -guest, or skips the benchmark.
func guestCommand(b *testing.B) *exec.Cmd {
	if *goWorkersFlag > 0 {
		b.Fatal("choose -guest or -goworkers")
	}
	if !guestBenchmarks.MatchString(b.Name()) {
		b.Skip("-guest has only the code of W1, W6 and W16")
	}
	var cmd *exec.Cmd
	switch *guestFlag {
	case "typescript":
		if _, err := os.Stat("../typescript/dist"); err != nil {
			b.Skipf("needs a run of scripts/javascript.sh: %v", err)
		}
		cmd = exec.CommandContext(b.Context(), "node", "../typescript/test/bench.ts")
	case "python":
		cmd = exec.CommandContext(b.Context(), "python3", "../python/tests/bench.py")
	default:
		b.Fatalf("-guest is %q; it must be typescript or python", *guestFlag)
	}
	if cmd.Err != nil {
		b.Skip(cmd.Err)
	}
	binary := os.Getenv("REPRISE_BINARY")
	if binary == "" {
		binary = releases.Program(b, "cmd/reprise")
	}
	cmd.Env = append(os.Environ(), "REPRISE_BINARY="+binary, "PYTHONPATH=../python/src", "PYTHONDONTWRITEBYTECODE=1")
	return cmd
}

// startGuest starts the worker, and waits until the cluster knows it.
func startGuest(ctx context.Context, b *testing.B, cmd *exec.Cmd, c *testcluster.Cluster, api *client.Client) {
	var log strings.Builder
	cmd.Env, cmd.Stderr = append(cmd.Env, "REPRISE_ADDRESS="+c.APIAddrs()[0]), &log
	// After a planned stop, the program can write a profile.
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, 10*time.Second
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	alive, ended := context.WithCancelCause(context.Background())
	go func() { ended(cmd.Wait()) }()
	guest = cmd.Process
	b.Cleanup(func() { // the end of the benchmark has stopped it
		<-alive.Done()
		if guest = nil; b.Failed() {
			b.Log(log.String())
		}
	})
	for ; ; time.Sleep(50 * time.Millisecond) { // polls, because nothing announces a worker
		known, err := api.Workers(ctx)
		if err = cmp.Or(context.Cause(alive), err); err != nil {
			b.Fatalf("wait for the worker in %s: %v", *guestFlag, err)
		}
		if len(known) > 0 {
			return
		}
	}
}

// workersCPU returns the processor time of the Go workers, or of the guest and its host.
func workersCPU() (time.Duration, error) {
	switch {
	case goWorkers != nil:
		u, err := goWorkers.Usage()
		return u.CPU, err
	case guest != nil:
		return testcluster.FamilyCPU(guest.Pid)
	}
	return 0, nil
}
