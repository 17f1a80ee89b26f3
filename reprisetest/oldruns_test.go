//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/timeline"
)

// underEachRules is bothWays, and also runs the test in the node for runs that began under old rules.
func underEachRules(t *testing.T, test func(t *testing.T, start starter, rules rules)) {
	bothWays(t, func(t *testing.T, start starter) { test(t, start, newRules) })
	t.Run(string(oldRules), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, startInNode, oldRules) }) })
}

var (
	// courier delivers a parcel for each event, and gives it one second. It returns how each delivery has ended. The
	// event "next" then continues it as new, and "last" ends it. "lost" does so after a step that fails the first time.
	courier        = reprise.NewOrchestrator[[]string, []string]("courier")
	courierDeliver = reprise.NewActivity[reprise.None, string]("courier.deliver")
)

// couriers shows the rules of a run: only today's wait for a call that ignores its cancellation.
func couriers(rules rules) *reprise.Registry {
	r := rules.registry()
	search := bindFailsOnce(r)
	reprise.Bind(r, courierDeliver, func(context.Context, reprise.None) (string, error) {
		time.Sleep(3 * time.Second) // simulated
		return "delivered", nil
	})
	reprise.Bind(r, courier, func(o *reprise.Orchestration, ends []string) ([]string, error) {
		for {
			then, err := statement.Await(o)
			if err == nil && then == "lost" {
				_, err = search.Call(o, reprise.None{})
			}
			if err != nil {
				return nil, err
			}
			end, err := reprise.WithTimeout(o, time.Second, courierDeliver.Start(o, reprise.None{}))
			if errors.Is(err, reprise.ErrTimeout) {
				end = "late"
			} else if err != nil {
				return nil, err
			}
			switch ends = append(ends, end); then {
			case "next":
				return nil, courier.ContinueAsNew(o, ends)
			case "last", "lost":
				return ends, nil
			}
		}
	})
	return r
}

// sendCourier raises an event, and lets the delivery end.
func sendCourier(t *testing.T, c *client.Client, id history.InstanceID, then string) {
	t.Helper()
	succeeds(t, client.Raise(t.Context(), c, id, statement, then))
	time.Sleep(10 * time.Second) // simulated
}

func wantDeliveries(t *testing.T, c *client.Client, id history.InstanceID, want ...string) {
	t.Helper()
	if got, err := client.Attach(c, courier, id).Result(t.Context()); err != nil || !slices.Equal(got, want) {
		t.Errorf("%s has returned %q, %v; want %q", id, got, err, want)
	}
}

// wantOpen checks how many runs are open, and how many of them have old rules.
func wantOpen(t *testing.T, c *client.Client, open, old int64) {
	t.Helper()
	time.Sleep(5 * time.Second) // simulated; new runs take their first turn
	if uses, err := c.CodeInUse(t.Context()); err != nil || len(uses) != 1 || uses[0].Open != open || uses[0].OldRules() != old {
		t.Fatalf("in use: %+v, %v; want %d open runs, %d of them with old rules", uses, err, open, old)
	}
}

func TestOldRulesLastThroughAKillUntilContinueAsNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := reprisetest.Start(t, couriers(oldRules), reprisetest.Nodes(3))
		c := n.Client()
		_, err := client.Run(t.Context(), c, courier, nil, client.WithID("old"))
		succeeds(t, err)
		sendCourier(t, c, "old", "")

		n.Deploy(couriers(newRules))
		for _, name := range []string{"n1", "n2", "n3"} {
			n.Kill(name)
			n.Restart(name)
		}
		_, err = client.Run(t.Context(), c, courier, nil, client.WithID("new"))
		succeeds(t, err)
		victim := n.Leader("old")
		n.Kill(victim)
		sendCourier(t, c, "old", "")
		wantOpen(t, c, 2, 1)
		sendCourier(t, c, "old", "next")
		wantOpen(t, c, 2, 0)

		n.Restart(victim)
		n.Kill(n.Leader("old"))
		sendCourier(t, c, "old", "last")
		sendCourier(t, c, "new", "last")
		wantDeliveries(t, c, "old", "late", "late", "late", "delivered")
		wantDeliveries(t, c, "new", "delivered")
	})
}

// A rewind and a fork keep the rules of a run. A restart begins a new one.
func TestRulesThroughRepairs(t *testing.T) {
	for rules, want := range map[rules]string{newRules: "delivered", oldRules: "late"} {
		t.Run(string(rules), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := reprisetest.Start(t, couriers(rules))
				c, ctx := n.Client(), t.Context()
				_, err := client.Run(ctx, c, courier, nil, client.WithID("a"))
				succeeds(t, err)
				sendCourier(t, c, "a", "")
				waiting, err := c.Status(ctx, "a")
				succeeds(t, err)
				if report, err := preflight.Run(ctx, c, couriers(newRules)); err != nil || report.WouldPark != 0 {
					t.Errorf("preflight: %+v, %v", report, err)
				}
				n.Deploy(couriers(newRules))
				n.Crash()

				sendCourier(t, c, "a", "lost")
				succeeds(t, c.Rewind(ctx, "a", ""))
				wantDeliveries(t, c, "a", want, want)
				line, err := c.Timeline(ctx, "a", timeline.Query{})
				if err != nil || rules == newRules && slices.ContainsFunc(line.Rows, func(r timeline.Row) bool { return r.Task == 0 }) {
					t.Errorf("the timeline shows the record of the rules: %+v, %v", line.Rows, err)
				}

				_, forked := c.ForkWith(ctx, "a", int(waiting.HistoryEvents), client.ForkOptions{ID: "b", Undone: history.Undone("").AllowRepeats()})
				_, restarted := c.Restart(ctx, "a", client.AllowRepeats())
				succeeds(t, forked, restarted)
				sendCourier(t, c, "a", "last")
				sendCourier(t, c, "b", "last")
				wantDeliveries(t, c, "a", "delivered")
				wantDeliveries(t, c, "b", want, want)
			})
		})
	}
}
