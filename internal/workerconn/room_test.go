package workerconn

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/memory"
)

const mib = 1 << 20

func smallRoom() *Room {
	return &Room{Sending: memory.NewPool(4 * mib), Receiving: memory.NewPool(4 * mib)}
}

// heldStream needs a value of mayRead for each message with work. Like gRPC, it takes that before it is read.
type heldStream struct {
	Stream
	ctx     context.Context
	mayRead chan struct{}
}

func (s heldStream) Recv() (*reprisev1.WorkFrames, error) {
	m, err := s.Stream.Recv()
	if err == nil && len(m.GetFrames()[0].GetBody()) > frameBytes {
		select {
		case <-s.mayRead:
		case <-s.ctx.Done():
		}
	}
	return m, err
}

// roomWorker is a worker with its node's side.
type roomWorker struct {
	node, worker *Conn
	mayRead      chan struct{}
	cut          func()
	got, calls   int
}

func joinRoom(t *testing.T, r *Room, reads bool) *roomWorker {
	ctx, cut := context.WithCancel(t.Context())
	a, b := Pipe(ctx)
	w := &roomWorker{node: New(ctx, a), mayRead: make(chan struct{}), cut: cut}
	if reads {
		close(w.mayRead)
	}
	w.worker = New(ctx, heldStream{b, ctx, w.mayRead})
	w.worker.AllowSilence()
	w.node.Share(r, func() {})
	w.node.BoundReading()
	count := map[Method]func([]byte) error{"n": func([]byte) error { w.got++; return nil }}
	go w.node.Run(Handlers{Notes: count})
	go w.worker.Run(Handlers{Notes: count, Calls: calls{"c": func(context.Context, []byte) ([]byte, error) { w.calls++; return nil, nil }}})
	return w
}

// fill gives a worker work until it is refused.
func (w *roomWorker) fill(body []byte) (taken int) {
	for ; w.node.Work("n", body) == nil; taken++ {
		synctest.Wait()
	}
	return taken
}

func TestSlowReadersShareOneBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, body, taken := smallRoom(), make([]byte, 100_000), 0
		healthy, slow := joinRoom(t, r, true), make([]*roomWorker, 100)
		for i := range slow {
			slow[i] = joinRoom(t, r, false)
			taken += slow[i].fill(body)
		}
		if held, used := int64(taken*len(body)), r.Sending.Used(); held > used || used > r.Sending.Size()+2*int64(len(body)) {
			t.Errorf("the readers have %d bytes, and %d of %d are counted", held, used, r.Sending.Size())
		}
		if err := healthy.node.Work("n", body[:16<<10]); err != nil {
			t.Errorf("small work in a full room: %v", err)
		}

		time.Sleep(3 * pingInterval) // simulated; now the slow ones are known
		for _, w := range slow {
			for range 100 {
				select {
				case w.mayRead <- struct{}{}:
					synctest.Wait()
				default:
				}
			}
		}
		for _, w := range slow[:25] {
			w.fill(body)
		}
		if err := healthy.node.Work("n", make([]byte, mib*3/4)); err != nil {
			t.Errorf("large work beside slow readers: %v", err)
		}
		synctest.Wait()
		for _, w := range slow {
			w.cut()
		}
		if synctest.Wait(); r.Sending.Used() != 0 || r.beyond != nil || healthy.got != 2 {
			t.Errorf("in the end, %d bytes are counted, and the healthy worker has %d notes", r.Sending.Used(), healthy.got)
		}
	})
}

func TestCallsWaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, huge := smallRoom(), make([]byte, 8*mib)
		healthy, slow := joinRoom(t, r, true), joinRoom(t, r, false)
		if taken := slow.fill(huge); taken != 1 {
			t.Fatalf("it took %d notes that exceed the room, want one", taken)
		}
		if _, err := healthy.node.Call(t.Context(), "c", huge[:mib]); err != nil {
			t.Errorf("a call that fits: %v", err)
		}
		if _, err := healthy.node.Call(t.Context(), "c", huge); !errors.Is(err, ErrBusy) || healthy.calls != 1 {
			t.Errorf("a second frame beyond the room: %v", err)
		}
		time.AfterFunc(roomTimeout/2, func() { close(slow.mayRead) })
		if _, err := healthy.node.Call(t.Context(), "c", huge); err != nil {
			t.Errorf("a call that gets room in time: %v", err)
		}
	})
}

func TestAnAbandonedCallLeavesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, body := smallRoom(), make([]byte, 100_000)
		w := joinRoom(t, r, false)
		if err := w.node.Work("n", body); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		before := r.Sending.Used()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := w.node.Call(ctx, "c", body); !errors.Is(err, context.DeadlineExceeded) || r.Sending.Used() != before {
			t.Errorf("got %v, and %d more bytes are counted", err, r.Sending.Used()-before)
		}
		close(w.mayRead)
		if synctest.Wait(); w.calls != 0 || w.got != 1 {
			t.Errorf("the worker got %d calls and %d notes", w.calls, w.got)
		}
	})
}

func TestAWorkerThatOnlyPingsIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := joinRoom(t, smallRoom(), false)
		w.fill(make([]byte, 100_000))
		if time.Sleep(patientIntervals * pingInterval / 2); w.node.Reason() != nil { // simulated
			t.Errorf("too early: %v", w.node.Reason())
		}
		if time.Sleep(patientIntervals * pingInterval); !errors.Is(w.node.Reason(), errNotReading) { // simulated
			t.Errorf("got %v, want %v", w.node.Reason(), errNotReading)
		}
	})
}

func TestAWorkerAtABreakpointNeedNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := joinRoom(t, smallRoom(), false)
		w.node.AllowSilence()
		w.fill(make([]byte, 100_000))
		if time.Sleep(3 * patientIntervals * pingInterval); w.node.Reason() != nil { // simulated
			t.Error(w.node.Reason())
		}
	})
}

func TestALargeMessageStaysWithItsWorkerUntilThereIsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := smallRoom()
		large, small := joinRoom(t, r, true), joinRoom(t, r, true)
		r.Receiving.Add(r.Receiving.Size())
		if err := errors.Join(large.worker.Note("n", make([]byte, mib)), small.worker.Note("n", make([]byte, 1000))); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour) // simulated
		if synctest.Wait(); large.got != 0 || small.got != 1 || large.node.Reason() != nil {
			t.Errorf("the node got %d large and %d small notes, and ended with %v", large.got, small.got, large.node.Reason())
		}
		r.Receiving.Give(r.Receiving.Size())
		if synctest.Wait(); large.got != 1 || r.Receiving.Used() != 0 {
			t.Errorf("with room, it got %d, and %d bytes are counted", large.got, r.Receiving.Used())
		}
	})
}
