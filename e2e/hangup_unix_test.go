//go:build long && unix

package e2e

import (
	"os/signal"
	"syscall"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// A process that a signal kills has no exit code.
func TestHangupIsAPlannedStop(t *testing.T) {
	dose.ProofOnly(t, "builds the program")
	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("under nohup, the node ignores SIGHUP, too")
	}
	t.Parallel()
	n := newNode(t, "n1")
	n.start(t)
	if err := n.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if code := n.end(t); code != 0 {
		t.Errorf("exit code %d after SIGHUP, want 0\n%s", code, n.stderr.tail())
	}
}
