package workerconn

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// slowStream sends so many bytes a second. With 0, nothing arrives.
type slowStream struct {
	Stream
	speed *atomic.Int64
}

func (s slowStream) Send(m *reprisev1.WorkFrames) error {
	speed := s.speed.Load()
	if speed == 0 {
		return nil
	}
	time.Sleep(time.Duration(len(m.GetFrames()[0].GetBody())) * time.Second / time.Duration(speed)) // the transfer
	return s.Stream.Send(m)
}

func TestOnlySilenceEndsAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := Pipe(t.Context())
		var speed atomic.Int64
		speed.Store(200 << 10)
		worker, ended, got := New(t.Context(), slowStream{b, &speed}), make(chan error, 1), make(chan struct{}, 1)
		go worker.Run(Handlers{})
		go func() {
			ended <- New(t.Context(), a).Run(Handlers{Notes: map[Method]func([]byte) error{
				"large": func([]byte) error { got <- struct{}{}; return nil },
			}})
		}()
		time.Sleep(time.Hour) // idle
		if err := worker.Note("large", make([]byte, 8<<20)); err != nil {
			t.Fatal(err)
		}
		select {
		case <-got:
		case err := <-ended:
			t.Fatalf("ended during a slow transfer: %v", err)
		}
		speed.Store(0)
		select {
		case err := <-ended:
			if !errors.Is(err, ErrSilent) {
				t.Errorf("got %v, want %v", err, ErrSilent)
			}
		case <-time.After((silentIntervals + 2) * pingInterval):
			t.Error("the silence was not noticed")
		}
	})
}

// The node has given the worker up, but the work that it had sent still waits in the socket.
func TestWorkerThatStoodStillTakesNoWork(t *testing.T) {
	for name, c := range map[string]struct {
		stall      time.Duration
		prepare    func(*Conn)
		wantsTaken bool
	}{
		"short":      {2 * pingInterval, func(*Conn) {}, true},
		"long":       {time.Minute, func(*Conn) {}, false},
		"breakpoint": {time.Minute, (*Conn).AllowSilence, true},
		"node":       {time.Minute, func(c *Conn) { c.Share(new(Room), func() {}) }, true},
	} {
		for _, kind := range []reprisev1.WorkFrame_Kind{reprisev1.WorkFrame_NOTE, reprisev1.WorkFrame_CALL} {
			synctest.Test(t, func(t *testing.T) {
				a, b := Pipe(t.Context())
				conn := New(t.Context(), b)
				c.prepare(conn)
				go a.Send(&reprisev1.WorkFrames{Frames: []*reprisev1.WorkFrame{{Kind: kind, Method: "pay"}}})
				time.Sleep(c.stall) // none of its goroutines runs
				var taken atomic.Bool
				go conn.Run(Handlers{
					Notes: map[Method]func([]byte) error{"pay": func([]byte) error { taken.Store(true); return nil }},
					Calls: map[Method]func(context.Context, []byte) ([]byte, error){
						"pay": func(context.Context, []byte) ([]byte, error) { taken.Store(true); return nil, nil },
					},
				})
				synctest.Wait()
				if taken.Load() != c.wantsTaken || (conn.Reason() == nil) != c.wantsTaken {
					t.Errorf("%s, %s: taken: %t; the connection has ended with %v", name, kind, taken.Load(), conn.Reason())
				}
			})
		}
	}
}
