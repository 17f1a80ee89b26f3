package control

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/layout"
)

// The first key of a node was replaced and revoked. Later the node was revoked, and its host still has the second key.
func TestUndoOfAKeyDoesNotAdmitItsNode(t *testing.T) {
	var l layout.Layout
	l.Revoked = certs.Revoked{Keys: map[string]certs.RevokedKey{"first": {}}, Nodes: map[string]certs.RevokedNode{"n2": {}}}
	undo := func(target certs.Target) (certs.Revoked, error) {
		return new(Control).revokedAfter(&l, Revocation{Certificate: target, Undo: true})
	}
	if r, err := undo(certs.Target{Key: "first", Node: "n2", From: time.Unix(1, 0)}); err == nil || !strings.Contains(err.Error(), "give first") {
		t.Errorf("the first certificate: %+v, %v", r, err)
	}
	if r, err := undo(certs.Target{Key: "first"}); err != nil || len(r.Keys) > 0 || !r.Bans("n2") {
		t.Errorf("only its key: %+v, %v", r, err)
	}
	if r, err := undo(certs.Target{Key: "third", Node: "n2", From: time.Unix(3, 0)}); err != nil || r.Bans("n2") {
		t.Errorf("a new certificate: %+v, %v", r, err)
	}
}
