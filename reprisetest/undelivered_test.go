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

// deskRounds has one execution for each letter. Each takes a payment and waits for an hour. "a" also takes an approval.
var deskRounds = reprise.NewOrchestrator[string, string]("desk.rounds")

func inRounds(t *testing.T, rounds string, test func(d deskTest)) {
	synctest.Test(t, func(t *testing.T) {
		r := desk()
		reprise.Bind(r, deskRounds, func(o *reprise.Orchestration, rounds string) (string, error) {
			approval := deskApprove.Receive(o)
			paid, err := deskPaid.Await(o)
			if err = errors.Join(err, o.Sleep(time.Hour)); err == nil && rounds[0] == 'a' {
				var u reprise.Asked[string, string]
				if u, err = approval.Await(o); err == nil {
					u.Reply("thanks", nil)
				}
			}
			if err == nil && len(rounds) > 1 {
				err = deskRounds.ContinueAsNew(o, rounds[1:])
			}
			return paid, err
		})
		n := reprisetest.Start(t, r, reprisetest.Retention(7*deskDay))
		d := deskTest{t, n, n.Client()}
		d.must(client.Run(d.Context(), d.c, deskRounds, rounds, client.WithID("order")))
		test(d)
	})
}

// items returns the names and the sizes of the data of all items of a kind, sorted.
func (d deskTest) items(kind history.UnhandledKind) (all []string) {
	d.Helper()
	for u, err := range d.c.Unhandled(d.Context(), history.UnhandledFilter{Kinds: []history.UnhandledKind{kind}}) {
		d.must(nil, err)
		all = append(all, fmt.Sprint(u.Operation, "/", len(u.Input)))
	}
	slices.Sort(all)
	return all
}

// outcome returns the status and the output of the order, and how many events it has not taken.
func (d deskTest) outcome() string {
	d.Helper()
	in, err := d.c.Status(d.Context(), "order")
	d.must(nil, err)
	return fmt.Sprint(in.Status, " ", string(in.Output), " ", history.CountUntakenEvents(in.Untaken))
}

func TestMessageIDsOfAllUnreadEventsAreFree(t *testing.T) {
	inRounds(t, "p", func(d deskTest) {
		const n = 3 * history.MaxUntaken
		payAll := func() {
			for i := range n {
				d.pay(fmt.Sprint(i))
				d.must(nil, client.Raise(d.Context(), d.c.WithMessageID(fmt.Sprint("equal-", i)), "order", deskPaid, "equal"))
			}
		}
		payAll()
		d.pass(deskDay)
		d.must(client.Run(d.Context(), d.c, deskOrder, "", client.WithID("order"), client.ReplaceExisting(history.Completed)))
		d.node.Crash()
		payAll()
		payAll()
		d.pass(deskDay)
		d.want("the next run", d.outcome(), fmt.Sprint(`Completed "equal" `, 2*n-2))
	})
}

func TestRestartFreesMessageIDsOfCarriedMessages(t *testing.T) {
	inRounds(t, "pa", func(d deskTest) {
		for range 2 {
			d.pay("first") // the input of the second execution has its effect
			d.pay("second")
			d.pass(time.Minute)
			d.must(client.Update(d.Context(), d.c.WithMessageID("m"), "order", deskApprove, "yes"))
			d.pass(deskDay)
			if d.want("the run", d.outcome(), `Completed "second" 0`); d.Failed() {
				return
			}
			d.must(d.c.Restart(d.Context(), "order", client.AllowRepeats()))
		}
	})
}

func TestRestartFreesMessageIDOfEventThatHasMovedOn(t *testing.T) {
	inRounds(t, "p", func(d deskTest) {
		d.pay("first")
		for range 2 {
			for range 2 {
				d.must(client.RunAndRaise(d.Context(), d.c.WithMessageID("m"), deskRounds, "p", deskPaid, "moved", client.WithID("order"), client.ReplaceExisting(history.Completed)))
			}
			d.pass(deskDay)
			d.want("the run", d.outcome(), `Completed "moved" 0`)
			d.must(d.c.Restart(d.Context(), "order", client.AllowRepeats()))
		}
	})
}

// Each event has its own name, so only the code knows which ones it has read.
func TestAllUnreadEventsAreKept(t *testing.T) {
	for _, end := range []string{"completes", "is terminated", "is terminated while suspended"} {
		t.Run(end, func(t *testing.T) {
			inRounds(t, "p", func(d deskTest) {
				var want []string
				for i := range 90 {
					text := "x"
					if i%3 == 0 {
						text = strings.Repeat("x", 600_000+i) // together more than a page
					}
					switch {
					case i == 40:
						d.pay("read")
					case i == 60 && strings.HasSuffix(end, "suspended"):
						d.must(nil, d.c.Suspend(d.Context(), "order", ""))
					}
					name := fmt.Sprint("note-", i)
					d.must(nil, client.Raise(d.Context(), d.c, "order", reprise.NewEvent[string](name), text))
					want = append(want, fmt.Sprint(name, "/", len(text)+2))
				}
				if d.pass(time.Minute); end != "completes" {
					d.must(nil, d.c.Terminate(d.Context(), "order", nil))
				}
				d.pass(deskDay)
				d.node.Crash()
				slices.Sort(want)
				same := func(what string, got []string) {
					d.want(what, fmt.Sprint(len(got), slices.Equal(got, want)), fmt.Sprint(len(want), true))
				}
				same("unread", d.items(history.UnhandledUnread))
				d.must(d.c.Restart(d.Context(), "order", client.AllowRepeats()))
				d.node.Crash()
				same("dropped", d.items(history.UnhandledEvent))
			})
		})
	}
}

func TestThousandsOfUnreadEventsAreKept(t *testing.T) {
	atDesk(t, func(d deskTest) {
		const n = 2500
		d.must(client.Run(d.Context(), d.c, deskOrder, "", client.WithID("nobody")))
		d.must(client.Execute(d.Context(), d.c, deskSend, 1+n))
		d.pass(deskDay)
		unread := d.items(history.UnhandledUnread)
		d.want("unread", len(unread), n)
		d.must(client.Run(d.Context(), d.c, deskOrder, "", client.WithID("nobody"), client.ReplaceExisting(history.Completed)))
		d.want("all are dropped events now", slices.Equal(d.items(history.UnhandledEvent), unread), true)
	})
}

func TestReplacementIsRefusedIfItWouldLoseEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, flood := desk(), reprise.NewOrchestrator[reprise.None, reprise.None]("desk.flood")
		reprise.Bind(r, flood, reprise.NoOutput(func(o *reprise.Orchestration, _ reprise.None) error {
			return deskPaid.Send(o, "order", strings.Repeat("x", 10<<20))
		}))
		n := reprisetest.Start(t, r)
		d := deskTest{t, n, n.Client()}
		d.must(client.Run(d.Context(), d.c, deskOrder, "", client.WithID("order")))
		d.pay("taken")
		for range 7 {
			d.must(client.Execute(d.Context(), d.c, flood, reprise.None{}))
		}
		d.pass(deskDay)
		_, err := d.c.Restart(d.Context(), "order", client.AllowRepeats())
		d.want(fmt.Sprint("refused with ", err), errors.Is(err, client.ErrInvalid), true)
		d.must(nil, d.c.Dismiss(d.Context(), history.Unhandled{Kind: history.UnhandledUnread, Entity: "order", Time: time.Now()}))
		d.must(client.Run(d.Context(), d.c, deskOrder, "", client.WithID("order"), client.ReplaceExisting(history.Completed)))
	})
}

func TestAllSkippedEventsAreKept(t *testing.T) {
	inRounds(t, "pp", func(d deskTest) {
		const n = 2 * history.MaxSkipped
		for _, number := range []int{1, 22} {
			for range n {
				d.must(nil, client.Raise(d.Context(), d.c, "order", reprise.NewEvent[int]("paid"), number))
			}
			d.pay(fmt.Sprint(number))
			d.pass(deskDay)
		}
		d.want("of the first execution", d.items(history.UnhandledEvent), slices.Repeat([]string{"paid/1"}, n))
		d.want("of the last one", d.items(history.UnhandledUnread), slices.Repeat([]string{"paid/2"}, n))
	})
}

func TestRecursivePurgeDeletesDroppedEventsOfDeletedChildren(t *testing.T) {
	for _, reused := range []bool{false, true} {
		t.Run(fmt.Sprint("reused=", reused), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, top := desk(), reprise.NewOrchestrator[reprise.None, reprise.None]("desk.top")
				reprise.Bind(r, top, reprise.NoOutput(func(o *reprise.Orchestration, _ reprise.None) error {
					_, err := deskTree.Call(o, "c", reprise.ChildID("nobody"))
					return errors.Join(err, o.Sleep(20*deskDay))
				}))
				n := reprisetest.Start(t, r, reprisetest.Retention(7*deskDay))
				d := deskTest{t, n, n.Client()}
				d.must(client.Run(d.Context(), d.c, top, reprise.None{}, client.WithID("top")))
				want := "[]"
				if d.pass(deskDay); reused { // then the event is not one of this tree
					d.must(client.Execute(d.Context(), d.c, deskTree, "c", client.WithID("nobody"), client.ReplaceExisting(history.Completed)))
					want = `[event nobody paid "0"]`
				}
				d.must(client.Execute(d.Context(), d.c, deskSend, 1))
				d.pass(20 * deskDay)
				d.want("runs", d.runs(), "[Completed]")
				d.must(d.c.Purge(d.Context(), "top", client.WithChildren()))
				d.unhandled(history.UnhandledFilter{}, want)
			})
		})
	}
}
