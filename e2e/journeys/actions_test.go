//go:build long

package journeys

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/internal/envelope"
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

// A reader cannot start an orchestration. What an operator starts is stored encrypted, and shown decrypted.
func TestStartWithRolesAndEncryption(t *testing.T) {
	dose.ProofOnly(t, "starts a browser")
	findBrowser(t)
	tokens := map[string]string{"read": rand.Text(), "operate": rand.Text()}
	callers, file := "callers:\n", filepath.Join(t.TempDir(), "access.yaml")
	for role, token := range tokens {
		callers += fmt.Sprintf("  - {name: %s, token: 'sha256:%x', roles: {'*': %[1]s}}\n", role, sha256.Sum256([]byte(token)))
	}
	codec, err := encryption.FromText("encrypt " + envelope.NewKey())
	must(t, errors.Join(err, os.WriteFile(file, []byte(callers), 0o600)))
	registry := reprise.NewRegistry(reprise.WithCodec(codec))
	reprise.Bind(registry, reprise.NewOrchestrator[string, string]("card.check"), func(_ *reprise.Orchestration, card string) (string, error) {
		return card + " is valid", nil
	})
	node, err := embedded.Start(t.Context(), cluster.Config{
		Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", HTTPAddr: "127.0.0.1:0", Partitions: 1, AccessFile: file, Logger: slog.New(slog.DiscardHandler),
	}, registry)
	must(t, err)
	t.Cleanup(func() { must(t, node.Stop(context.Background())) })
	must(t, node.Ready(t.Context()))

	b := browse(t, node.ConsoleURL()+"instances")
	openForm := func(role string) {
		eval[bool](b, "document.querySelector('input[name=token]').focus(), true") // autofocus may come after the first keys
		b.press(tokens[role])
		b.click("form[action='/sign-in'] button")
		b.sees("#start", "Start")
		b.click("#start")
	}
	openForm("read")
	b.sees("#refusal", "You need the role operate")

	b.click("form[action='/sign-out'] button")
	b.sees("form[action='/sign-in']", "Token")
	b.open(node.ConsoleURL() + "instances")
	openForm("operate")
	b.sees("h1", "Start")
	b.press("card.check\tcard-1\t" + `"visa"`)
	b.click("#confirm")
	b.sees("main", "card-1", "Completed", "visa is valid")
	in, err := node.Client().Status(t.Context(), "card-1")
	if err != nil || !in.Input.Encrypted() || !in.Output.Encrypted() {
		t.Errorf("the cluster has %q and %q, %v", in.Input, in.Output, err)
	}
}
