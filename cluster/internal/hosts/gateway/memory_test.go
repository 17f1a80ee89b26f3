package gateway

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/quickpack"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

func smallGateway(t *testing.T) (*Gateway, memory.Budget) {
	cfg := leaseGateway(t).cfg
	cfg.Memory = memory.Divide(memory.Minimum)
	return New(cfg), cfg.Memory
}

// connectDeafWorker connects a worker with many slots, and returns its end of the stream, which nobody reads.
func connectDeafWorker(t *testing.T, g *Gateway, name string) workerconn.Stream {
	here, there := workerconn.Pipe(t.Context())
	go g.Connect(t.Context(), "h", "", there)
	o := workerwire.Offer{Name: name, About: history.GoWorker{Process: name, Code: "1"}, AttemptBytes: 1 << 30}
	o.Names[history.ActivityWork], o.Limits[history.ActivityWork] = []string{"a"}, 1000
	body, err := quickpack.Marshal(o)
	if err == nil {
		err = here.Send(&reprisev1.WorkFrames{Frames: []*reprisev1.WorkFrame{{Method: string(workerwire.NoteOffer), Body: body}}})
	}
	if synctest.Wait(); err != nil {
		t.Fatal(err)
	}
	return here
}

func TestAttemptsGoAroundWorkersThatDoNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bytes = 16 << 10
		g, budget := smallGateway(t)
		var deaf []workerconn.Stream
		for i := range 10 {
			deaf = append(deaf, connectDeafWorker(t, g, fmt.Sprint(i)))
		}
		var taken int32
		told := 0
		hooks := Hooks{Ended: func(contract.ActivityResult, <-chan struct{}) {}}
		take := func() bool {
			lease, _ := g.Take(leaseTask(taken, "a", bytes), hooks, "n1", func() { told++ })
			if synctest.Wait(); lease != nil {
				taken++
			}
			return lease != nil
		}
		for take() {
		}
		if taken == 0 || int64(taken)*bytes > budget.ToWorkers.Size() {
			t.Fatalf("%d attempts wait to be sent, in a share of %d bytes", taken, budget.ToWorkers.Size())
		}
		healthy := connectLeaseWorker(t, g, "h", "healthy")
		for take() {
		}
		if len(healthy.heard) < 7 { // it keeps one slot for its other activity
			t.Errorf("the healthy worker got %d attempts", len(healthy.heard))
		}
		go func() {
			for _, err := deaf[0].Recv(); err == nil; _, err = deaf[0].Recv() {
			}
		}()
		if synctest.Wait(); told != 1 || !take() {
			t.Errorf("after a worker has read its attempts, the leader was told %d times, or is refused", told)
		}
	})
}

func TestResultsCountUntilTheyAreRecordedOrTheirLinkEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bytes = 300_000
		g, budget := smallGateway(t)
		w := connectLeaseWorker(t, g, "h", "w")
		var leases []*Lease
		for id := range int32(2) {
			lease, _ := g.Take(leaseTask(id, "a", 1), Hooks{Ended: func(contract.ActivityResult, <-chan struct{}) {}}, "n1", nil)
			w.say(workerwire.NoteEnded, workerwire.Ended{Result: contract.ActivityResult{Attempt: lease.id, Result: make([]byte, bytes)}})
			leases = append(leases, lease)
		}
		expect := func(when string, results int64) {
			if synctest.Wait(); budget.FromWorkers.Used()/bytes != results || results == 0 && budget.FromWorkers.Used() != 0 {
				t.Errorf("%s: %d bytes count, want %d results", when, budget.FromWorkers.Used(), results)
			}
		}
		expect("at first", 2)
		g.Forget(leases[:1])
		expect("after a record", 1)
		leases[1].link.conn.Close(errStopping)
		expect("after the end of the link", 0)
		g.Forget(leases[1:])
		expect("after a late record", 0)
	})
}

func TestAWorkerThatIsNotReadIsNotTakenForSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, budget := smallGateway(t)
		stream := connectDeafWorker(t, g, "w") // so it answers no ping itself
		worker, answers := &g.Workers()[0], make(chan error, 2)
		call := steps.Open(func(ctx context.Context, method string, body []byte) ([]byte, error) {
			return g.Call(ctx, worker, workerconn.Method(method), body)
		})
		ping := func() { answers <- steps.Ping(t.Context(), call) }
		go ping()
		if synctest.Wait(); len(answers) != 0 {
			t.Fatalf("the node has answered for a worker that it reads: %v", <-answers)
		}

		budget.FromWorkers.Add(budget.FromWorkers.Size())
		announce := &reprisev1.WorkFrame{Method: "ping", Body: binary.AppendUvarint(nil, 1<<20)}
		if err := stream.Send(&reprisev1.WorkFrames{Frames: []*reprisev1.WorkFrame{announce}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second) // simulated
		go ping()
		if synctest.Wait(); len(answers) != 2 || errors.Join(<-answers, <-answers) != nil {
			t.Fatal("a ping from before the wait, or from during it, has no answer")
		}
		if _, err := call(t.Context(), steps.MethodEpisode, nil); !errors.Is(err, api.ErrOverloaded) {
			t.Errorf("a further turn must go elsewhere: %v", err)
		}

		budget.FromWorkers.Give(budget.FromWorkers.Size())
		synctest.Wait()
		go ping()
		if synctest.Wait(); len(answers) != 0 {
			t.Errorf("the node has answered for a worker that it reads again: %v", <-answers)
		}
	})
}

// Its attempts would be given up meanwhile.
func TestAWorkerComesBackWithoutWaitingForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, budget := smallGateway(t)
		budget.FromWorkers.Add(budget.FromWorkers.Size())
		here, there := workerconn.Pipe(t.Context())
		go g.Connect(t.Context(), "h", "", there)
		w := &leaseWorker{t: t, conn: workerconn.New(t.Context(), here)}
		ignore := func([]byte) error { return nil }
		go w.conn.Run(workerconn.Handlers{Notes: map[workerconn.Method]func([]byte) error{workerwire.NoteWelcome: ignore, workerwire.NoteCancel: ignore}})
		claims := make([]workerwire.Claim, 3000)
		for i := range claims {
			claims[i].Attempt = contract.AttemptID{Hub: "h", Instance: history.InstanceID(strings.Repeat("i", 100)), TaskID: int32(i)}
		}
		w.say(workerwire.NoteClaim, claims)
		if w.say(workerwire.NoteOffer, workerwire.Offer{About: history.GoWorker{Process: "p", Code: "1"}}); len(g.Workers()) != 1 {
			t.Errorf("its claims were not read: %v", w.conn.Reason())
		}
	})
}
