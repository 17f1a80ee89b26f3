//go:build long

package nodetest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// Two replicas have one token, which expires. Their streams are on n1, and a load balancer brings their answers to n2.
func TestAnswersThroughAnotherNodeWhenATokenExpires(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.yaml")
	bubble(t, func(t *testing.T, w *testCluster) {
		old, oldHash := access.NewToken()
		fresh, freshHash := access.NewToken()
		end := time.Now().Add(time.Minute)
		rules := fmt.Sprintf("callers: [{name: shop, roles: {default: work}, token: [{hash: %q, expires: %s}, %q]}]", oldHash, end.Format(time.RFC3339), freshHash)
		if err := os.WriteFile(file, []byte(rules), 0o600); err != nil {
			t.Fatal(err)
		}
		w.configure = func(c *cluster.Config) { c.AccessFile = file }
		n1, n2 := w.start("n1", 2), w.start("n2", 2)
		w.ready()
		admit := func(n *testNode, token string, long bool) context.Context {
			ctx, a, err := n.Access().Admit(t.Context(), access.Call{Credentials: access.Credentials{Token: token}, Needs: api.Need{Role: api.RoleWork}, TaskHub: "default", Long: long})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { a.End("", api.Subject{}) })
			return ctx
		}
		stale := w.puppetIn(admit(n1, old, true), "n1", workers.Hello{})
		w.submit(startOf("script", "a", 0))
		stale.decide(stale.next(), taskAction(1, "slow", ""), taskAction(2, "slow", ""))
		refused, running := stale.next(), stale.next()

		renewed := w.puppetIn(admit(n1, old, true), "n1", workers.Hello{Request: &dt.GetWorkItemsRequest{}})
		pass(time.Second)
		w.submit(startOf("script", "b", 0))
		stale.node = n2
		var it *dt.WorkItem
		select {
		case it = <-renewed.items:
		case it = <-stale.items: // an abandoned item goes to the other worker
			stale.must(stale.say(history.OrchestratorWork, it.CompletionToken, nil))
			it = renewed.next()
		}
		m := &dt.OrchestratorResponse{InstanceId: "b", Actions: []*dt.OrchestratorAction{endAction(history.Completed, "1")}}
		renewed.must(n2.AnswerWorkItem(admit(n2, fresh, false), workers.Answer{From: renewed.from, Kind: history.OrchestratorWork, Token: it.CompletionToken, Message: m}))
		pass(time.Until(end) + time.Minute)
		if len(renewed.ended)+len(stale.ended)+len(renewed.items) > 0 {
			t.Fatal("a stream has ended, or an activity runs again")
		}

		stale.must(n2.AnswerRefused(t.Context(), workers.Answer{From: stale.from, Token: refused.CompletionToken}, nil))
		pass(time.Minute)
		if got, want := renewed.next().GetActivityRequest().GetTaskId(), refused.GetActivityRequest().GetTaskId(); got != want {
			t.Errorf("task %d runs again, want %d", got, want)
		}
		renewed.getsNothing()
		stale.finish(running, "1")
		if got := lastNew(renewed.next()).GetTaskCompleted(); got.GetTaskScheduledId() != running.GetActivityRequest().GetTaskId() {
			t.Errorf("the other activity ended with %v", got)
		}
		if strings.Contains(w.logged(), fresh) {
			t.Error("the log has a token")
		}
	})
}
