//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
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

// The timer of the successor has the same number and the same time as the one that was canceled.
func TestSuccessorOfAnEntityIsBilledOnceOnTheSameDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, payday := desk(), time.Now().Add(10*deskDay)
		join := reprise.NewOperation[reprise.None, reprise.None](deskPlan, "join")
		reprise.Bind(r, join, func(e *reprise.EntityContext, bills *int, _ reprise.None) (reprise.None, error) {
			*bills = 1
			return reprise.None{}, deskBill.Signal(e, deskPlan.Key("ann"), reprise.None{}, reprise.SignalAt(payday))
		})
		n := reprisetest.Start(t, r)
		d := deskTest{t, n, n.Client()}
		for _, name := range []string{"join", "quit", "join"} {
			d.must(client.Execute(d.Context(), d.c, deskChange, []string{name}))
			d.pass(time.Hour)
		}
		d.pass(11 * deskDay)
		got, _, err := client.ReadEntity(d.Context(), d.c, deskPlan.Key("ann"))
		d.must(nil, err)
		d.want("bills", got, 2)
	})
}

func TestRecursivePurgeOfARunThatRetentionHasDeleted(t *testing.T) {
	for name, opts := range map[string][]client.StartOption{"chosen ID": {client.WithID("top")}, "random ID": nil} {
		t.Run(name, func(t *testing.T) {
			atDesk(t, func(d deskTest) {
				top, err := client.Run(d.Context(), d.c, deskTree, "cfcf", opts...)
				d.must(nil, err)
				d.must(client.Run(d.Context(), d.c, deskTree, "ccf", client.WithID("other")))
				d.pass(8 * deskDay)
				d.want("before", d.runs(), "[Failed Failed Failed]")
				d.must(d.c.Purge(d.Context(), top.ID(), client.WithChildren()))
				d.want("left, of the other tree", d.runs(), "[Failed]")
				_, err = d.c.Purge(d.Context(), top.ID(), client.WithChildren())
				d.want("a second purge finds nothing", errors.Is(err, client.ErrNotFound), true)
			})
		})
	}
}

// The status lists only the oldest ones. A run that has continued as new leaves most others out of its history.
func TestManyUnreadEventsKeepTheirData(t *testing.T) {
	for _, continued := range []bool{false, true} {
		t.Run(fmt.Sprint("continued=", continued), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, loop := desk(), reprise.NewOrchestrator[bool, reprise.None]("desk.loop")
				reprise.Bind(r, loop, reprise.NoOutput(func(o *reprise.Orchestration, again bool) error {
					if again {
						return loop.ContinueAsNew(o, false)
					}
					_, err := deskPaid.Await(o)
					return errors.Join(err, o.Sleep(time.Hour))
				}))
				n := reprisetest.Start(t, r)
				d := deskTest{t, n, n.Client()}
				d.must(client.Run(d.Context(), d.c, loop, continued, client.WithID("order")))
				var want []string
				for i := range 3 * history.MaxUntaken {
					d.pass(time.Second)
					text := fmt.Sprint(i, strings.Repeat("x", 20_000)) // they need several pieces
					if d.must(nil, client.Raise(d.Context(), d.c, "order", deskPaid, text)); i > 0 {
						want = append(want, fmt.Sprint(i, "/", len(text)+2))
					}
				}
				data := func(kind history.UnhandledKind) (all []string) {
					for u, err := range d.c.Unhandled(d.Context(), history.UnhandledFilter{Kinds: []history.UnhandledKind{kind}}) {
						d.must(nil, err)
						all = append(all, fmt.Sprint(strings.Trim(string(u.Input), `"x`), "/", len(u.Input)))
					}
					return all
				}
				d.pass(deskDay)
				n.Crash()
				d.want("unread", data(history.UnhandledUnread), want)
				d.must(client.Run(d.Context(), d.c, loop, false, client.WithID("order"), client.ReplaceExisting(history.Completed)))
				slices.Reverse(want)
				d.want("dropped by a replacement", data(history.UnhandledEvent), want)
			})
		})
	}
}
