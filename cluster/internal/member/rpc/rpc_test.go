package rpc

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/internal/peer"
)

// The caller gives up before the node that it asks. Otherwise a request that waits for something for as long
// as it may would get the end of its time as an answer.
func TestCallerGivesUpFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls sync.WaitGroup
		network := peer.NewMemory(1)
		var there time.Time
		New(t.Context(), network.Node("b"), &calls).Handle("wait", func(ctx context.Context, _ peer.NodeID, _ []byte) ([]byte, error) {
			there, _ = ctx.Deadline()
			return nil, nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Microsecond)
		defer cancel()
		here, _ := ctx.Deadline()
		if _, err := New(t.Context(), network.Node("a"), &calls).Call(ctx, "b", "wait", nil); err != nil {
			t.Fatal(err)
		}
		calls.Wait()
		if !there.After(here) {
			t.Errorf("the other node gives up at %v, the caller at %v", there, here)
		}
	})
}

// A node cancels its handlers when it stops, or takes the caller for dead. The caller must not take that for an answer.
func TestCallThatTheOtherNodeEndsCanBeRepeated(t *testing.T) {
	for _, stops := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var calls sync.WaitGroup
			network := peer.NewMemory(1)
			node, stop := context.WithCancel(t.Context())
			defer stop()
			b := New(node, network.Node("b"), &calls)
			b.Handle("wait", func(ctx context.Context, from peer.NodeID, _ []byte) ([]byte, error) {
				if stops {
					stop()
				} else {
					b.PeerLost(from)
				}
				return nil, ctx.Err()
			})
			_, err := New(t.Context(), network.Node("a"), &calls).Call(t.Context(), "b", "wait", nil)
			calls.Wait()
			if !Retryable(err) || NothingDone(err) {
				t.Errorf("the node stops: %t; got %v, want an error that allows another try and leaves the outcome open", stops, err)
			}
		})
	}
}

// lateContext ends after its deadline, as on a busy machine.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

// A caller that waits in several tries asks its context whether a try has only run out of time.
func TestCallThatRunsOutOfTimeEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls sync.WaitGroup
		network := peer.NewMemory(1)
		New(t.Context(), network.Node("b"), &calls).Handle("wait", func(ctx context.Context, _ peer.NodeID, _ []byte) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := New(t.Context(), network.Node("a"), &calls).Call(lateContext{ctx, time.Now().Add(time.Second)}, "b", "wait", nil)
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() == nil {
			t.Errorf("got %v, and the context has %v", err, ctx.Err())
		}
		calls.Wait()
	})
}
