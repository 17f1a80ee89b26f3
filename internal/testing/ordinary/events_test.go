package ordinary

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	Added    = reprise.NewEvent[string]("added")
	Removed  = reprise.NewEvent[string]("removed")
	Approved = reprise.NewEvent[none]("approved")
)

// access grants and revokes a right. One sender, who waits for each answer, says: grant, revoke, grant.
func access(r *registry, takes time.Duration) (*agency, reprise.Orchestrator[none, none]) {
	a := newAgency(r, takes)
	return a, orchestrator(r, "access", func(o *orch, _ none) (none, error) {
		for range 3 {
			which, right, err := reprise.Any(o, Added.Receive(o), Removed.Receive(o))
			if err == nil {
				_, err = []reprise.Activity[string, none]{a.Book, a.Unbook}[which].Call(o, right)
			}
			if err != nil {
				return none{}, err
			}
		}
		return none{}, nil
	})
}

func grantRevokeGrant(t *testing.T, c *client.Client, gap time.Duration) {
	for _, e := range []reprise.Event[string]{Added, Removed, Added} {
		raise(t, c, "ann", e, "door")
		time.Sleep(gap)
	}
}

func twoNames(t *testing.T, gap time.Duration) {
	simulated(t, func(t *testing.T, r *registry) {
		a, Access := access(r, time.Second)
		c := start(t, r)
		h := run(t, c, Access, "ann", none{})
		grantRevokeGrant(t, c, gap)
		get(h.Result(t.Context()))(t)
		a.expect(t, c, "ann", "[door]")
	})
}

func TestEventsOfTwoNamesKeepTheirOrder(t *testing.T)     { twoNames(t, 100*time.Millisecond) }
func TestEventsOfTwoNamesWhileTheCodeIsIdle(t *testing.T) { twoNames(t, time.Minute) }

// votes counts votes until a deadline, with one activity for each vote.
func votes(t *testing.T, suspended bool) {
	simulated(t, func(t *testing.T, r *registry) {
		thank := noting(r, "thank", 10*time.Millisecond, &ledger[none]{})
		Vote := orchestrator(r, "vote", func(o *orch, _ none) (string, error) {
			deadline := o.Timer(72 * time.Hour)
			for range 3 {
				first, err := reprise.First(o, Approved.Receive(o), deadline)
				if err != nil || first == 1 {
					return "too late", err
				}
				if _, err := thank.Call(o, none{}); err != nil {
					return "", err
				}
			}
			return "approved", nil
		})
		c := start(t, r)
		h := run(t, c, Vote, "vote", none{})
		if time.Sleep(68 * time.Hour); suspended {
			must(t, h.Suspend(t.Context(), "the mail service is down"))
		}
		for range 3 {
			time.Sleep(time.Hour)
			raise(t, c, "vote", Approved, none{})
		}
		if time.Sleep(2 * time.Hour); suspended {
			must(t, h.Resume(t.Context(), ""))
		}
		result := get(h.Result(t.Context()))(t)
		expect(t, "three votes came in time; "+describe(c, "vote"), result, "approved")
	})
}

func TestDeadlineOvertakesNoEarlierEvent(t *testing.T) { votes(t, true) }
func TestVotesBeforeADeadline(t *testing.T)            { votes(t, false) }

// reminding waits for an approval for a week, and reminds each day.
func reminding(t *testing.T, cancels bool) {
	simulated(t, func(t *testing.T, r *registry) {
		remind := noting(r, "remind", 0, &ledger[none]{})
		Ask := orchestrator(r, "ask", func(o *orch, _ none) (string, error) {
			deadline := o.Timer(7 * day)
			for {
				approved := Approved.Receive(o)
				first, err := reprise.First(o, approved, deadline, o.Timer(day))
				if err != nil || first < 2 {
					return map[int]string{0: "approved", 1: "expired"}[first], err
				}
				if cancels {
					approved.Cancel(o)
				}
				if _, err := remind.Call(o, none{}); err != nil {
					return "", err
				}
			}
		})
		c := start(t, r)
		h := run(t, c, Ask, "ask", none{})
		time.Sleep(30 * time.Hour)
		raise(t, c, "ask", Approved, none{})
		time.Sleep(time.Hour)
		status := describe(c, "ask")
		expect(t, "an hour after the approval: "+status+"; result", get(h.Result(t.Context()))(t), "approved")
	})
}

func TestWaitOfAnEarlierRoundTakesNoEvent(t *testing.T) { reminding(t, false) }
func TestCanceledWaitTakesNoEvent(t *testing.T)         { reminding(t, true) }

// Nobody approves, and somebody cancels the request.
func TestRaceReportsACancellation(t *testing.T) {
	underEachRules(t, func(t *testing.T, r *registry) {
		var paid ledger[int]
		pay := noting(r, "pay", 0, &paid)
		Ask := orchestrator(r, "ask", func(o *orch, _ none) (none, error) {
			approval, deadline := Approved.Receive(o), o.Timer(day)
			if first, err := reprise.Race(o, approval, deadline); err != nil {
				return none{}, err
			} else if first == 1 {
				return none{}, ErrDeclined
			}
			return none{}, nil
		})
		Expense := orchestrator(r, "expense", func(o *orch, cents int) (none, error) {
			if _, err := Ask.Call(o, none{}, reprise.ChildID("ask")); err != nil {
				return none{}, err
			}
			return pay.Call(o, cents)
		})
		c := start(t, r)
		run(t, c, Expense, "expense", 5000)
		time.Sleep(time.Hour)
		must(t, client.Cancel(t.Context(), c, "ask"))
		time.Sleep(time.Hour)
		expect(t, "the canceled request is "+describe(c, "ask")+"; paid", paid.all(), "[]")
	})
}

// Each message comes twice, at the moments at which the run ends or continues as new.
func TestRunAndRaiseLosesAndDoublesNothing(t *testing.T) {
	for _, variant := range []string{"plain", "default version", "queue", "newest wins", "crashes"} {
		t.Run(variant, func(t *testing.T) {
			simulated(t, func(t *testing.T, r *registry) {
				var posted ledger[string]
				var keys sync.Map // a crash may repeat an attempt
				post := activity(r, "post", func(ctx context.Context, text string) (none, error) {
					if err := spend(ctx, time.Second); err != nil {
						return none{}, err
					}
					if _, again := keys.LoadOrStore(reprise.Attempt(ctx).Key, true); !again {
						posted.add(text)
					}
					return none{}, nil
				})
				Chat := reprise.NewOrchestrator[none, none]("chat")
				chat := func(o *orch, _ none) (none, error) {
					for range 3 {
						added, removed := Added.Receive(o), Removed.Receive(o)
						which, err := reprise.Race(o, added, removed, o.Timer(time.Minute))
						if err != nil {
							return none{}, err
						}
						var text string
						if which < 2 {
							text, err = []reprise.Future[string]{added, removed}[which].Await(o)
						} else if text, _, err = Added.TryReceive(o); text == "" && err == nil {
							text, _, err = Removed.TryReceive(o)
						}
						if text == "" || err != nil {
							return none{}, err
						}
						if _, err := post.Call(o, text); err != nil {
							return none{}, err
						}
					}
					return none{}, Chat.ContinueAsNew(o, none{})
				}
				opts := []client.StartOption{client.WithID("chat"), client.ReplaceExisting(history.Completed)}
				switch reprise.Bind(r, Chat, chat); variant {
				case "default version":
					reprise.Bind(r, Chat.Version("2"), chat)
					reprise.DefaultVersion(r, Chat.Version("2"))
				case "queue":
					opts = append(opts, client.InQueue(reprise.NewQueue("q", reprise.PerKey(1), reprise.RefuseWhenFull()), "ann"))
				case "newest wins":
					opts = append(opts, client.InQueue(reprise.NewQueue("q", reprise.PerKey(1), reprise.CancelOldest()), "ann"))
				}
				n := reprisetest.Start(t, r)
				var sent []string
				for i := range 24 {
					for k := max(i-1, 0); k <= i; k++ {
						text := fmt.Sprint("m", k)
						get(client.RunAndRaise(t.Context(), n.Client().WithMessageID(text), Chat, none{}, []reprise.Event[string]{Added, Removed}[k%2], text, opts...))(t)
					}
					if sent = append(sent, fmt.Sprint("m", i)); variant == "crashes" && i%5 == 0 {
						n.Crash()
					}
					time.Sleep([]time.Duration{61, 1, 1, 1, 61, 61, 90}[i%7] * time.Second)
				}
				time.Sleep(time.Hour)
				expect(t, "posted", sorted(posted.all()), fmt.Sprint(sorted(sent)))
			})
		})
	}
}

// First, with each future kept until it has won. The customer adds two things and checks out.
func TestCheckoutOvertakesNoEarlierItem(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		price := noting(r, "price", time.Second, &ledger[string]{})
		Cart := orchestrator(r, "cart", func(o *orch, items []string) ([]string, error) {
			checkout := Approved.Receive(o)
			for {
				added := Added.Receive(o)
				if first, err := reprise.First(o, added, checkout); first != 0 {
					return items, err
				}
				item, err := added.Await(o)
				if err = errors.Join(err, errorOf(price.Call(o, item))); err != nil {
					return nil, err
				}
				items = append(items, item)
			}
		})
		c := start(t, r)
		h := run(t, c, Cart, "cart", nil)
		raise(t, c, "cart", Added, "desk")
		raise(t, c, "cart", Added, "lamp")
		raise(t, c, "cart", Approved, none{})
		expect(t, "bought", get(h.Result(t.Context()))(t), "[desk lamp]")
	})
}
