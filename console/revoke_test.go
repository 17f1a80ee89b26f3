//go:build long

package console_test

import (
	"context"
	"html"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/certtest"
	"github.com/reprise-run/reprise/reprisetest"
)

// embedded/revocation_test.go revokes a node, which needs TLS.
func TestRemoveDialogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, mux := reprisetest.Start(t, reprise.NewRegistry(), reprisetest.Nodes(3)), http.NewServeMux()
		mux.Handle("/admin/flows/", console.New(nodes.Client()))
		s := &site{t, nodes.Client(), mux}
		s.expect(s.ask("cluster", nil), http.StatusOK, "action=remove-node&node=n3")
		s.dialog("action=remove-node&node=other&keep=yes", "The cluster has no such node")
		s.dialog("action=remove-node&node=n3", "force=yes")
		s.expect(s.ask("act", url.Values{"action": {"remove-node"}, "node": {"n3"}, "seen": {"alive"}}), http.StatusConflict, "Stop it first")
		forced := s.dialog("action=remove-node&node=n3&force=yes", "ends by itself")

		nodes.Kill("n3")
		s.must(nil)
		s.expect(s.ask("act", forced), http.StatusConflict, "this has changed")
		s.dialog("action=remove-node&node=n3&keep=yes", "that stays valid")
		key := s.dialog("action=accept-certificate&certificate=sha256:"+strings.Repeat("0", 64), "accept this certificate")
		s.expect(s.ask("act", key), http.StatusOK, "n3 could not be reached")
		s.confirm(s.dialog("action=remove-node&node=n3", "refuse every certificate"), "2 nodes")
	})
}

func TestRevokeDialogs(t *testing.T) {
	files := certtest.New(t).Client("alice")
	var pasted string
	for _, name := range []string{files.Cert, files.Key} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		pasted += string(text)
	}
	withSite(t, func(s *site) {
		form := s.dialog("action=revoke-certificate", `method="post"`)
		form.Set("certificate", "sha256:12")
		s.expect(s.ask("act", form), http.StatusOK, "64 hexadecimal digits")
		form.Set("certificate", pasted)
		preview := s.ask("act", form)
		if s.expect(preview, http.StatusOK, "the certificate of alice"); strings.Contains(preview.Body.String(), "PRIVATE") {
			t.Error("the page repeats the private key")
		}
		s.expect(s.ask("revoked", nil), http.StatusOK, "Nothing is revoked")
		for _, m := range hidden.FindAllStringSubmatch(preview.Body.String(), -1) {
			form.Set(m[1], html.UnescapeString(m[2]))
		}
		s.confirm(form, "alice")
		undo := "action=accept-certificate&certificate=" + url.QueryEscape(form.Get("seen"))
		s.expect(s.ask("revoked", nil), http.StatusOK, undo)
		s.confirm(s.dialog(undo, "accept this certificate"), "Nothing is revoked")

		operator := console.WithVisitors(func(context.Context, history.TaskHub) console.Visitor { return console.Visitor{MayOperate: true} })
		s.handler = console.New(s.client, operator)
		for _, query := range []string{undo, "action=revoke-certificate", "action=remove-node&node=n9"} {
			s.dialog(query, "You need the role administer for all task hubs")
		}
	})
}
