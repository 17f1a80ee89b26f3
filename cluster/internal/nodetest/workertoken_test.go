//go:build long

package nodetest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
)

// A worker keeps its activity beyond the end of its token. New work waits meanwhile, and says why.
func TestWorkWaitsForAnExpiredWorker(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.yaml")
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		token, hash := access.NewToken()
		rules := fmt.Appendf(nil, "callers: {name: a, roles: {default: work}, token: {hash: %s, expires: %s}}", hash, time.Now().Add(time.Minute).Format(time.RFC3339))
		if err := os.WriteFile(file, rules, 0o600); err != nil {
			t.Fatal(err)
		}
		control, err := access.Open(access.Config{File: file})
		if err != nil {
			t.Fatal(err)
		}
		call := access.Call{Credentials: access.Credentials{Token: token}, Needs: api.Need{Role: api.RoleWork}, TaskHub: "default", Long: true}
		ctx, admission, err := control.Admit(t.Context(), call)
		if err != nil {
			t.Fatal(err)
		}
		defer admission.End("", api.Subject{})
		p := w.puppetIn(ctx, "n2", workers.Hello{})
		w.submit(startOf("script", w.idLedBy("n1", "first"), 0))
		p.decide(p.next(), taskAction(1, "foreign", ""))
		activity := p.next()

		time.Sleep(2 * time.Minute) // beyond the token and the grace
		second := w.submit(startOf("script", w.idLedBy("n3", "second"), 0))
		p.getsNothing()
		why, err := w.nodes["n1"].Why(w.within(time.Minute), second)
		if err != nil || !strings.Contains(fmt.Sprint(why.Sentences), "the tokens of its workers have expired") {
			t.Errorf("why says %v: %v", why.Sentences, err)
		}

		p.finish(activity, "1")
		<-p.ended
		p = w.puppet("n2", workers.Hello{})
		if a, b := p.next(), p.next(); a.GetOrchestratorRequest() == nil || b.GetOrchestratorRequest() == nil {
			t.Errorf("the worker gets %v and %v, want a turn of each instance", a, b)
		}
	})
}
