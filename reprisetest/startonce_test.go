//go:build long

package reprisetest_test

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
	"github.com/reprise-run/reprise/reprisetest"
)

func TestStartOnceUsesOnlyItsOwnOrchestrator(t *testing.T) {
	place, refund := reprise.NewOrchestrator[int, int]("place"), reprise.NewOrchestrator[int, int]("refund")
	amount, change := reprise.NewEvent[int]("amount"), reprise.NewUpdate[int, int]("change")
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, place, func(o *reprise.Orchestration, _ int) (int, error) { return amount.Await(o) })
		reprise.Bind(r, refund, func(*reprise.Orchestration, int) (int, error) { return -1, nil })
		node := reprisetest.Start(t, r)
		ctx, c, once := t.Context(), node.Client(), client.StartOnce("o1")
		refusesRefunds := func() {
			t.Helper()
			deliver := func(p client.Prepared, err error) error {
				return errors.Join(err, c.Deliver(ctx, p, client.Receipt{ID: p.Operation, Sent: time.Now()}))
			}
			errs := map[string]error{}
			_, errs["run"] = client.Run(ctx, c, refund, 0, once)
			_, errs["execute"] = client.Execute(ctx, c, refund, 0, once)
			_, errs["replace"] = client.Run(ctx, c, refund, 0, once, client.ReplaceExisting(history.Completed))
			_, errs["queue"] = client.Run(ctx, c, refund, 0, once, client.InQueue(onePerKey, "k"))
			_, errs["event"] = client.RunAndRaise(ctx, c.WithMessageID("m"), refund, 0, amount, 99, once, client.ReplaceExisting(history.Completed))
			_, _, errs["update"] = client.RunAndUpdate(ctx, c.WithMessageID("m"), refund, 0, change, 99, once)
			_, errs["event with WithID"] = client.RunAndRaise(ctx, c, refund, 0, amount, 99, client.WithID("o1"))
			errs["outbox"] = deliver(client.PrepareRun(ctx, c, refund, 0, once))
			errs["outbox with event"] = deliver(client.PrepareRunAndRaise(ctx, c, refund, 0, amount, 99, once))
			for way, err := range errs {
				if !errors.Is(err, client.ErrOtherOrchestrator) || errors.Is(err, client.ErrEnded) || !strings.Contains(err.Error(), `"place", not "refund"`) {
					t.Errorf("%s: %v", way, err)
				}
			}
		}
		if _, err := client.Run(ctx, c, place, 1, once); err != nil {
			t.Fatal(err)
		}
		refusesRefunds()
		if _, err := client.RunAndRaise(ctx, c, place, 2, amount, 7, once); err != nil {
			t.Fatal(err)
		}
		time.Sleep(48 * time.Hour) // simulated; the refund comes two days later
		refusesRefunds()
		if got, err := client.Execute(ctx, c, place.Version("2"), 1, once); got != 7 || err != nil {
			t.Errorf("the same order again: %d, %v", got, err)
		}
		if steps := node.Steps(); !slices.Equal(steps, []string{"place"}) {
			t.Errorf("%q have run", steps)
		}
		if _, err := client.Run(ctx, c, place, 0, client.StartOnce("")); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("without an ID: %v", err)
		}
	})
}

// An earlier message asks for another orchestrator, so it stays.
func TestMessageOfStartOnceMovesOnToItsOrchestrator(t *testing.T) {
	chat, other, said := reprise.NewOrchestrator[int, int]("chat"), reprise.NewOrchestrator[int, int]("other"), reprise.NewEvent[int]("said")
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		for _, d := range []reprise.Orchestrator[int, int]{chat, other} {
			reprise.Bind(r, d, func(o *reprise.Orchestration, _ int) (int, error) { return 0, o.Sleep(time.Minute) })
		}
		asker := reprise.NewOrchestrator[int, int]("asker")
		reprise.Bind(r, asker, func(o *reprise.Orchestration, _ int) (int, error) {
			return 0, reprise.StartAndSend(o, other, 1, said, 1, reprise.ChildID("c"), reprise.ReplaceCompleted())
		})
		ctx, c := t.Context(), reprisetest.Start(t, r).Client()
		_, started := client.Run(ctx, c, chat, 0, client.StartOnce("c"))
		_, first := client.Execute(ctx, c, asker, 0)
		time.Sleep(time.Second) // simulated; its message arrives
		_, second := client.RunAndRaise(ctx, c, chat, 2, said, 2, client.StartOnce("c"), client.ReplaceExisting(history.Completed))
		time.Sleep(90 * time.Second) // simulated; the first run ends
		in, err := c.Status(ctx, "c")
		if err = errors.Join(started, first, second, err); err != nil || in.Name != "chat" || string(in.Input) != "2" || len(in.Untaken) != 2 || !in.Untaken[1].Replaced {
			t.Errorf("the next run is %s(%s) with %v: %v", in.Name, in.Input, in.Untaken, err)
		}
	})
}
