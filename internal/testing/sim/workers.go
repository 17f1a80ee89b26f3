//go:build long

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/durabletask"
)

// workers is the largest number of workers at a time.
const workers = 2

// startWorkers lets workers come and go until stop is called. Sometimes there is none.
func (l *workload) startWorkers(seed uint64) (stop func()) {
	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(context.Background(), "taskhub", errandHub))
	var all sync.WaitGroup
	for i := range uint64(workers) {
		w := &unreliableWorker{workload: l, rng: rand.New(rand.NewPCG(seed, 10+i))}
		all.Go(func() {
			for pause(ctx, w.upTo(15*time.Second)) {
				w.live(ctx)
			}
		})
	}
	return func() { cancel(); all.Wait() }
}

// unreliableWorker runs the code of errands correctly, but it dies, and it answers late or twice.
type unreliableWorker struct {
	*workload
	// tokenless leaves out completion tokens, as the SDK for Go does. It changes only between lives.
	tokenless bool

	dice sync.Mutex // guards rng
	rng  *rand.Rand
}

// live runs one process of the worker. Each of its connections goes to a random node.
func (w *unreliableWorker) live(ctx context.Context) {
	w.tokenless = w.intN(3) == 0
	conn, err := grpc.NewClient("passthrough:///cluster",
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithUserAgent(fmt.Sprint("worker/", w.intN(1<<30))), // or a node may take two programs for one
		grpc.WithUnaryInterceptor(w.call),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return w.world.dial(ctx, w.world.nodes[w.intN(len(w.world.nodes))])
		}))
	if err != nil {
		w.complain("connect a worker: %v", err)
		return
	}
	defer conn.Close()
	ctx, die := context.WithCancel(ctx) // a deadline would tell the node in advance
	defer die()
	defer time.AfterFunc(w.upTo(90*time.Second), die).Stop()
	errandWorker(w.failed).Run(ctx, conn)
}

// call sends a request of the worker.
func (w *unreliableWorker) call(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, send grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if w.tokenless {
		switch r := req.(type) {
		case *durabletask.OrchestratorResponse:
			r.CompletionToken = ""
		case *durabletask.ActivityResponse:
			r.CompletionToken = ""
		}
	}
	switch n := w.intN(100); {
	case w.tokenless && method == durabletask.TaskHubSidecarService_CompleteOrchestratorTask_FullMethodName:
		// It must come before the worker has a new stream. No node could tell it from an answer to that one.
		pause(ctx, w.upTo(200*time.Millisecond))
	case n == 0:
		pause(ctx, w.upTo(time.Minute)) // half of these exceed the time limit of a step
	case n < 15:
		pause(ctx, w.upTo(3*time.Second))
	case n < 30:
		if err := send(ctx, method, req, reply, conn, opts...); err != nil {
			return err
		}
		pause(ctx, w.upTo(time.Second))
	}
	return send(ctx, method, req, reply, conn, opts...)
}

// failed complains about errors that no fault explains.
func (w *unreliableWorker) failed(err error) {
	switch status.Code(err) {
	case codes.InvalidArgument, codes.Internal, codes.Unimplemented:
		w.complain("a node refused a worker: %v", err)
	default:
		w.world.logger.Debug("a call of a worker failed", "error", err)
	}
}

func (w *unreliableWorker) intN(n int) int {
	w.dice.Lock()
	defer w.dice.Unlock()
	return w.rng.IntN(n)
}

func (w *unreliableWorker) upTo(d time.Duration) time.Duration {
	return time.Duration(w.intN(int(d.Milliseconds()))) * time.Millisecond
}
