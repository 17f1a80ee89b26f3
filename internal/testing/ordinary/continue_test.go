package ordinary

import (
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// twoRounds runs first, and returns the result of second, which gets the input of the next execution.
func twoRounds(t *testing.T, r *registry, first func(o *orch, next func(int) error) error, second func(*orch, int) int, meanwhile func(*client.Client)) int {
	bindStory(r)
	d := reprise.NewOrchestrator[int, int]("rounds")
	reprise.Bind(r, d, func(o *orch, n int) (int, error) {
		if n >= 0 {
			return second(o, n), nil
		}
		return 0, first(o, func(n int) error { return d.ContinueAsNew(o, n) })
	})
	c := start(t, r)
	h := run(t, c, d, "story", -1)
	time.Sleep(time.Second)
	meanwhile(c)
	return get(h.Result(within(t, time.Hour)))(t)
}

func TestNoEventIsTakenAfterContinueAsNew(t *testing.T) {
	underEachRules(t, func(t *testing.T, r *registry) {
		count := func(o *orch, n *int) {
			o.Go(func(o *orch) {
				for errorOf(Approved.Await(o)) == nil {
					*n++
				}
			})
		}
		expect(t, "counted", twoRounds(t, r, func(o *orch, next func(int) error) error {
			n := 0
			count(o, &n)
			return o.Within(time.Hour, func(o *orch) error { Heeding.Start(o, "report"); return next(n) })
		}, func(o *orch, n int) int { count(o, &n); _ = o.Sleep(time.Minute); return n },
			func(c *client.Client) { raise(t, c, "story", Approved, none{}) }), "1")
	})
}

func TestCarriedUpdatesAreCheckedAgain(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		budget := func(o *orch, left *int) {
			Pay.Check(o, func(n int) error { return map[bool]error{true: ErrDeclined}[n > *left] })
			Pay.Handle(o, func(n int) (none, error) { *left -= n; return none{}, nil })
		}
		expect(t, "left", twoRounds(t, r, func(o *orch, next func(int) error) error {
			n := 100
			budget(o, &n)
			Heeding.Start(o, "report")
			return next(n)
		}, func(o *orch, n int) int { budget(o, &n); _ = o.Sleep(time.Minute); return n },
			func(c *client.Client) { paysThrice(t, c) }), "0")
	})
}

func TestCarriedMessagesKeepTheirOrder(t *testing.T) {
	for right := range 2 {
		simulated(t, func(t *testing.T, r *registry) {
			expect(t, "first", twoRounds(t, r, func(o *orch, next func(int) error) error {
				Pay.Check(o, func(int) error { return nil })
				_ = steps(o, "a")
				return next(0)
			}, func(o *orch, _ int) int { i, _ := reprise.Race(o, Pay.Receive(o), Approved.Receive(o)); return i },
				func(c *client.Client) {
					for i := range 2 {
						if i == right {
							go func() { _, _ = client.Update(t.Context(), c, "story", Pay, 1) }() // the code never replies
						} else {
							raise(t, c, "story", Approved, none{})
						}
						time.Sleep(time.Second)
					}
				}), fmt.Sprint(right))
		})
	}
}

func TestCancellationOvertakesASagaThatContinues(t *testing.T) {
	simulated(t, story{code: func(o *orch) (err error) {
		var s reprise.Saga
		defer s.Compensate(o, &err)
		reprise.Step(o, &s, Stubborn, Undo, "room")
		return Story.ContinueAsNew(o, 1)
	}, meanwhile: cancels, end: "Canceled 10s canceled", effects: "room -room"}.run)
}

func TestRestartPreviewIsIncompleteIfAChildHasContinued(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		loop := reprise.NewOrchestrator[int, none]("loop")
		reprise.Bind(r, loop, func(o *orch, rounds int) (none, error) {
			if rounds == 0 {
				return none{}, nil
			}
			return none{}, loop.ContinueAsNew(o, rounds-1)
		})
		order := orchestrator(r, "order", func(o *orch, rounds int) (none, error) { return loop.Call(o, rounds) })
		c := start(t, r)
		run(t, c, order, "plain", 0)
		run(t, c, order, "child", 1)
		run(t, c, loop, "root", 1) // only its last execution runs again
		for id, want := range map[history.InstanceID]string{"plain": "false", "child": "true", "root": "false"} {
			get(c.Wait(t.Context(), id))(t)
			expect(t, string(id), get(c.Preview(t.Context(), id, client.Change{Action: history.Restart}))(t).Incomplete, want)
		}
	})
}
