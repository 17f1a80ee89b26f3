package goworker

import (
	"cmp"
	"context"
	"log/slog"
	"runtime"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/blobs"
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/workerconn"
)

const (
	// defaultStopGrace fits into the 30 seconds that Kubernetes gives a pod, and is that of a node.
	defaultStopGrace = 15 * time.Second
	// defaultSteps is how many episodes, and how many batches of operations, a worker takes at a time.
	defaultSteps = 256
)

// Config configures a [Worker]. Name, Registry and Connect are required; other zero values mean the defaults.
type Config struct {
	Name string
	// Program identifies the user's code. The default is [executor.Program].
	Program  string
	Labels   map[string]string
	Registry *reprise.Registry
	// Limits says how much work of each kind it takes at a time.
	Limits [history.WorkKinds]int
	// StopGrace is how long a stop waits for running activities. With a negative value it does not wait.
	StopGrace time.Duration
	// Memory comes from [Budget]. The zero value has no limits.
	Memory memory.Budget
	// Preflight makes a new program replay open instances before it runs their orchestrators.
	Preflight bool
	// Spans gets the spans of nodes that have no use for them. Nil: it wants none.
	Spans func(history.Span)
	Log   *slog.Logger
	// Blobs is where activities write and read blobs. Nil: they cannot.
	Blobs blobs.Store
	// Connect calls serve with one stream after the other, until ctx is done or there is no hope.
	Connect func(ctx context.Context, serve func(workerconn.Stream) error) error
	// Messages replaces [history.Inputs].Messages, so that a test can run several releases in one process.
	Messages map[string]string
}

func (c *Config) fill() {
	if c.Program = parse.Release(c.Program); c.Program == "" {
		c.Program = executor.Program()
	}
	defaults := [history.WorkKinds]int{
		history.OrchestratorWork: defaultSteps, history.ActivityWork: 64 * runtime.GOMAXPROCS(0), history.EntityWork: defaultSteps,
	}
	for kind, limit := range c.Limits {
		c.Limits[kind] = cmp.Or(limit, defaults[kind])
	}
	c.StopGrace = cmp.Or(c.StopGrace, defaultStopGrace)
	c.Log = cmp.Or(c.Log, slog.Default()).With("worker", c.Name)
}

// Budget returns the budget of a worker within a limit. A worker has no stores and serves no clients, so its
// executions and attempts get more than those of a node.
func Budget(limit memory.Limit) memory.Budget {
	b := limit.Budget()
	b.Executions *= 3
	b.Attempts = memory.NewPool(2 * b.Attempts.Size())
	return b
}
