//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// isolatingFile returns an access file, and a token that reads the task hub "quiet".
func isolatingFile(t *testing.T) (file, token string) {
	token, hash := access.NewToken()
	file = filepath.Join(t.TempDir(), "access.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "isolate-task-hubs: true\ncallers: [{name: team, token: %q, roles: {quiet: read}}]", hash), 0o600); err != nil {
		t.Fatal(err)
	}
	return file, token
}

func TestIsolationKeepsErrorsOfLeadersInTheLog(t *testing.T) {
	file, _ := isolatingFile(t)
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) {
			c.AccessFile, c.TuneLeader = file, func(l *leader.Config) { l.Log = failingLog{l.Log} }
		}
		a := w.start("a", 1)
		if _, err := a.StartInstance(w.within(10*time.Second), startOf("chain", "c", 1)); err == nil {
			t.Fatal("the node leads")
		}
		if _, text := asked(a, "/readyz"); !strings.Contains(text, "failed to lead") || strings.Contains(text, "too old") || !strings.Contains(w.logged(), "too old") {
			t.Errorf("a probe reads %q, and the log has %q", text, w.logged())
		}
	})
}

// The task hub "busy" takes all slots. The team of "quiet" learns that, but no name.
func TestIsolatedTeamSeesNoNameOfAFullNode(t *testing.T) {
	file, token := isolatingFile(t)
	bubble(t, func(t *testing.T, w *testCluster) {
		s := newHangingService(w, func(c *cluster.Config) { c.Activities, c.AccessFile = 2, file })
		w.three()
		a := w.nodes["a"]
		s.hang("busy", serviceCalls{Activity: "service-0", Calls: 9})
		s.explains(s.hang("busy", serviceCalls{Activity: "service-0", Calls: 1}), `activity "service-0" of task hub "busy" has 2`)
		for range 4 { // in several partitions
			ref := s.call("quiet", serviceCalls{Activity: "service-1", Calls: 1})
			for range 20 {
				time.Sleep(330 * time.Millisecond) // nodes refuse the attempts of both task hubs meanwhile
				why, whyErr := a.Why(t.Context(), ref)
				now, err := a.Overview(t.Context(), ref.Hub)
				told := fmt.Sprint(why, now.Troubles, w.status(a, ref).Waiting)
				if whyErr != nil || err != nil || !strings.Contains(told, "task hubs") || strings.Contains(told, `"busy"`) || strings.Contains(told, "service-0") {
					t.Fatalf("the team is told %s (%v, %v)", told, whyErr, err)
				}
			}
		}
		w.drain("a", "b", `b runs 2 attempts of the activity "service-0"`)

		team, admission, err := a.Access().Admit(t.Context(), access.Call{Credentials: access.Credentials{Token: token}, Needs: api.Need{Where: api.Somewhere}})
		defer admission.End("ok", api.Subject{})
		d, describeErr := a.Describe(team)
		cost, costErr := a.SafeToStop(team, "b")
		if err := errors.Join(err, describeErr, costErr); err != nil {
			t.Fatal(err)
		}
		for _, lines := range [][]string{nodeIn(d, "b").DrainWaitsFor, cost.Activities} {
			if len(lines) != 1 || strings.Contains(lines[0], "service-0") {
				t.Errorf("the team is told %q", lines)
			}
		}
		s.recovers()
	})
}

func TestLimiterMetricsFollowTheOwner(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		limiter := reprise.NewLimiter("bank", reprise.AtMost(1, time.Second))
		pay := reprise.NewActivity[int, int]("pay", reprise.Uses(limiter), reprise.Retry(2, time.Second))
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("payer"), func(o *reprise.Orchestration, in int) (int, error) { return pay.Call(o, in) })
			reprise.Bind(r, pay, func(ctx context.Context, in int) (int, error) {
				if reprise.Attempt(ctx).Number == 1 {
					return 0, reprise.HoldAll(reprise.NewError("refused", "too many requests"), 5*time.Second)
				}
				return in, nil
			})
		}
		w.three()
		want := func(metrics map[string]float64) {
			t.Helper()
			time.Sleep(30 * time.Second) // until the partitions have asked the owner
			for _, n := range w.nodes {
				got := gathered(t, n)
				for name := range metrics {
					metrics[name] -= got["reprise_taskhub_"+name]
				}
			}
			for name, missing := range metrics {
				if missing != 0 {
					t.Errorf("%s is off by %v", name, -missing)
				}
			}
		}
		a := w.nodes["a"]
		w.run(a, a, startOf("payer", "first", 0))
		want(map[string]float64{"limiter_permits_total": 2, "limiter_holds_total": 1, "limiter_held": 0, "limiter_waiting": 0, "instances_open": 0})
		if _, err := a.ChangeLimiter(t.Context(), "default", history.LimiterChange{Limiter: "bank", Hold: true}, api.RequestIdentity{}); err != nil {
			t.Fatal(err)
		}
		for i := range 5 {
			w.launch(a, startOf("payer", fmt.Sprint("p", i), 0))
		}
		for _, node := range []string{"a", "b", "c"} {
			w.crash(node)
			want(map[string]float64{"limiter_held": 1, "limiter_waiting": 5, "instances_open": 5})
			w.start(node, 3)
			w.serving(node)
		}
	})
}
