package remotecode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/partition/leader"
)

// The orchestration "joins" shows the first letter of each event in its custom status.
var (
	joins  = reprise.NewOrchestrator[reprise.None, reprise.None]("joins")
	letter = reprise.NewEvent[string]("letter")
)

func bindJoins() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, joins, func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
		for word := ""; ; {
			text, err := letter.Await(o)
			if err != nil || text == "end" {
				return reprise.None{}, err
			}
			word = word[max(len(word)-7, 0):] + text[:1]
			if err := o.SetCustomStatus(word); err != nil {
				return reprise.None{}, err
			}
		}
	})
	return r
}

// world is a node without code, and Go workers that it calls directly.
type world struct {
	*Executor
	t *testing.T

	mu      sync.Mutex // guards the fields below
	workers map[string]*testWorker
	listed  []history.Worker
	sent    int // bytes
	largest int // message
	steps   int
	// network stands between the node and the workers, if it is set.
	network func(call steps.Call) steps.Call
}

type testWorker struct {
	*executor.Orchestrators
	serve steps.Call
}

type codeOfNode struct {
	*executor.Orchestrators
	leader.EntityExecutor
}

func inWorld(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, workers: make(map[string]*testWorker)}
		none := func(string) []peer.NodeID { return nil }
		w.Executor = New("a", codeOfNode{Orchestrators: w.orchestrators(reprise.NewRegistry(), 0)}, nil, none, none)
		w.Cluster.Workers, w.Cluster.CallWorker = w.list, w.call
		w.Cluster.Drained, w.Cluster.Recovered = func(peer.NodeID) bool { return false }, func() {}
		go w.Run(t.Context())
		test(t, w)
	})
}

func (w *world) orchestrators(r *reprise.Registry, kept int) *executor.Orchestrators {
	o := executor.NewOrchestrators(r, executor.Options{KeptExecutions: kept, Logger: slog.New(slog.DiscardHandler)})
	w.t.Cleanup(func() {
		if err := o.Close(context.Background()); err != nil {
			w.t.Error(err)
		}
	})
	return o
}

// join adds a worker. kept is its [executor.Options].KeptExecutions.
func (w *world) join(name, code string, r *reprise.Registry, kept int) *testWorker {
	o := w.orchestrators(r, kept)
	worker := &testWorker{o, steps.Seal(steps.NewHost(o, nil).Serve)}
	w.mu.Lock()
	w.workers[name] = worker
	w.listed = append(w.listed, history.Worker{
		ID: name, Name: name, Node: "b", Go: &history.GoWorker{Process: name, Code: code},
		Names: &[history.WorkKinds][]string{history.OrchestratorWork: {"joins"}},
	})
	w.mu.Unlock()
	w.HostsChanged()
	return worker
}

func (w *world) list(history.TaskHub) []history.Worker {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.listed)
}

func (w *world) call(ctx context.Context, to *history.Worker, method string, body []byte) ([]byte, error) {
	w.mu.Lock()
	w.sent, w.largest = w.sent+len(body), max(w.largest, len(body))
	if steps.IsStep(method) {
		w.steps++
	}
	call := w.workers[to.ID].serve
	if w.network != nil {
		call = w.network(call)
	}
	w.mu.Unlock()
	return call(ctx, method, body)
}

// instance is led by the test.
type instance struct {
	*world
	key   contract.ExecutionKey
	rows  [][]history.Event
	reads int // of the history

	version string
}

func (w *world) start(id string) *instance {
	in := &instance{world: w, key: contract.ExecutionKey{Epoch: 1, Hub: "default", Instance: history.InstanceID(id), Execution: "e"}}
	in.record(&history.ExecutionStarted{Name: "joins", ExecutionID: "e"})
	return in
}

func letters(texts ...string) (all []history.Body) {
	for _, text := range texts {
		all = append(all, &history.EventRaised{Name: "letter", Input: history.Payload(`"` + text + `"`)})
	}
	return all
}

func (in *instance) run(bodies ...history.Body) (row []history.Event, status string, err error) {
	for _, b := range append([]history.Body{history.OrchestratorStarted{}}, bodies...) {
		row = append(row, history.Event{ID: history.NoID, Time: time.Unix(1000, 0), Body: b})
	}
	episode, err := in.Episode(in.t.Context(), contract.EpisodeRequest{
		Key: in.key, Name: "joins", Version: in.version, Episodes: int64(len(in.rows)), Arrived: row,
		Pages: func(_ context.Context, fn func([]history.Event) error) error {
			in.reads++
			for _, row := range in.rows {
				if err := fn(row); err != nil {
					return err
				}
			}
			return nil
		},
	})
	return append(row, episode.Decided...), strings.Trim(string(episode.CustomStatus), `"`), err
}

func (in *instance) record(bodies ...history.Body) string {
	in.t.Helper()
	row, status, err := in.run(bodies...)
	if err != nil {
		in.t.Fatal(err)
	}
	in.rows = append(in.rows, row)
	return status
}

func (in *instance) spells(text, want string) {
	in.t.Helper()
	if got := in.record(letters(text)...); got != want {
		in.t.Fatalf("the execution has seen %q, want %q", got, want)
	}
}

func TestStepCostsWhatIsNew(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.join("w1", "1", bindJoins(), 0)
		in := w.start("i")
		bytesAfter := func(events int) int {
			in.record(letters(slices.Repeat([]string{"x"}, events)...)...)
			before := w.sent
			in.spells("y", "xxxxxxxy")
			return w.sent - before
		}
		if short, long := bytesAfter(20), bytesAfter(20_000); short != long || in.reads > 0 {
			t.Errorf("a step sends %d bytes at 20 events and %d at 20,000; the history was read %d times", short, long, in.reads)
		}
	})
}

func TestWorkerNeverContinuesFromAnotherTurn(t *testing.T) {
	// In each case, the worker has run the letter "x" as the third episode, and the history has a "b" there.
	for name, mislead := range map[string]func(*world, *instance){
		"a discarded turn": func(w *world, in *instance) {
			if _, _, err := in.run(letters("x")...); err != nil {
				w.t.Fatal(err)
			}
			w.Forget(in.key)
			in.spells("b", "ab")
		},
		"a lost answer, whose request arrives late": func(w *world, in *instance) {
			var late []byte
			w.Forget(in.key) // so that the request has the history
			w.network = func(steps.Call) steps.Call {
				return func(_ context.Context, _ string, body []byte) ([]byte, error) {
					late = body
					return nil, peer.ErrUnreachable
				}
			}
			if _, _, err := in.run(letters("x")...); !errors.Is(err, peer.ErrUnreachable) {
				w.t.Fatal(err)
			}
			w.network = nil
			in.spells("b", "ab")
			if _, err := w.workers["w1"].serve(w.t.Context(), steps.MethodEpisode, late); err != nil {
				w.t.Fatal(err)
			}
		},
		"a new leader": func(w *world, in *instance) {
			if _, _, err := in.run(letters("x")...); err != nil {
				w.t.Fatal(err)
			}
			in.key.Epoch++
			in.spells("b", "ab")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				worker := w.join("w1", "1", bindJoins(), 0)
				in := w.start("i")
				in.spells("a", "a")
				mislead(w, in)
				in.spells("c", "abc")
				if n := worker.Kept().Executions; n != 1 {
					t.Errorf("the worker keeps %d executions", n)
				}
			})
		})
	}
}

func TestHistoryOfAnySizeMovesInPieces(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.join("w1", "1", bindJoins(), -1) // which keeps nothing
		in := w.start("i")
		big := history.Event{ID: history.NoID, Body: &history.EventRaised{Name: "other", Input: make(history.Payload, 1<<20)}}
		var all string
		for i := range peer.MaxMessageBytes>>20 + 1 {
			all += fmt.Sprint(i % 10)
			in.rows = append(in.rows, []history.Event{in.rows[0][0], big, {ID: history.NoID, Body: letters(all[i:])[0]}})
		}
		w.network = func(call steps.Call) steps.Call {
			return func(ctx context.Context, method string, body []byte) ([]byte, error) {
				if method == steps.MethodPiece && len(body) > 1<<20 { // the network repeats all but the last
					if _, err := call(ctx, method, body); err != nil {
						return nil, err
					}
				}
				return call(ctx, method, body)
			}
		}
		in.spells("a", all[len(all)-7:]+"a")
		if w.largest > 2<<20 {
			t.Errorf("a message has %d bytes", w.largest)
		}
	})
}

func TestWorkersDropExecutionsThatAreNotNeeded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		worker := w.join("w1", "1", bindJoins(), 0)
		keeps := func(want int, after string) {
			t.Helper()
			time.Sleep(time.Second) // until the worker was told
			if got := worker.Kept().Executions; got != want || int(w.hosts.placed.Load()) != want {
				t.Fatalf("after %s, the worker keeps %d executions and the node knows of %d, want %d", after, got, w.hosts.placed.Load(), want)
			}
		}
		ended, forgotten, _ := w.start("1"), w.start("2"), w.start("3")
		keeps(3, "the starts")
		ended.record(letters("end")...)
		keeps(2, "an end")
		w.Forget(forgotten.key)
		keeps(1, "Forget")
		w.ForgetEpoch(0, 1)
		keeps(0, "ForgetEpoch")
	})
}

func TestExecutionsSpreadToLateWorkers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		workers := []*testWorker{w.join("w1", "1", bindJoins(), 0)}
		var all []*instance
		for i := range 60 {
			all = append(all, w.start(fmt.Sprint(i)))
		}
		workers = append(workers, w.join("w2", "1", bindJoins(), 0), w.join("w3", "1", bindJoins(), 0))
		stepAll := func() (reads int) {
			for range 10 {
				for _, in := range all {
					time.Sleep(10 * time.Millisecond) // moves are paced
					in.reads = 0
					in.record(letters("a")...)
					reads += in.reads
				}
			}
			return reads
		}
		for rounds := 0; stepAll() > 0; rounds++ {
			if rounds == 10 {
				t.Fatal("executions keep moving")
			}
		}
		sum := 0
		for i, worker := range workers {
			n := worker.Kept().Executions
			if sum += n; n < 14 {
				t.Errorf("worker %d has %d of 60 executions", i+1, n)
			}
		}
		if sum != 60 {
			t.Errorf("the workers keep %d executions", sum)
		}
	})
}

// Of 200 workers without the right code, only one is asked, and only until the execution has a host.
func TestOneWorkerRefusesForItsCopies(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for i := range 200 {
			w.join(fmt.Sprint("old", i), "old", reprise.NewRegistry(), 0)
		}
		w.join("new", "new", bindJoins(), 0)
		in := w.start("i")
		in.spells("a", "a")
		in.spells("b", "ab")
		if w.steps > 4 {
			t.Errorf("three episodes took %d calls", w.steps)
		}
	})
}

func TestWorkersThatNameTheVersionAreAskedFirst(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for i := range 20 {
			w.join(fmt.Sprint("other", i), fmt.Sprint(i), reprise.NewRegistry(), 0)
		}
		w.join("right", "right", bindJoins(), 0)
		w.listed[20].Go.Versions = []string{"joins@2"}
		start := func(id, version string) {
			in := &instance{world: w, version: version, key: contract.ExecutionKey{Epoch: 1, Hub: "default", Instance: history.InstanceID(id), Execution: "e"}}
			in.record(&history.ExecutionStarted{Name: "joins", Version: version, ExecutionID: "e"})
		}
		for i := range 10 {
			start(fmt.Sprint(i), "2")
		}
		if w.steps != 10 {
			t.Errorf("ten episodes took %d calls", w.steps)
		}
		start("unnamed", "1") // no worker names it, but the code without a version runs it
	})
}
