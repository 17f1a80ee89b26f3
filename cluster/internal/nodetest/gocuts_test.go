//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// limitedStream ends as a proxy does that allows a request 1 MiB and 10 seconds.
type limitedStream struct {
	workerconn.Stream
	lifted *atomic.Bool
	cut    func()
	began  time.Time
	bytes  int
}

func (s *limitedStream) Send(m *reprisev1.WorkFrames) error {
	if s.bytes += proto.Size(m); !s.lifted.Load() && (s.bytes > 1<<20 || time.Since(s.began) > 10*time.Second) {
		s.cut()
		return errors.New("over the limit")
	}
	return s.Stream.Send(m)
}

// freight says what an orchestration "ship" sends through the proxy.
type freight struct{ Result, Items, Output, Progress, Seconds int }

// behindLimits runs a test with a worker behind a [limitedStream]. The early instances are parked before it comes.
func behindLimits(t *testing.T, test func(w *testCluster, ship func(string) api.InstanceRef, lifted *atomic.Bool), early ...api.StartRequest) {
	bubble(t, func(t *testing.T, w *testCluster) {
		for _, name := range []string{"n1", "n2", "n3"} {
			w.start(name, 3)
		}
		w.ready()
		w.eventually(w.nodes["n1"], "leaders are spread", spreadAsPreferred)
		var lifted atomic.Bool
		r, load := reprise.NewRegistry(), reprise.NewActivity[freight, string]("load")
		reprise.Bind(r, load, func(ctx context.Context, f freight) (_ string, err error) {
			if f.Progress > 0 {
				pass(time.Second / 2) // until the worker has all attempts; one that a cut meets on its way is rightly lost
				err = reprise.Heartbeat(ctx, strings.Repeat("x", f.Progress))
			}
			if f.Items > 0 {
				err = reprise.NewStream[string]("items").Write(ctx, strings.Repeat("x", f.Items))
			}
			select {
			case <-time.After(time.Duration(1+f.Seconds) * time.Second):
			case <-ctx.Done():
			}
			return strings.Repeat("x", f.Result), errors.Join(err, ctx.Err())
		})
		reprise.Bind(r, reprise.NewOrchestrator[freight, string]("ship"), func(o *reprise.Orchestration, f freight) (string, error) {
			if f.Progress > 0 {
				return load.Call(o, f, reprise.AtMostOnce())
			}
			if f.Seconds > 0 {
				return load.Call(o, f, reprise.Local())
			}
			if f.Output > 0 {
				return strings.Repeat("x", f.Output), nil
			}
			_, err := load.Call(o, f, reprise.AtMostOnce(), reprise.HeartbeatTimeout(5*time.Second))
			return "", err
		})
		for _, start := range early {
			w.submit(start)
			pass(30 * time.Second)
		}
		var worker *testGoWorker
		node, made := w.nodes["n3"], make(chan struct{})
		worker = w.goWorker("w1", "n3", r, func(cfg *goworker.Config) {
			connect := cfg.Connect
			cfg.Connect = func(ctx context.Context, serve func(workerconn.Stream) error) error {
				return connect(ctx, func(s workerconn.Stream) error {
					return serve(&limitedStream{Stream: s, lifted: &lifted, began: time.Now(), cut: func() { <-made; worker.moveTo(node) }})
				})
			}
		})
		close(made)
		count := 0
		test(w, func(input string) api.InstanceRef {
			count++
			ref := api.InstanceRef{Hub: history.DefaultTaskHub, ID: history.InstanceID(fmt.Sprint("ship-", count))}
			return w.submit(api.StartRequest{Instance: ref, Execution: "e1", Name: "ship", Input: history.Payload(input)})
		}, &lifted)
	})
}

func untilWhySays(w *testCluster, ref api.InstanceRef, want string) {
	w.t.Helper()
	w.until("why says "+want, func() bool {
		a, err := w.nodes["n1"].Why(w.within(time.Minute), ref)
		return err == nil && strings.Contains(fmt.Sprint(a.Sentences), want) && strings.Contains(fmt.Sprint(a.Advice), "Lift the limit")
	})
}

func TestWorkThatAProxyCutsOffWaitsAlone(t *testing.T) {
	for input, says := range map[string]string{
		`{"Result":1500000}`: `the result of "load" (1500002 bytes); a proxy may limit the size`,
		`{"Output":1500000}`: `bytes); a proxy may limit the size`,
		`{"Seconds":14}`:     `a proxy may limit the time`,
	} {
		t.Run(input, func(t *testing.T) {
			behindLimits(t, func(w *testCluster, ship func(string) api.InstanceRef, lifted *atomic.Bool) {
				stuck := ship(input)
				for range 10 {
					w.allComplete(5*time.Second, ship(`{"Result":10000}`))
					pass(3 * time.Second)
				}
				untilWhySays(w, stuck, says)
				if n := strings.Count(w.logged(), "worker disconnected"); n > 12 {
					w.t.Errorf("the worker was cut off %d times", n)
				}
				before := len(w.logged())
				pass(time.Minute)
				if n := strings.Count(w.logged()[before:], "episode failed"); n > 12 { // one for each cut is right
					w.t.Errorf("the leader warned %d times in a minute", n)
				}
				lifted.Store(true)
				w.allComplete(90*time.Second, stuck)
			})
		})
	}
}

func TestTheOverviewNamesTheProxyThatCutsAParkedInstanceOff(t *testing.T) {
	ref := api.InstanceRef{Hub: history.DefaultTaskHub, ID: "early"}
	behindLimits(t, func(w *testCluster, _ func(string) api.InstanceRef, _ *atomic.Bool) {
		w.until("the overview suspects the proxy", func() bool {
			o, err := w.nodes["n1"].Overview(w.within(time.Minute), ref.Hub)
			return err == nil && len(o.Troubles) == 1 && o.Troubles[0].NeedsPerson && strings.Contains(o.Troubles[0].Detail, "a proxy may limit the size")
		})
	}, api.StartRequest{Instance: ref, Execution: "e1", Name: "ship", Input: history.Payload(`{"Output":1500000}`)})
}

func TestWhatFitsThroughAProxyAloneGetsThrough(t *testing.T) {
	behindLimits(t, func(w *testCluster, ship func(string) api.InstanceRef, _ *atomic.Bool) {
		var all []api.InstanceRef
		for range 8 {
			all = append(all, ship(`{"Result":400000}`), ship(`{"Items":200000}`))
		}
		w.allComplete(2*time.Minute, all...)
	})
}

func TestAResultThatIsCutOffAndUnwantedIsDropped(t *testing.T) {
	behindLimits(t, func(w *testCluster, ship func(string) api.InstanceRef, _ *atomic.Bool) {
		ref := ship(`{"Result":1500000}`)
		untilWhySays(w, ref, "a proxy")
		if err := w.nodes["n1"].Terminate(w.within(time.Minute), api.TerminateRequest{Instance: ref}); err != nil {
			w.t.Fatal(err)
		}
		w.until("the result is dropped", func() bool { return strings.Contains(w.logged(), "dropped a result") })
	})
}

func TestSavedProgressDoesNotEndEachConnection(t *testing.T) {
	behindLimits(t, func(w *testCluster, ship func(string) api.InstanceRef, _ *atomic.Bool) {
		var all []api.InstanceRef
		for range 20 {
			all = append(all, ship(`{"Progress":60000,"Seconds":5}`))
		}
		w.allComplete(time.Minute, all...)
		if n := strings.Count(w.logged(), "worker disconnected"); n == 0 || n > 3 {
			w.t.Errorf("the worker was cut off %d times", n)
		}
	})
}
