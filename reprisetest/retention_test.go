//go:build long

package reprisetest

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

const week = 7 * 24 * time.Hour

// subscription pays in a child "first", and again a month later. Its node must have recorded both when it ends.
func subscription(t testing.TB, opts ...Option) *Node {
	r := reprise.NewRegistry()
	charge, pay := bindStep(r, "charge", doNothing), reprise.NewOrchestrator[string, string]("pay")
	reprise.Bind(r, pay, func(o *reprise.Orchestration, month string) (string, error) { return charge.Call(o, month) })
	subscribe := reprise.NewOrchestrator[none, string]("subscribe")
	reprise.Bind(r, subscribe, func(o *reprise.Orchestration, _ none) (string, error) {
		if _, err := pay.Call(o, "May", reprise.ChildID("first")); err != nil {
			return "", err
		}
		if err := o.Sleep(4 * week); err != nil {
			return "", err
		}
		return pay.Call(o, "June")
	})
	n := Start(t, r, append(opts, Patience(52*week))...)
	_, err := client.Execute(t.Context(), n.Client(), subscribe, none{}, client.WithID("subscription"))
	if got := slices.Compact(Inputs(n, charge)); !n.Disturbed() && (err != nil || !slices.Equal(got, []string{"May", "June"})) {
		t.Errorf("charged for %q: %v", got, err)
	}
	return n
}

func TestRetention(t *testing.T) {
	for name, c := range map[string]struct {
		opts []Option
		stay time.Duration // 0: for ever
	}{
		"default": {nil, history.DefaultHubSettings().Retain.Completed},
		"an hour": {[]Option{Retention(time.Hour)}, time.Hour},
		"none":    {[]Option{Retention(0)}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := subscription(t, c.opts...)
				purge := time.Now().Add(c.stay)
				if c.stay == 0 {
					purge = purge.Add(52 * week)
				}
				n.Crash()
				time.Sleep(time.Until(purge) - time.Minute) // simulated
				if _, err := n.Client().Status(t.Context(), "subscription"); err != nil {
					t.Errorf("before its time: %v", err)
				}
				time.Sleep(2 * time.Minute) // simulated
				if _, err := n.Client().Status(t.Context(), "subscription"); errors.Is(err, client.ErrNotFound) != (c.stay > 0) {
					t.Errorf("after its time: %v", err)
				}
			})
		})
	}
}

// A stall lets the retention of a child end before its parent has seen the result.
func TestExploreWithPurgedRuns(t *testing.T) {
	if report := explore(t, *firstSeed, func(t testing.TB) { subscription(t) }, AllFaults(), StallRuns(2*week), Runs(*seeds)); report != "" {
		t.Error(report)
	}
}

func TestFailedTestIsToldOfPurges(t *testing.T) {
	const hint = "pass reprisetest.Retention(0) to Start"
	reads := func(id history.InstanceID, opts ...Option) string {
		return explore(t, 1, func(t testing.TB) {
			if _, err := subscription(t, opts...).Client().Status(t.Context(), id); err != nil {
				t.Error(err)
			}
		}, Runs(1))
	}
	wantParts(t, reads("first"), "no such instance", "purges a run 168h0m0s after it has completed", hint)
	for _, stay := range []time.Duration{0, 5 * week} {
		if report := reads("misspelt", Retention(stay)); !strings.Contains(report, "no such instance") || strings.Contains(report, hint) {
			t.Errorf("with a retention of %v: %s", stay, report)
		}
	}
}
