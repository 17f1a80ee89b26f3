package rpc

import (
	"context"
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

// A node that stops cancels its handlers. The caller must not take that for an answer.
func TestCallThatAStopEndsCanBeRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls sync.WaitGroup
		network := peer.NewMemory(1)
		node, stop := context.WithCancel(t.Context())
		defer stop()
		New(node, network.Node("b"), &calls).Handle("wait", func(ctx context.Context, _ peer.NodeID, _ []byte) ([]byte, error) {
			stop()
			return nil, ctx.Err()
		})
		_, err := New(t.Context(), network.Node("a"), &calls).Call(t.Context(), "b", "wait", nil)
		calls.Wait()
		if !Retryable(err) || NothingDone(err) {
			t.Errorf("got %v, want an error that allows another try and leaves the outcome open", err)
		}
	})
}
