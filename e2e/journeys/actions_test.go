//go:build long

package journeys

import (
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// A person drains a node and undoes that. The page of another node follows. Then they revoke a key.
func TestDrainButtons(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	other := browse(t, s.Nodes[1].ConsoleURL()+"cluster")
	b := other.another(s.url("cluster"))
	b.sees("#last-backup", "No backup")
	b.click("#node-n3 a.button")
	b.sees("#consequences", "gets no new work")
	b.click("#confirm")
	b.sees("#node-n3", "Drained: it gets no new work")
	other.sees("#node-n3", "Drained", "Undo the drain")
	b.looksRight()

	b.click("#node-n3 a.button")
	b.sees("h1", "Undo the drain")
	b.click("#confirm")
	b.sees("#node-n3 a.button", "Drain…")
	other.sees("#node-n3 a.button", "Drain…")

	b.click("#node-n3 a[href*=remove-node]")
	b.sees("#refusal", "Stop it first")
	b.click("main a.button")
	b.sees("#node-n3", "Remove…")
	b.click("a[href$=revoked]")
	b.sees("main", "Nothing is revoked")
	b.click("main a.button")
	b.sees("main label", "PEM")
	eval[bool](b, "document.querySelector('textarea').value = 'sha256:' + 'ab'.repeat(32), true")
	b.click("#confirm")
	b.sees("#consequences", "needs a new key")
	b.looksRight()
	b.click("#confirm")
	b.sees("#revoked", "sha256:abab", "Accept…")
	b.looksRight()
}
