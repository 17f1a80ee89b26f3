package gateway

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// leaseWorker is the far end of a link, with 8 slots and 1 MiB for the activities "a" and "b".
type leaseWorker struct {
	t     *testing.T
	conn  *workerconn.Conn
	heard []workerconn.Method
	ended chan error // why the gateway has ended the link
}

func leaseGateway(t *testing.T) *Gateway {
	return New(Config{
		Self: "n1", Log: slog.New(slog.DiscardHandler), Changed: func() {}, Ctx: t.Context(),
		Adopt:  func(*history.Worker, []contract.ActivityTask, Leaser) bool { return true },
		Closed: func() bool { return false }, Refuses: func(history.TaskHub) error { return nil },
		Nodes: func() int { return 1 }, Address: func() string { return "" },
	})
}

func connectLeaseWorker(t *testing.T, g *Gateway, hub history.TaskHub, name string) *leaseWorker {
	here, there := workerconn.Pipe(t.Context())
	w := &leaseWorker{t: t, conn: workerconn.New(t.Context(), here), ended: make(chan error, 1)}
	notes := map[workerconn.Method]func([]byte) error{workerwire.NoteWelcome: func([]byte) error { return nil }}
	for _, method := range []workerconn.Method{workerwire.NoteRun, workerwire.NoteCancel, workerwire.NoteForget, workerwire.NoteWritten, workerwire.NoteMayWrite} {
		notes[method] = func([]byte) error { w.heard = append(w.heard, method); return nil }
	}
	go func() { w.ended <- g.Connect(t.Context(), hub, "", there) }()
	flush := func(context.Context, []byte) ([]byte, error) { return nil, nil }
	go w.conn.Run(workerconn.Handlers{Notes: notes, Calls: map[workerconn.Method]func(context.Context, []byte) ([]byte, error){workerwire.CallFlush: flush}})
	w.say(workerwire.NoteOffer, offerOf(name, "0.6"))
	return w
}

func offerOf(name, release string) workerwire.Offer {
	o := workerwire.Offer{Name: name, About: history.GoWorker{Process: name, Code: "1", Release: release}, AttemptBytes: 1 << 20}
	o.Names[history.ActivityWork], o.Limits[history.ActivityWork] = []string{"a", "b"}, 8
	return o
}

func (w *leaseWorker) say(method workerconn.Method, note any) {
	if err := workerwire.Send(w.conn, method, note); err != nil {
		w.t.Fatal(err)
	}
	synctest.Wait()
}

func leaseTask(id int32, activity string, bytes int) *contract.ActivityTask {
	return &contract.ActivityTask{Attempt: contract.AttemptID{Hub: "h", TaskID: id}, Name: activity, Input: make([]byte, bytes)}
}

func TestOnlyTheWorkerOfAnAttemptCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, task := leaseGateway(t), leaseTask(1, "a", 1)
		foreign, owner := connectLeaseWorker(t, g, "other", "foreign"), connectLeaseWorker(t, g, "h", "owner")
		var got []string
		lease, _ := g.Take(task, Hooks{
			Beat:  func(progress history.Payload) { got = append(got, string(progress)) },
			Ended: func(r contract.ActivityResult, _ <-chan struct{}) { got = append(got, string(r.Result)+" by "+r.Node) },
		}, "n1", nil)
		late := connectLeaseWorker(t, g, "h", "late")
		for i, w := range []*leaseWorker{foreign, late, owner} {
			said := history.Payload{'0' + byte(i)}
			w.say(workerwire.NoteBeat, contract.Heartbeat{Attempt: task.Attempt, Progress: said})
			w.say(workerwire.NoteEnded, workerwire.Ended{Result: contract.ActivityResult{Attempt: task.Attempt, Node: "n2", Result: said}})
		}
		owner.say(workerwire.NoteEnded, workerwire.Ended{Result: contract.ActivityResult{Attempt: task.Attempt}})
		if want := []string{"2", "2 by owner"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if !slices.Equal(late.heard, []workerconn.Method{workerwire.NoteCancel, workerwire.NoteForget}) || len(owner.heard) != 1 {
			t.Errorf("before the record, the owner heard %v, and the other one %v", owner.heard, late.heard)
		}
		g.Forget([]*Lease{lease})
		if synctest.Wait(); !slices.Equal(owner.heard, []workerconn.Method{workerwire.NoteRun, workerwire.NoteForget}) {
			t.Errorf("the owner heard %v", owner.heard)
		}

		owner.say(workerwire.NoteEnded, workerwire.Ended{Result: contract.ActivityResult{Failure: &history.Failure{Inner: []*history.Failure{nil}}}})
		if err := <-owner.ended; !errors.Is(err, api.ErrInvalid) {
			t.Errorf("after a malformed failure: %v", err)
		}
	})
}

func TestLargeAttemptsWaitForTheMemoryOfAWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, told := leaseGateway(t), 0
		w := connectLeaseWorker(t, g, "h", "w")
		take := func(task *contract.ActivityTask, want Refusal) *Lease {
			t.Helper()
			lease, got := g.Take(task, Hooks{Ended: func(contract.ActivityResult, <-chan struct{}) {}}, "n1", func() { told++ })
			if got != want {
				t.Fatalf("task %d: got the refusal %d, want %d", task.Attempt.TaskID, got, want)
			}
			return lease
		}
		first := take(leaseTask(1, "a", 600<<10), 0)
		take(leaseTask(2, "a", 1), 0)
		take(leaseTask(3, "a", 600<<10), Crowded)
		w.say(workerwire.NoteEnded, workerwire.Ended{Result: contract.ActivityResult{Attempt: first.id, Result: make([]byte, 600<<10)}})
		if told != 0 {
			t.Error("the node was told of room that the result takes")
		}
		if g.Forget([]*Lease{first}); told != 1 {
			t.Errorf("the node was told %d times", told)
		}
		take(leaseTask(4, "a", 600<<10), 0)
		take(leaseTask(5, "b", 2<<20), 0) // any size can run
	})
}
