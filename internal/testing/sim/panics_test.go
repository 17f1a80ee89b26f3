//go:build long

package sim

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
)

func TestPanicWatch(t *testing.T) {
	watch := panicWatch{slog.DiscardHandler, new(atomic.Pointer[error])}
	log := slog.New(watch).With("node", "n1")
	log.Warn("gave leadership up after an error", "error", errors.New("disk is full"))
	if got := watch.first.Load(); got != nil {
		t.Errorf("%v counts as a panic", *got)
	}
	want := errors.New("panic in the leader, in a read of the state: boom")
	log.Warn("gave leadership up after an error", "error", want)
	if got := watch.first.Load(); got == nil || *got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
