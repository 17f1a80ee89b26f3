//go:build long

package nodetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// serviceCalls are calls of an activity that start together.
type serviceCalls struct {
	Activity                string
	Calls                   int
	InputBytes, ResultBytes int
	Hang                    bool
}

type serviceCall struct {
	Hang        bool
	ResultBytes int
	Pad         string
}

var callService = reprise.NewOrchestrator[serviceCalls, reprise.None]("call-service")

// hangingService is behind the activities "service-0" to "service-39".
type hangingService struct {
	*testCluster
	recovered chan struct{}
	started   []api.InstanceRef

	mu      sync.Mutex
	hanging map[string]int // by node
}

func newHangingService(w *testCluster, configure func(*cluster.Config)) *hangingService {
	s := &hangingService{testCluster: w, recovered: make(chan struct{}), hanging: make(map[string]int)}
	w.configure = configure
	w.bind = func(r *reprise.Registry, node string) {
		for i := range 40 {
			reprise.Bind(r, reprise.NewActivity[serviceCall, string](fmt.Sprint("service-", i)), func(ctx context.Context, in serviceCall) (string, error) {
				if in.Hang {
					s.count(node, 1)
					defer s.count(node, -1)
					select {
					case <-s.recovered:
					case <-ctx.Done():
					}
				}
				return strings.Repeat("r", in.ResultBytes), ctx.Err()
			})
		}
		reprise.Bind(r, callService, func(o *reprise.Orchestration, in serviceCalls) (reprise.None, error) {
			var all []reprise.Future[string]
			for range in.Calls {
				call := serviceCall{in.Hang, in.ResultBytes, strings.Repeat("i", in.InputBytes)}
				all = append(all, reprise.NewActivity[serviceCall, string](in.Activity).Start(o, call))
			}
			_, err := reprise.All(o, all...)
			return reprise.None{}, err
		})
	}
	return s
}

func (s *hangingService) count(node string, n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hanging[node] += n
	return s.hanging[node]
}

func (s *hangingService) call(hub history.TaskHub, calls serviceCalls) api.InstanceRef {
	s.t.Helper()
	req := startOf(callService.Name(), fmt.Sprint("o", len(s.started)), calls)
	req.Instance.Hub = hub
	s.started = append(s.started, s.launch(s.nodes["a"], req))
	return req.Instance
}

// hang starts calls that hang, and lets them take what they can.
func (s *hangingService) hang(hub history.TaskHub, calls serviceCalls) api.InstanceRef {
	s.t.Helper()
	calls.Hang = true
	ref := s.call(hub, calls)
	time.Sleep(50 * time.Millisecond) // so that the next ones come after these
	return ref
}

// completes fails unless an instance completes while the service is as it is.
func (s *hangingService) completes(ref api.InstanceRef) {
	s.t.Helper()
	if s.endsSoon(ref); s.end("a", ref).Status != history.Completed {
		s.t.Fatalf("%s has failed: %v", ref.ID, s.end("a", ref).Failure)
	}
}

// recovers ends the outage, and waits for all instances.
func (s *hangingService) recovers() {
	s.t.Helper()
	close(s.recovered)
	for _, ref := range s.started {
		s.completes(ref)
	}
}

// explains fails unless why and the overview say, for a while, why an instance waits.
func (s *hangingService) explains(ref api.InstanceRef, want string) {
	s.t.Helper()
	time.Sleep(6 * time.Second) // a short wait is no trouble
	for range 30 {
		time.Sleep(230 * time.Millisecond) // nodes are asked again meanwhile
		a, err := s.nodes["a"].Why(s.within(time.Minute), ref)
		if err != nil {
			s.t.Fatal(err)
		}
		if c := a.Chain[0].Cause; c.State != history.ActivityQueued || !strings.Contains(c.Reason, want) {
			s.t.Fatalf("the activity is %q because %q, want %q", c.State, c.Reason, want)
		}
	}
	o, err := s.nodes["a"].Overview(s.within(time.Minute), ref.Hub)
	if err != nil || !slices.ContainsFunc(o.Troubles, func(t history.Trouble) bool {
		return t.Kind == history.TroubleCapacity && strings.Contains(t.Detail, want)
	}) {
		s.t.Fatalf("the overview lacks %q: %+v, %v", want, o.Troubles, err)
	}
}

func TestHangingServiceLeavesSlots(t *testing.T) {
	type flood struct {
		hubs, names, calls int
		neighbours         []history.TaskHub
		holder             string
	}
	both := []history.TaskHub{"hub-0", "other"}
	for name, f := range map[string]flood{
		"one activity":               {1, 1, 200, both, `activity "service-0" of task hub "hub-0" has 56`},
		"five activities":            {1, 5, 200, both, `activity "service-0" of task hub "hub-0" has 56`},
		"a task hub with many names": {1, 39, 8, both[1:], `task hub "hub-0" has 6`},
		"a name in many task hubs":   {39, 1, 8, both, `activity "service-0" has 6`},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				s := newHangingService(w, func(c *cluster.Config) { c.Activities = 64 })
				w.three()
				for i := range f.hubs * f.names {
					s.hang(history.TaskHub(fmt.Sprint("hub-", i%f.hubs)), serviceCalls{Activity: fmt.Sprint("service-", i%f.names), Calls: f.calls})
				}
				s.explains(s.hang(s.started[len(s.started)-1].Hub, serviceCalls{Activity: "service-0", Calls: 1}), f.holder)
				for node := range w.nodes {
					if n := s.count(node, 0); n < 56 || n >= 64 {
						t.Errorf("%d attempts hang on node %s", n, node)
					}
				}
				for _, hub := range f.neighbours {
					s.completes(s.call(hub, serviceCalls{Activity: "service-39", Calls: 5}))
				}
				w.crash("c") // new leaders adopt what hangs, and send the attempts of c to the others
				s.completes(s.call("other", serviceCalls{Activity: "service-39", Calls: 5}))
				s.recovers()
			})
		})
	}
}

func TestSmallCapacityHasNoReserve(t *testing.T) {
	for _, capacity := range []int{1, 2, 4} {
		bubble(t, func(t *testing.T, w *testCluster) {
			s := newHangingService(w, func(c *cluster.Config) { c.Activities = capacity })
			w.start("a", 1)
			w.ready()
			s.hang("busy", serviceCalls{Activity: "service-0", Calls: 9})
			s.explains(s.call("other", serviceCalls{Activity: "service-1", Calls: 1}), fmt.Sprintf(`activity "service-0" of task hub "busy" has %d`, capacity))
			if n := s.count("a", 0); n != capacity {
				t.Errorf("%d attempts run with a capacity of %d", n, capacity)
			}
			s.recovers()
		})
	}
}

func TestLargeAttemptsWaitForMemory(t *testing.T) {
	dose.FullOnly(t, "it moves 100 MiB through three nodes")
	bubble(t, func(t *testing.T, w *testCluster) {
		s := newHangingService(w, func(c *cluster.Config) { c.Memory = 128 << 20 }) // 12 MiB for attempts
		w.three()
		var last api.InstanceRef
		for range 36 {
			last = s.hang("busy", serviceCalls{Activity: "service-0", Calls: 1, InputBytes: 1 << 20})
		}
		s.explains(last, `of memory for attempts left; activity "service-0" of task hub "busy" has`)
		for node := range w.nodes {
			if n := s.count(node, 0); n < 6 || n > 9 {
				t.Errorf("%d attempts of 1 MiB run on node %s", n, node)
			}
		}
		s.completes(s.call("busy", serviceCalls{Activity: "service-1", Calls: 20}))
		s.completes(s.call("busy", serviceCalls{Activity: "service-2", Calls: 8, InputBytes: 100 << 10, ResultBytes: 1 << 20}))
		s.completes(s.call("busy", serviceCalls{Activity: "service-3", Calls: 1, InputBytes: 13 << 20}))
		s.recovers()
	})
}

func TestHangingActivityLeavesSlotsOfAWorker(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n2", workers.Hello{Request: &dt.GetWorkItemsRequest{MaxConcurrentActivityWorkItems: 16}})
		var calls []*dt.OrchestratorAction
		for i := range int32(15) {
			calls = append(calls, taskAction(i, "hang", "1"))
		}
		ref := w.submit(startOf("script", "a", 0))
		p.decide(p.next(), calls...)
		for range 14 {
			p.next()
		}
		w.tells(6*time.Second, ref, `no room to run activity "hang"`, `workers at node n2, activity "hang" of task hub "default" has 14`)
		w.submit(startOf("script", w.idLedBy("n3", "b"), 0))
		p.decide(p.next(), taskAction(0, "hang", "1"), taskAction(1, "quick", "1"))
		if got := p.next().GetActivityRequest().GetName(); got != "quick" {
			t.Errorf("the worker got the activity %q", got)
		}
	})
}
