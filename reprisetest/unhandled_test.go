//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	deskPaid    = reprise.NewEvent[string]("paid")
	deskApprove = reprise.NewUpdate[string, string]("approve")
	// deskOrder takes one payment, and ends an hour later. It fails if its input says so.
	deskOrder = reprise.NewOrchestrator[string, string]("desk.order")
	// deskReview takes one approval.
	deskReview = reprise.NewOrchestrator[string, string]("desk.review")
	// deskSend sends so many payments to the ID "nobody".
	deskSend = reprise.NewOrchestrator[int, reprise.None]("desk.send")
	// deskTree starts a chain of descendants, one for each letter. The one for "f" fails, and the one for "w" waits.
	deskTree = reprise.NewOrchestrator[string, reprise.None]("desk.tree")

	deskPlan      = reprise.NewEntity[int]("desk.plan") // counts the bills
	deskSubscribe = reprise.NewOperation[reprise.None, reprise.None](deskPlan, "subscribe")
	deskBill      = reprise.NewOperation[reprise.None, reprise.None](deskPlan, "bill")
	deskQuit      = reprise.NewOperation[reprise.None, reprise.None](deskPlan, "quit")
	deskPause     = reprise.NewOperation[reprise.None, reprise.None](deskPlan, "pause")
	deskRefuse    = reprise.NewOperation[string, reprise.None](deskPlan, "refuse")
	// deskChange sends all the operations at once, so that one run of the entity can take them.
	deskChange = reprise.NewOrchestrator[[]string, reprise.None]("desk.change")
)

const deskDay = 24 * time.Hour

func desk() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, deskOrder, func(o *reprise.Orchestration, then string) (string, error) {
		paid, err := deskPaid.Await(o)
		if err == nil {
			err = o.Sleep(time.Hour)
		}
		if then == "fail" {
			err = errors.New("out of stock")
		}
		return paid, err
	})
	reprise.Bind(r, deskReview, func(o *reprise.Orchestration, _ string) (string, error) {
		u, err := deskApprove.Receive(o).Await(o)
		if err == nil {
			u.Reply("thanks", nil)
		}
		return "approved", err
	})
	reprise.Bind(r, deskSend, reprise.NoOutput(func(o *reprise.Orchestration, n int) (err error) {
		for i := range n {
			err = errors.Join(err, deskPaid.Send(o, "nobody", fmt.Sprint(i)))
		}
		return err
	}))
	reprise.Bind(r, deskTree, reprise.NoOutput(func(o *reprise.Orchestration, chain string) error {
		if len(chain) > 1 {
			_, _ = deskTree.Call(o, chain[1:]) // the parent does not depend on it
		}
		switch chain[0] {
		case 'f':
			return errors.New("declined")
		case 'w':
			return o.Sleep(14 * deskDay)
		}
		return nil
	}))
	later := func(e *reprise.EntityContext, op reprise.Operation[int, reprise.None, reprise.None]) (reprise.None, error) {
		return reprise.None{}, op.Signal(e, deskPlan.Key("ann"), reprise.None{}, reprise.SignalAt(e.Now().Add(30*deskDay)))
	}
	bill := func(e *reprise.EntityContext, bills *int, _ reprise.None) (reprise.None, error) {
		*bills++
		return later(e, deskBill)
	}
	reprise.Bind(r, deskSubscribe, bill)
	reprise.Bind(r, deskBill, bill)
	reprise.Bind(r, deskQuit, func(e *reprise.EntityContext, _ *int, _ reprise.None) (reprise.None, error) {
		e.Delete()
		return reprise.None{}, nil
	})
	reprise.Bind(r, deskPause, func(e *reprise.EntityContext, _ *int, _ reprise.None) (reprise.None, error) {
		e.Delete()
		return later(e, deskSubscribe)
	})
	reprise.Bind(r, deskRefuse, func(*reprise.EntityContext, *int, string) (reprise.None, error) {
		return reprise.None{}, errors.New("no")
	})
	reprise.Bind(r, deskChange, reprise.NoOutput(func(o *reprise.Orchestration, names []string) (err error) {
		for _, name := range names {
			err = errors.Join(err, reprise.NewOperation[reprise.None, reprise.None](deskPlan, name).Signal(o, deskPlan.Key("ann"), reprise.None{}))
		}
		return err
	}))
	return r
}

// deskTest is a node in simulated time, with the retention of production.
type deskTest struct {
	*testing.T
	node *reprisetest.Node
	c    *client.Client
}

func atDesk(t *testing.T, test func(d deskTest)) {
	synctest.Test(t, func(t *testing.T) {
		n := reprisetest.Start(t, desk(), reprisetest.Retention(7*deskDay))
		test(deskTest{t, n, n.Client()})
	})
}

func (d deskTest) must(_ any, err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

// pass lets simulated time pass.
func (deskTest) pass(d time.Duration) { time.Sleep(d) }

// pay sends a payment to the order. Its text is also its message ID.
func (d deskTest) pay(text string) {
	d.Helper()
	d.must(nil, client.Raise(d.Context(), d.c.WithMessageID(text), "order", deskPaid, text))
}

func (d deskTest) want(what string, got, want any) {
	d.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		d.Errorf("%s: got %.300v, want %v", what, fmt.Sprint(got), want)
	}
}

// troubles returns the groups of the overview with their counts.
func (d deskTest) troubles() (all []string) {
	d.Helper()
	o, err := d.c.Overview(d.Context())
	d.must(nil, err)
	for _, t := range o.Troubles {
		all = append(all, fmt.Sprint(t.Kind, ":", t.Count))
	}
	return all
}

func (d deskTest) storedBytes() int64 {
	d.Helper()
	hubs, err := d.c.TaskHubs(d.Context())
	d.must(nil, err)
	var sum int64
	for _, hub := range hubs {
		sum += hub.Bytes
	}
	return sum
}

func (d deskTest) runs() (all []history.Status) {
	d.Helper()
	for in, err := range d.c.List(d.Context(), client.Filter{}) {
		d.must(nil, err)
		all = append(all, in.Status)
	}
	return all
}

// unhandled compares a list, and returns it.
func (d deskTest) unhandled(filter history.UnhandledFilter, want string) (all []history.Unhandled) {
	d.Helper()
	var got []string
	for u, err := range d.c.Unhandled(d.Context(), filter) {
		d.must(nil, err)
		all, got = append(all, u), append(got, fmt.Sprintf("%s %s %s %s", u.Kind, u.Entity, u.Operation, u.Input))
	}
	d.want("unhandled", got, want)
	return all
}

func TestListOfUnreadEventsHasPages(t *testing.T) {
	atDesk(t, func(d deskTest) {
		for i := range 30 {
			id := history.InstanceID(fmt.Sprint("order-", i))
			d.must(client.Run(d.Context(), d.c, deskOrder, "", client.WithID(id)))
			for range 1 + history.MaxUntaken + 2 {
				d.must(nil, client.Raise(d.Context(), d.c, id, deskPaid, string(id)))
			}
		}
		d.pass(deskDay)
		var all []history.Unhandled
		var count int64
		for u, err := range d.c.Unhandled(d.Context(), history.UnhandledFilter{}) {
			if d.must(nil, err); u.More == 0 {
				d.want("data", string(u.Input), `"`+u.Entity+`"`)
			}
			all, count = append(all, u), count+max(u.More, 1)
		}
		d.want("events", count, 30*(history.MaxUntaken+2))
		d.must(nil, d.c.Dismiss(d.Context(), all...))
		d.unhandled(history.UnhandledFilter{}, "[]")
	})
}

func TestUnreadEventOutlivesRetention(t *testing.T) {
	atDesk(t, func(d deskTest) {
		d.must(client.Run(d.Context(), d.c, deskOrder, "", client.WithID("order")))
		d.pay("4200")
		d.pay("500")
		d.pass(10 * deskDay)
		d.node.Crash()
		d.pass(deskDay)
		d.want("now", d.troubles(), "[unread:1]")
		d.want("runs", d.runs(), "[Completed]")
		why, err := d.c.Why(d.Context(), "order")
		d.must(nil, err)
		d.want("why leads to the list", strings.Contains(fmt.Sprint(why.Advice), "reprise unhandled order"), true)
		items := d.unhandled(history.UnhandledFilter{}, `[unread order paid "500"]`)
		d.must(nil, d.c.Dismiss(d.Context(), items...))
		d.pass(time.Hour)
		d.want("after the dismissal", fmt.Sprint(d.troubles(), d.runs()), "[] []")
	})
}

func TestDeletedTaskHubLeavesNothingUnhandled(t *testing.T) {
	atDesk(t, func(d deskTest) {
		d.c = d.c.InTaskHub("shop")
		d.must(client.Run(d.Context(), d.c, deskOrder, "", client.WithID("order")))
		d.pay("4200")
		d.pay("500")
		d.must(client.Execute(d.Context(), d.c, deskSend, 1))
		d.pass(deskDay)
		d.unhandled(history.UnhandledFilter{}, `[unread order paid "500" event nobody paid "0"]`)
		d.must(nil, d.c.DeleteTaskHub(d.Context(), "shop"))
		d.pass(time.Hour)
		d.unhandled(history.UnhandledFilter{}, "[]")
		d.want("runs", d.runs(), "[]")
	})
}

func TestNoBoundDeletesFailedSignalsOrDroppedEvents(t *testing.T) {
	atDesk(t, func(d deskTest) {
		large := strings.Repeat("x", 600_000)
		d.must(nil, client.Signal(d.Context(), d.c, deskPlan.Key("ann"), deskRefuse, large))
		d.must(client.Execute(d.Context(), d.c, deskSend, 1200))
		d.pass(10 * deskDay)
		d.node.Crash()
		d.want("now", d.troubles(), "[signal:1 event:1200]")
		d.want("they count as stored bytes", d.storedBytes() > 600_000, true)
		next := 1199
		for f, err := range d.c.DroppedEvents(d.Context(), "") {
			if d.must(nil, err); string(f.Input) == fmt.Sprintf(`"%d"`, next) {
				next--
			}
		}
		d.want("events that are not listed in their order", next+1, 0)
		for f, err := range d.c.FailedSignals(d.Context(), "") {
			d.must(nil, err)
			d.want("bytes of the input", len(f.Input), len(large)+2)
		}
		for _, id := range []history.InstanceID{"nobody", deskPlan.Key("ann").ID()} {
			d.must(d.c.Purge(d.Context(), id))
		}
		d.want("after the purge", fmt.Sprint(d.troubles(), d.storedBytes()), "[] 0")
	})
}

func TestReplacementKeepsUnreadEvents(t *testing.T) {
	atDesk(t, func(d deskTest) {
		d.must(client.Run(d.Context(), d.c, deskOrder, "fail", client.WithID("order")))
		d.pay("taken")
		d.pay("never")
		d.pass(deskDay)
		h, err := client.Run(d.Context(), d.c, deskOrder, "", client.WithID("order"), client.ReplaceExisting(history.Failed))
		d.must(nil, err)
		var kept []string
		for f, err := range d.c.DroppedEvents(d.Context(), "") {
			d.must(nil, err)
			kept = append(kept, string(f.Input))
		}
		d.want("kept", kept, `["never"]`)

		for range 2 { // only the message that no code has got is new, and only once
			d.pay("taken")
			d.pay("never")
		}
		d.pass(deskDay)
		in, err := h.Status(d.Context())
		d.must(nil, err)
		d.want("the next run", fmt.Sprint(in.Status, string(in.Output), history.CountUntakenEvents(in.Untaken)), `Completed"never"0`)
	})
}

func TestMessageIDAfterRestart(t *testing.T) {
	atDesk(t, func(d deskTest) {
		d.must(client.Run(d.Context(), d.c, deskOrder, "", client.WithID("order")))
		d.must(client.Run(d.Context(), d.c, deskReview, "", client.WithID("review")))
		for range 3 {
			for range 2 {
				d.pay("4200")
				d.must(client.Update(d.Context(), d.c.WithMessageID("m"), "review", deskApprove, "yes"))
			}
			d.pass(deskDay)
			for _, id := range []history.InstanceID{"order", "review"} {
				in, err := d.c.Status(d.Context(), id)
				d.must(nil, err)
				d.want(string(id), fmt.Sprint(in.Status, in.Untaken), "Completed []")
				d.must(d.c.Restart(d.Context(), id, client.AllowRepeats()))
			}
			d.node.Crash()
		}
	})
}

func TestRecursivePurgeFindsAllDescendants(t *testing.T) {
	for name, c := range map[string]struct {
		chain string
		then  func(d deskTest)
	}{
		"below one that is gone":   {chain: "wcf"},
		"below many that are gone": {chain: "wcccccccfccf"},
		"of a restarted run":       {"wf", func(d deskTest) { d.must(d.c.Restart(d.Context(), "top", client.AllowRepeats())) }},
		"of a replaced run": {"wcf", func(d deskTest) {
			d.must(client.Run(d.Context(), d.c, deskTree, "w", client.WithID("top"), client.ReplaceExisting(history.Completed)))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			atDesk(t, func(d deskTest) {
				d.must(client.Run(d.Context(), d.c, deskTree, c.chain, client.WithID("top")))
				d.must(client.Run(d.Context(), d.c, deskTree, "ccf", client.WithID("other")))
				if d.pass(15 * deskDay); c.then != nil {
					c.then(d)
					d.pass(15 * deskDay)
				}
				before := len(d.runs())
				n, err := d.c.Purge(d.Context(), "top", client.WithChildren())
				d.must(nil, err)
				d.want("left, of the other tree", d.runs(), "[Failed]")
				d.want("counted", n, before-1)
			})
		})
	}
}

func TestDeletedEntityTakesItsDelayedSignalsAlong(t *testing.T) {
	for operations, bills := range map[string]int{
		"subscribe":                  2,
		"subscribe delete":           0,
		"subscribe quit subscribe":   2,
		"subscribe delete subscribe": 2,
		"subscribe pause":            1, // the operation that deletes it knows what it sends
	} {
		for _, atOnce := range []bool{false, true} {
			t.Run(fmt.Sprint(operations, " ", atOnce), func(t *testing.T) {
				atDesk(t, func(d deskTest) {
					for names := strings.Fields(operations); len(names) > 0; d.pass(time.Hour) {
						some := names[:1]
						if atOnce {
							some = names
						}
						d.must(client.Execute(d.Context(), d.c, deskChange, some))
						names = names[len(some):]
					}
					d.pass(40 * deskDay)
					got, _, err := client.ReadEntity(d.Context(), d.c, deskPlan.Key("ann"))
					d.must(nil, err)
					d.want("bills", got, bills)
				})
			})
		}
	}
}
