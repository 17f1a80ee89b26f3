package ordinary

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// paysThrice sends 70, 100 and 30, without waiting for the replies. The second must be declined.
func paysThrice(t *testing.T, c *client.Client) {
	var callers sync.WaitGroup
	for i, cents := range []int{70, 100, 30} {
		callers.Go(func() {
			if _, err := client.Update(t.Context(), c, "story", Pay, cents); !errors.Is(err, []error{nil, ErrDeclined, nil}[i]) {
				t.Errorf("the payment of %d: %v", cents, err)
			}
		})
		time.Sleep(time.Second)
	}
	callers.Wait()
}

func TestUpdatesAndTheirScopes(t *testing.T) {
	// budget lets updates wait for five seconds, before take spends a budget of 100.
	budget := func(take func(o *orch, left *int) error) func(*orch) error {
		return func(o *orch) error {
			left := 100
			Pay.Check(o, func(cents int) error { return map[bool]error{true: ErrDeclined}[cents > left] })
			if err := errors.Join(o.Sleep(5*time.Second), take(o, &left)); err != nil {
				return err
			}
			return say(o, left)
		}
	}
	handle := func(o *orch, name string) {
		Pay.Handle(o, func(int) (none, error) { Quick.Start(o, name); return none{}, nil })
	}
	briefly := func(o *orch) error {
		_ = o.Within(time.Millisecond, func(o *orch) error { handle(o, "inner"); return o.WaitUntilCanceled() })
		return o.Sleep(5 * time.Second)
	}
	tell(t, map[string]story{
		"checked again for a wait": {
			code: budget(func(o *orch, left *int) error {
				for range 2 {
					asked, err := Pay.Receive(o).Await(o)
					if err != nil {
						return err
					}
					*left -= asked.In
					asked.Reply(none{}, nil)
				}
				return nil
			}),
			meanwhile: paysThrice, end: "Completed 5s", effects: "0",
		},
		"checked again for a handler": {
			code: budget(func(o *orch, left *int) error {
				Pay.Handle(o, func(cents int) (none, error) { *left -= cents; return none{}, nil })
				return o.WaitUntil(func() bool { return *left <= 0 })
			}),
			meanwhile: paysThrice, end: "Completed 5s", effects: "0",
		},
		"refused after its scope": {
			code: briefly,
			meanwhile: func(t *testing.T, c *client.Client) {
				if _, err := client.Update(t.Context(), c, "story", Pay, 70); !errors.Is(err, client.ErrNoHandler) {
					t.Errorf("the late payment: %v", err)
				}
			},
			end: "Completed 5s",
		},
		"the outer handler comes back": {
			code:      func(o *orch) error { handle(o, "outer"); return briefly(o) },
			meanwhile: pays, end: "Completed 5s", effects: "outer",
		},
	})
}

func TestOnlyAReaderTakesAMessage(t *testing.T) {
	sends := func(t *testing.T, c *client.Client) {
		for i, e := range []reprise.Event[string]{Removed, Added, Removed} {
			raise(t, c, "story", e, fmt.Sprint(i))
		}
	}
	tell(t, map[string]story{
		"as completed": {
			code: func(o *orch) error {
				Removed.Receive(o)
				err := o.Sleep(5 * time.Second)
				for _, r := range reprise.AsCompleted(o, Added.Receive(o), Removed.Receive(o), Removed.Receive(o)) {
					err = errors.Join(err, r.Err, say(o, r.Value))
				}
				return err
			},
			meanwhile: sends, end: "Completed 5s", effects: "0 1 2",
		},
		"a condition": {
			code: func(o *orch) error {
				added, removed := Added.Receive(o), Removed.Receive(o)
				if err := o.WaitUntil(func() bool { return added.Done() || removed.Done() }); err != nil {
					return err
				}
				all, err := reprise.All(o, removed, Added.Receive(o), Removed.Receive(o))
				return errors.Join(err, say(o, all))
			},
			meanwhile: sends, end: "Completed 1s", effects: "[0 1 2]",
		},
	})
}
