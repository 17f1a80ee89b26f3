package inspect

import (
	"context"

	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/replay"
)

// Parts are what a test may use of a node, beside its exported methods.
type Parts struct {
	Data     *local.DataDir
	Members  *local.Members
	Layouts  *local.Layouts
	Replicas *local.Replicas
	Router   *route.Router
	Control  *control.Control
	RPC      *rpc.Endpoint
	Executor *workers.Executor
	// Changer changes instances for jobs.
	Changer jobs.Cluster
	// Histories returns what preflight reads of a task hub.
	Histories func(history.TaskHub) replay.Source
	// Fatal reports an error after which the node must not serve.
	Fatal func(error)
}

type partsKey struct{}

// Into returns a context with which the start of a node fills p.
func Into(ctx context.Context, p *Parts) context.Context {
	return context.WithValue(ctx, partsKey{}, p)
}

// Wanted returns the parts to fill; nil if ctx is not from [Into].
func Wanted(ctx context.Context) *Parts {
	p, _ := ctx.Value(partsKey{}).(*Parts)
	return p
}
