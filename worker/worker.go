package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/blobs"
	"github.com/reprise-run/reprise/internal/declared"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// Run runs the code of the registry for the client's task hub. It is [New] and [Worker.Run] in one call.
func Run(ctx context.Context, c *client.Client, registry *reprise.Registry, opts ...Option) error {
	w, err := New(c, registry, opts...)
	if err != nil {
		return err
	}
	return w.Run(ctx)
}

// Worker runs the code of a registry for a cluster. It is safe for concurrent use.
type Worker struct {
	client   *client.Client
	registry *reprise.Registry
	inner    *goworker.Worker
	declared *declared.Program
	started  atomic.Bool
}

func init() { goworker.Of = func(w any) *goworker.Worker { return w.(*Worker).inner } }

// New returns a worker for the client's task hub. It does not connect yet. Bind all code before you call it.
//
// The worker connects as the client does, and needs the role work. Its code gets the codec of the registry.
func New(c *client.Client, registry *reprise.Registry, opts ...Option) (*Worker, error) {
	w := &Worker{client: c, registry: registry}
	cfg := config{Config: goworker.Config{Registry: registry, Connect: w.connect}}
	for _, opt := range opts {
		opt(&cfg)
	}
	if err := errors.Join(w.check(), cfg.check()); err != nil {
		return nil, fmt.Errorf("create a worker: %w", err)
	}
	cfg.Registry, cfg.Blobs = withClient(registry, c), blobs.From(client.ContextWith(context.Background(), c)).Store
	cfg.Memory = goworker.Budget(memory.OfNode(context.Background(), cfg.memoryBytes))
	w.inner = goworker.New(cfg.Config)
	w.declared = declared.New(w.hub(), registry, w.inner.Log())
	return w, nil
}

func (w *Worker) check() error {
	switch r := w.registry; {
	case w.client == nil:
		return errors.New("the client is nil")
	case r == nil:
		return errors.New("the registry is nil")
	case r.Err() != nil:
		return r.Err()
	case len(r.Orchestrators())+len(r.Activities())+len(r.Entities()) == 0:
		return errors.New("the registry has no code; call reprise.Bind first")
	}
	return nil
}

// Run works until ctx is done. Then it takes no new work, waits for its activities (see [WithStopGrace]), and
// returns nil. Keep the client open until then. A worker runs only once.
//
// While it reaches no node, or the issuer of its tokens is down, it tries again for ever, and says so in its log.
// It returns an error only if waiting cannot help: for example [client.ErrDenied], [client.ErrUnauthenticated],
// [client.ErrClosed], or [client.ErrNotSupported] from a cluster that is too old.
//
// At the first connection, it fails at once for a wrong token, a missing role, TLS on only one side ([client.ErrTLS]),
// or an invalid registry. It retries if a proxy answers 404, because the route may not be there yet. If its role or
// the token of [client.WithToken] is revoked later, it fails after 10 seconds; see [client.WithPatience].
//
// With [client.WithTokenFile] or [client.WithTokenFrom], it sends a new token on its open connection. If the old token
// expires first, it finishes its activities, and gets no more until it has a new one.
//
// If the variable REPRISE_DECLARE_ONLY is true, Run takes no work. It declares the queues and schedules of the
// registry, and returns nil only if that has worked.
func (w *Worker) Run(ctx context.Context) error {
	if w.started.Swap(true) {
		return errors.New("run a worker: it has run before; create a new one")
	}
	if only, err := onlyDeclares(); err != nil {
		return err
	} else if only {
		return w.declareOnly(ctx)
	}
	w.inner.LogStart(w.client.TaskHubName())
	return w.inner.Run(ctx)
}

// Serving returns nil while the worker takes work for all its code. Otherwise it says why not: the worker is not
// connected, has not passed [WithPreflight], or stops. Use it for a readiness probe, and do not restart the worker
// if it fails.
func (w *Worker) Serving() error { return w.inner.Serving() }

// Collector returns the metrics of the worker, for your own registry of Prometheus. The worker opens no port for them.
// Nodes count its orchestrations and attempts by name. With several workers in one process, give each a label with
// [prometheus.WrapRegistererWith].
func (w *Worker) Collector() prometheus.Collector { return w.inner }

// connect implements [goworker.Config].Connect. A worker that no node takes declares no schedules.
func (w *Worker) connect(ctx context.Context, serve func(workerconn.Stream) error) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	accepted := make(chan struct{})
	tasks.Go(func() {
		select {
		case <-accepted:
			w.declared.Follow(ctx)
		case <-ctx.Done():
		}
	})
	return w.client.ServeWork(ctx, workerconn.Caller{Serve: serve, Accepted: sync.OnceFunc(func() { close(accepted) }), Log: w.inner.Log(), Sides: w.inner.Sides()})
}
