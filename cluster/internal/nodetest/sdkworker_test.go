//go:build long

package nodetest

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testworker"
)

// sdk says how a worker behaves towards its node.
type sdk struct {
	agent   string
	threads int   // 0: each item begins at once
	limit   int32 // of activities
}

var (
	python     = sdk{agent: "grpc-python/1.70.0", threads: 6, limit: 200}
	java       = sdk{agent: "grpc-java-netty/1.59.0", threads: 1}
	javaScript = sdk{agent: "grpc-node-js/1.14.0"}
	// The node knows nothing about these two.
	inOrder    = sdk{threads: 1}
	concurrent = sdk{}
)

// sdkWorker runs the orchestrators "naps", "meeting" and "visit", and counts what happens to it.
type sdkWorker struct {
	name string
	kill func()

	mu                       sync.Mutex // guards the fields below
	streams, began, operated int
	meeting                  chan struct{}
}

// naps is the input of an orchestration that runs so many activities in parallel.
type naps struct {
	Count int
	Takes time.Duration
}

// taggedNaps adds tags for the activities.
type taggedNaps struct {
	naps
	Tags map[string]string
}

// sdkWorker starts a worker, and waits until all nodes know it.
func (w *testCluster) sdkWorker(node string, like sdk, changes ...func(*testworker.Worker)) *sdkWorker {
	ctx, kill := context.WithCancel(w.t.Context())
	s := &sdkWorker{name: "host:" + rand.Text(), kill: kill, meeting: make(chan struct{})}
	fan := func(activity string) testworker.Func[*testworker.Orchestration] {
		return testworker.JSON(func(o *testworker.Orchestration, in taggedNaps) (int, error) {
			var tasks []*testworker.Task
			for range in.Count {
				tasks = append(tasks, o.Tagged(activity, in.naps, in.Tags))
			}
			for _, task := range tasks {
				if err := task.Await(new(int)); err != nil {
					return 0, err
				}
			}
			return 1, nil
		})
	}
	worker := &testworker.Worker{
		Threads: like.threads, Request: &dt.GetWorkItemsRequest{MaxConcurrentActivityWorkItems: like.limit}, Failed: func(error) {},
		LosesEarlyEnd: like.agent == python.agent,
		Orchestrators: map[string]testworker.Func[*testworker.Orchestration]{
			"naps": fan("nap"), "meeting": fan("meet"),
			"visit": testworker.JSON(func(o *testworker.Orchestration, _ int) (n int, err error) {
				err = o.Entity("jar", "1", 0).Await(&n)
				return n, err
			}),
		},
		Activities: map[string]testworker.Func[context.Context]{"nap": testworker.JSON(s.nap), "meet": testworker.JSON(s.meet)},
		Entities: map[string]testworker.Func[*[]byte]{"jar": func(*[]byte, []byte) ([]byte, error) {
			s.count(&s.operated, 1)
			return []byte("1"), nil
		}},
	}
	for _, change := range changes {
		change(worker)
	}
	go worker.Run(ctx, sdkConn{s, w.nodes[node], workers.Caller{Hub: "default", Connection: s.name, Agent: like.agent}})
	w.until("all nodes know the worker", func() bool {
		knowing := 0
		for _, n := range w.nodes {
			for _, known := range n.KnownWorkers("default") {
				if known.Name == s.name {
					knowing++
				}
			}
		}
		return knowing == len(w.nodes)
	})
	return s
}

// count adds to a counter, and returns it.
func (s *sdkWorker) count(counter *int, more int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	*counter += more
	return *counter
}

func (s *sdkWorker) activities() int { return s.count(&s.began, 0) }

func (s *sdkWorker) nap(ctx context.Context, in naps) (int, error) {
	s.count(&s.began, 1)
	select {
	case <-time.After(in.Takes):
	case <-ctx.Done():
	}
	return 0, ctx.Err()
}

// meet returns when all activities of its orchestration run.
func (s *sdkWorker) meet(ctx context.Context, in naps) (int, error) {
	if s.count(&s.began, 1) == in.Count {
		close(s.meeting)
	}
	select {
	case <-s.meeting:
	case <-ctx.Done():
	}
	return 0, ctx.Err()
}

// expect checks that a worker was never disconnected, and how much code it has run.
func (s *sdkWorker) expect(t *testing.T, activities, operations int) {
	t.Helper()
	got := [...]int{s.count(&s.streams, 0), s.activities(), s.count(&s.operated, 0)}
	if want := [...]int{1, activities, operations}; got != want {
		t.Errorf("its streams, activities and operations are %v, want %v", got, want)
	}
}

// allComplete waits for orchestrations of an [sdkWorker].
func (w *testCluster) allComplete(within time.Duration, refs ...api.InstanceRef) {
	w.t.Helper()
	ctx := w.within(within)
	for _, ref := range refs {
		if in, err := w.nodes["n1"].Wait(ctx, api.WaitRequest{Instance: ref, Ended: true, Payloads: true}); err != nil || in.Status != history.Completed {
			w.t.Fatalf("%s is %v with %+v (%v), and waits for %q", ref.ID, in.Status, in.Failure, err, w.status(w.nodes["n1"], ref).Waiting)
		}
	}
}

// sdkConn is a gRPC connection to a node without a network.
type sdkConn struct {
	worker *sdkWorker
	node   *testNode
	from   workers.Caller
}

func (c sdkConn) Invoke(ctx context.Context, _ string, request, _ any, _ ...grpc.CallOption) error {
	a := workers.Answer{From: c.from}
	switch m := request.(type) {
	case *dt.OrchestratorResponse:
		a.Kind, a.Token, a.Message = history.OrchestratorWork, m.CompletionToken, m
	case *dt.ActivityResponse:
		a.Kind, a.Token, a.Message = history.ActivityWork, m.CompletionToken, m
	case *dt.EntityBatchResult:
		a.Kind, a.Token, a.Message = history.EntityWork, m.CompletionToken, m
	}
	if a.Message == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return c.node.AnswerWorkItem(ctx, a)
}

func (c sdkConn) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	c.worker.count(&c.worker.streams, 1)
	ctx, end := context.WithCancelCause(ctx)
	return &sdkStream{conn: c, ctx: ctx, end: end, items: make(chan *dt.WorkItem)}, nil
}

// sdkStream is a stream of work items.
type sdkStream struct {
	grpc.ClientStream
	conn  sdkConn
	ctx   context.Context
	end   context.CancelCauseFunc
	items chan *dt.WorkItem
}

func (s *sdkStream) SendMsg(request any) error {
	hello := workers.Hello{Caller: s.conn.from, Request: request.(*dt.GetWorkItemsRequest)}
	go func() {
		s.end(s.conn.node.ConnectWorker(s.ctx, hello, func(m *dt.WorkItem) error {
			select {
			case s.items <- overTheWire(m):
			case <-s.ctx.Done():
			}
			return s.ctx.Err()
		}))
	}()
	return nil
}

func (s *sdkStream) CloseSend() error { return nil }

func (s *sdkStream) RecvMsg(into any) error {
	select {
	case m := <-s.items:
		proto.Merge(into.(proto.Message), m)
		return nil
	case <-s.ctx.Done():
		return fmt.Errorf("the stream has ended: %w", context.Cause(s.ctx))
	}
}
