//go:build long

package e2e

import (
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestReplaceRestartsAServer(t *testing.T) {
	dose.ProofOnly(t, "builds the program")
	a := newNode(t, "a", "--bootstrap-expect=1", "--partitions=1")
	b := newNode(t, "b", "--join", a.gossip)
	a.start(t)
	b.start(t)
	a.client().run(t, "cluster", "replace", "c").want(t, 3, "", "no such node")
	a.client().run(t, "cluster", "replace", "a").want(t, 5, "", "no intact majority")
	a.client().run(t, "cluster", "replace", "b").want(t, 0, "b replaces its replicas at its next start. If it runs, it exits now.\n")
	if code := b.end(t); code != 9 {
		t.Fatalf("exit code %d, want one after which systemd restarts the node", code)
	}
	b.start(t)
	b.stop(t)
	outcome{stderr: b.stderr.String()}.says(t, "set the stores aside")
}
