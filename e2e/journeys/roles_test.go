//go:build long

package journeys

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/schedule"
)

// Each action is done by the caller with the fewest rights that suffice. The caller before is told which role is missing.
func TestRolesForEachAction(t *testing.T) {
	dose.ProofOnly(t, "starts a browser")
	k := openBank(t)
	for id, customer := range map[history.InstanceID]string{
		"a": "Ann", "b": "Bob", "c": "Carl", "d": "Dora", "failed": "Nobody", "x": "Nobody", "y": "Nobody", "parked": "Bug", "retries": "Suspect",
	} {
		k.apply(id, customer)
	}
	c, ctx := k.Client(), t.Context()
	must(t, c.Schedules().Create(ctx, schedule.Spec{Name: "s", Cron: "0 2 * * *", Target: schedule.Target{Entity: "@diary@s", Operation: "enter", Input: []byte(`""`)}}))
	_, err := c.Queues().Change(ctx, history.QueueChange{Queue: "q", PerKey: new(1)})
	must(t, err)
	_, err = c.Limiters().Change(ctx, history.LimiterChange{Limiter: "l", Set: history.RateSettings{Calls: &history.Quota{Amount: 1, Window: time.Second}}})
	must(t, err)

	must(t, c.Suspend(ctx, "d", ""))
	must(t, client.Signal(ctx, c, diary.Key("liar"), enter, "lie"))
	must(t, c.Schedules().Create(ctx, schedule.Spec{Name: "paused", Cron: "0 2 * * *", Target: schedule.Target{Orchestration: loan.Name(), Input: []byte(`""`)}}))
	must(t, c.Schedules().Pause(ctx, "paused", ""))
	_, err = c.Queues().Change(ctx, history.QueueChange{Queue: "paused", PerKey: new(1), Paused: new(true)})
	must(t, err)
	retries, err := c.Status(ctx, "retries")
	must(t, err)

	type action struct {
		query  string
		fields []string
	}
	data := []string{"data", `"x"`}
	levels := []struct {
		caller, refusal string
		actions         []action
	}{
		{"reader", "", []action{{"action=query&id=a&name=rating", nil}}},
		{"operator", "the role operate in", []action{
			{"action=start", []string{"name", loan.Name(), "data", `"Dora"`}},
			{"action=update&id=a&name=comment", data}, {"action=raise&id=a&event=other", data},
			{"action=suspend&id=a", nil}, {"action=cancel&id=b", nil}, {"action=terminate&id=c", nil},
			{"action=resume&id=d", nil}, {"action=let-fail&id=parked", nil}, {fmt.Sprint("action=retry&id=retries&task=", *retries.Causes[0].Task), nil}, {"action=dismiss&id=@diary@liar", nil},
			{"schedule=paused&action=resume", nil}, {"queue=paused&action=resume", nil},
			{"action=rewind&id=failed", nil}, {"action=restart&id=x&new-id=yes&undone=%2Brepeats", nil}, {"action=rewind&id-prefix=y", nil},
			{"id=@diary@a&operation=enter", data}, {"id=@diary@a&operation=enter&action=call", data},
			{"schedule=s&action=trigger", nil}, {"schedule=s&action=backfill&from=3d&to=0", nil}, {"schedule=s&action=pause", nil},
			{"queue=q&action=pause", nil}, {"queue=q&action=limits", []string{"per-key", "2"}},
			{"limiter=l&action=hold", nil}, {"limiter=l&action=open", nil}, {"limiter=l&action=rates", []string{"calls", "5/s"}},
		}},
		{"admin", "the role administer in", []action{{"action=purge&id=x", nil}, {"action=purge&id-prefix=c", nil}}},
		{"root", "the role administer for all", []action{
			{"action=expiry&stay=30d", nil}, {"action=undo-drain&node=n1", nil}, {"action=freeze", nil}, {"action=thaw", nil},
		}},
	}
	// These need a state or a cluster that the bank lacks, so nobody confirms them here.
	onlyRefused := map[string][]string{
		"operator": {"action=canary", "action=end-canary", "action=withdraw", "action=readmit", "action=move-runs", "action=raise&id=a"},
		"root":     {"action=drain&node=n1", "action=replace&node=n1", "action=remove-node&node=n1&force=yes", "action=revoke-certificate", "action=accept-certificate"},
	}

	b := browse(t, k.ConsoleURL())
	for i, level := range levels {
		k.signIn(b, level.caller)
		for _, a := range level.actions {
			b.open(k.ConsoleURL() + "act?" + a.query)
			if b.count("#confirm") == 0 {
				t.Fatalf("%s cannot confirm %s: %s", level.caller, a.query, eval[string](b, "main.innerText"))
			}
			if b.confirm(a.fields...); b.count("#confirm, #refusal, .empty [role=alert]") > 0 {
				t.Errorf("%s has confirmed %s, and gets: %s", level.caller, a.query, eval[string](b, "main.innerText"))
			}
		}
		if i == len(levels)-1 {
			break
		}
		next := levels[i+1]
		refused := onlyRefused[next.caller]
		for _, a := range next.actions {
			refused = append(refused, a.query)
		}
		for _, query := range refused {
			b.open(k.ConsoleURL() + "act?" + query)
			if page := eval[string](b, "main.innerText"); !strings.Contains(page, "You need "+next.refusal) || b.count("#confirm") > 0 {
				t.Errorf("%s opens %s, and gets: %s", level.caller, query, page)
			}
		}
		b.open(k.ConsoleURL())
		b.click("form[action='/sign-out'] button")
	}
}
