package authoring_test

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

type decision struct {
	OK bool
	By string
}

var approved = reprise.NewEvent[decision]("approved")

// The player of these tests sends events that an orchestration sends to itself.
func TestEvents(t *testing.T) {
	for _, c := range []struct {
		name string
		fn   func(o *reprise.Orchestration, n int) (any, error)
		want string
	}{
		{"sent, then awaited", func(o *reprise.Orchestration, n int) (any, error) {
			if err := approved.Send(o, o.InstanceID(), decision{true, "me"}); err != nil {
				return nil, err
			}
			d, err := approved.Await(o)
			return d.By, err
		}, `"me"`},
		{"old rules: in order", func(o *reprise.Orchestration, n int) (any, error) {
			first, second := approved.Receive(o), reprise.NewEvent[decision]("APPROVED").Receive(o)
			for _, by := range []string{"a", "b"} {
				if err := approved.Send(o, o.InstanceID(), decision{By: by}); err != nil {
					return nil, err
				}
			}
			b, err := second.Await(o)
			a, _ := first.Await(o)
			return a.By + b.By, err
		}, `"ab"`},
		{"too late", func(o *reprise.Orchestration, n int) (any, error) {
			_, err := reprise.WithTimeout(o, time.Hour, approved.Receive(o))
			return []any{errors.Is(err, reprise.ErrTimeout), o.Now().Sub(began).String()}, nil
		}, `[true,"1h0m0s"]`},
		{"old rules: a race loses no event", func(o *reprise.Orchestration, n int) (any, error) {
			other := reprise.NewEvent[decision]("other")
			for _, e := range []reprise.Event[decision]{approved, other, approved, other} {
				if err := e.Send(o, o.InstanceID(), decision{By: e.Name()[:1]}); err != nil {
					return nil, err
				}
			}
			if err := o.Sleep(time.Minute); err != nil { // they have arrived
				return nil, err
			}
			got := ""
			for range 4 {
				a, b := approved.Receive(o), other.Receive(o)
				_, d, err := reprise.Any(o, b, a)
				if err != nil {
					return nil, err
				}
				got += d.By
			}
			return got, nil
		}, `"aaoo"`},
		{"what a future took for nobody goes to the next execution", func(o *reprise.Orchestration, n int) (any, error) {
			if n == 7 {
				for _, by := range []string{"a", "b", "c"} {
					if err := approved.Send(o, o.InstanceID(), decision{By: by}); err != nil {
						return nil, err
					}
				}
				seen, known := approved.Receive(o), approved.Receive(o)
				approved.Receive(o)
				if err := o.Sleep(time.Minute); err != nil {
					return nil, err
				}
				_, err := seen.Await(o)
				return nil, errors.Join(err, o.WaitUntil(known.Done), test.ContinueAsNew(o, 8))
			}
			d, err := approved.Await(o)
			return d.By, err
		}, `"c"`},
		{"a canceled wait leaves the event to others", func(o *reprise.Orchestration, n int) (any, error) {
			given := approved.Receive(o)
			given.Cancel(o)
			if err := approved.Send(o, o.InstanceID(), decision{By: "x"}); err != nil {
				return nil, err
			}
			d, err := approved.Await(o)
			_, canceled := given.Await(o)
			return []any{d.By, errors.Is(canceled, reprise.ErrCanceled)}, err
		}, `["x",true]`},
		{"a scope that is left gives events back in their order", func(o *reprise.Orchestration, n int) (any, error) {
			for _, by := range []string{"a", "b", "c"} {
				if err := approved.Send(o, o.InstanceID(), decision{By: by}); err != nil {
					return nil, err
				}
			}
			if err := o.Sleep(time.Minute); err != nil { // they have arrived
				return nil, err
			}
			_ = o.Scope(func(o *reprise.Orchestration) error {
				approved.Receive(o)
				approved.Receive(o)
				return nil
			})
			all, err := reprise.All(o, approved.Receive(o), approved.Receive(o), approved.Receive(o))
			return all[0].By + all[1].By + all[2].By, err
		}, `"abc"`},
		{"old rules: what nobody has looked at when its scope ends goes to the next wait", func(o *reprise.Orchestration, n int) (any, error) {
			got := ""
			for _, end := range []func(o *reprise.Orchestration, unread reprise.Future[decision]) error{
				func(o *reprise.Orchestration, _ reprise.Future[decision]) error { return nil },
				func(o *reprise.Orchestration, unread reprise.Future[decision]) error { unread.Cancel(o); return nil },
				func(o *reprise.Orchestration, unread reprise.Future[decision]) error {
					_ = o.Sleep(time.Hour) // longer than the scope lasts
					if _, err := unread.Await(o); !errors.Is(err, reprise.ErrTimeout) {
						return fmt.Errorf("the future still has the event: %w", err)
					}
					return nil
				},
			} {
				if err := approved.Send(o, o.InstanceID(), decision{By: fmt.Sprint(len(got))}); err != nil {
					return nil, err
				}
				err := o.Within(2*time.Minute, func(o *reprise.Orchestration) error {
					unread := approved.Receive(o)
					return errors.Join(o.Sleep(time.Minute), end(o, unread))
				})
				d, again := reprise.WithTimeout(o, time.Hour, approved.Receive(o))
				if err := errors.Join(err, again); err != nil {
					return nil, err
				}
				got += d.By
			}
			return got, nil
		}, `"012"`},
		{"a loop of First leaves no wait behind", func(o *reprise.Orchestration, n int) (any, error) {
			o.Go(func(o *reprise.Orchestration) {
				for i := range 4 {
					_ = o.Sleep(time.Minute)
					_ = approved.Send(o, o.InstanceID(), decision{By: fmt.Sprint(i)})
				}
			})
			deadline := o.Timer(72 * time.Hour)
			for range 3 { // as in docs/develop/orchestrators.md
				vote := approved.Receive(o)
				if first, err := reprise.First(o, vote, deadline); err != nil || first == 1 {
					return first, err
				}
			}
			d, err := reprise.WithTimeout(o, time.Hour, approved.Receive(o))
			return d.By, err
		}, `"3"`},
		{"a wait that is canceled makes room for those behind it", func(o *reprise.Orchestration, n int) (any, error) {
			for _, by := range []string{"a", "b"} {
				if err := approved.Send(o, o.InstanceID(), decision{By: by}); err != nil {
					return nil, err
				}
			}
			if err := o.Sleep(time.Minute); err != nil {
				return nil, err
			}
			lost, second, third := approved.Receive(o), approved.Receive(o), approved.Receive(o)
			lost.Cancel(o)
			all, err := reprise.All(o, second, third)
			return all[0].By + all[1].By, err
		}, `"ab"`},
		{"an invalid ID", func(o *reprise.Orchestration, n int) (any, error) {
			var invalid *history.InvalidIDError
			return errors.As(approved.Send(o, "a/b", decision{}), &invalid), nil
		}, "true"},
		{"names that are none", func(o *reprise.Orchestration, _ int) (any, error) {
			var texts []string
			for _, name := range []string{"", "\xff", strings.Repeat("n", 300)} {
				event := reprise.NewEvent[int](name)
				_, err := event.Await(o)
				operation := reprise.NewOperation[int, int](reprise.NewEntity[int]("e"), name)
				signal := operation.Signal(o, reprise.NewEntity[int]("e").Key("k"), 1)
				for _, err := range []error{event.Send(o, o.InstanceID(), 1), err, signal} {
					texts = append(texts, err.Error())
				}
			}
			return strings.Join(texts, "; "), nil
		}, `"send an event: the event has no name; wait for an event: the event has no name; call an operation: the operation has no name; ` +
			`send an event: the event's name \"\\xff\" is not UTF-8; wait for an event: the event's name \"\\xff\" is not UTF-8; call an operation: the operation's name \"\\xff\" is not UTF-8; ` +
			`send an event: the event's name has 300 bytes; at most 256 are allowed; wait for an event: the event's name has 300 bytes; at most 256 are allowed; call an operation: the operation's name has 300 bytes; at most 256 are allowed"`},
		{"data that is none", func(o *reprise.Orchestration, _ int) (any, error) {
			if err := reprise.NewEvent[string]("approved").Send(o, o.InstanceID(), "yes"); err != nil {
				return nil, err
			}
			_, err := reprise.WithTimeout(o, time.Hour, approved.Receive(o))
			return errors.Is(err, reprise.ErrTimeout), nil
		}, "true"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := both(t, with(c.fn, rulesOf(c.name)...), "test", "7")
			if got := output(t, r); got != c.want {
				t.Errorf("%s, want %s\n%s", got, c.want, r.history())
			}
		})
	}
}

var set = reprise.NewUpdate[int, int]("set")

// Updates work together with everything else that an orchestrator does.
func TestUpdates(t *testing.T) {
	here, there := accounts.Key("here"), accounts.Key("there")
	for _, c := range []struct {
		name    string
		fn      func(o *reprise.Orchestration, n int) (any, error)
		want    string
		replies string // that the history tells, shortened
	}{
		{"a handler, and a check", func(o *reprise.Orchestration, n int) (any, error) {
			set.Check(o, func(to int) error {
				if to < n {
					return errGone
				}
				return nil
			})
			set.Handle(o, func(to int) (int, error) { before := n; n = to; return before, nil })
			tell.Start(o, [2]string{"set", "3"})
			tell.Start(o, [2]string{"set", "9"})
			err := o.WaitUntil(func() bool { return n == 9 })
			return n, err
		}, "9", "7"},
		{"a handler and a local activity", func(o *reprise.Orchestration, n int) (any, error) {
			set.Handle(o, func(to int) (int, error) { return double.Call(o, to, reprise.Local()) })
			tell.Start(o, [2]string{"set", "3"})
			return double.Call(o, n)
		}, "14", "6"},
		{"a handler does not wait, and leaves nothing behind", func(o *reprise.Orchestration, n int) (any, error) {
			set.Handle(o, func(to int) (int, error) {
				return 0, reprise.Critical(o, reprise.Lock(here), func(*reprise.Section) error { return nil })
			})
			tell.Start(o, [2]string{"set", "3"})
			if _, err := double.Call(o, 1); err != nil {
				return nil, err
			}
			err := reprise.Critical(o, reprise.Lock(here, there), func(s *reprise.Section) error {
				_, err := reprise.Do(s, here, deposit, 2)
				return err
			})
			return "entered", err
		}, `"entered"`, "panic"},
		{"a handler in a critical section", func(o *reprise.Orchestration, n int) (any, error) {
			var told error
			set.Handle(o, func(to int) (int, error) {
				f := deposit.Start(o, there, 1)
				if !f.Done() {
					return 0, errors.New("it called an entity that is not locked")
				}
				_, told = f.Await(o)
				return 0, told
			})
			err := reprise.Critical(o, reprise.Lock(here), func(s *reprise.Section) error {
				tell.Start(o, [2]string{"set", "3"})
				return o.WaitUntil(func() bool { return told != nil })
			})
			return strings.Contains(told.Error(), "critical section"), err
		}, "true", "*fmt.wrapError"},
		{"old rules: a handler of a scope that is left", func(o *reprise.Orchestration, n int) (any, error) {
			err := o.Scope(func(o *reprise.Orchestration) error {
				set.Handle(o, func(to int) (int, error) { return double.Start(o, to).Await(o) })
				return nil
			})
			if err != nil {
				return nil, err
			}
			tell.Start(o, [2]string{"set", "3"})
			return double.Call(o, n)
		}, "14", "reprise.canceled"},
		{"a wait that gives up leaves its update to the next one", func(o *reprise.Orchestration, n int) (any, error) {
			_, err := reprise.WithTimeout(o, time.Minute, set.Receive(o))
			if !errors.Is(err, reprise.ErrTimeout) {
				return nil, err
			}
			tell.Start(o, [2]string{"set", "3"})
			asked, err := set.Receive(o).Await(o)
			asked.Reply(n, nil)
			return asked.In, err
		}, "3", "7"},
		{"a scope that is left gives updates back in their order", func(o *reprise.Orchestration, n int) (any, error) {
			set.Check(o, func(int) error { return nil })
			for _, to := range []string{"1", "2", "3"} {
				tell.Start(o, [2]string{"set", to})
			}
			if err := o.Sleep(time.Minute); err != nil { // they have arrived
				return nil, err
			}
			_ = o.Scope(func(o *reprise.Orchestration) error {
				set.Receive(o)
				set.Receive(o)
				return nil
			})
			all, err := reprise.All(o, set.Receive(o), set.Receive(o), set.Receive(o))
			for _, asked := range all {
				asked.Reply(asked.In*10, nil)
			}
			return []int{all[0].In, all[1].In, all[2].In}, err
		}, "[1,2,3]", "10 20 30"},
		{"an update that nobody has looked at when its scope ends", func(o *reprise.Orchestration, n int) (any, error) {
			tell.Start(o, [2]string{"set", "3"})
			err := o.Within(time.Minute, func(o *reprise.Orchestration) error {
				set.Receive(o)
				return o.Sleep(time.Hour)
			})
			if !errors.Is(err, reprise.ErrTimeout) {
				return nil, err
			}
			asked, err := reprise.WithTimeout(o, time.Hour, set.Receive(o))
			if err == nil {
				asked.Reply(n, nil)
			}
			return asked.In, err
		}, "3", "7"},
		{"a wait in a coroutine, and the cancellation", func(o *reprise.Orchestration, n int) (any, error) {
			var all reprise.WaitGroup
			var got []string
			for range 2 {
				all.Go(o, func(o *reprise.Orchestration) {
					asked, err := set.Receive(o).Await(o)
					if err == nil {
						asked.Reply(asked.In, nil)
					}
					got = append(got, fmt.Sprint(asked.In, err))
				})
			}
			tell.Start(o, [2]string{"set", "3"})
			ask.Start(o, "enough")
			err := o.Shielded(func(o *reprise.Orchestration) error { return all.Wait(o) })
			return got, err
		}, `["3 \u003cnil\u003e","0 canceled: enough"]`, "3"},
		{"what nobody has taken goes to the next execution", func(o *reprise.Orchestration, n int) (any, error) {
			if n == 7 {
				set.Receive(o) // takes the first, but nobody looks at it
				tell.Start(o, [2]string{"set", "3"})
				tell.Start(o, [2]string{"set", "4"})
				if _, err := double.Call(o, n); err != nil {
					return nil, err
				}
				return nil, test.ContinueAsNew(o, 8)
			}
			first, err := set.Receive(o).Await(o)
			if err != nil {
				return nil, err
			}
			second, err := set.Receive(o).Await(o)
			first.Reply(1, nil)
			return []int{first.In, second.In}, err
		}, "[3,4]", "1 ended"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := both(t, func() *reprise.Registry {
				r := with(c.fn, rulesOf(c.name)...)()
				bank(r)
				return r
			}, "test", "7")
			if got := output(t, r); got != c.want {
				t.Errorf("%s, want %s\n%s", got, c.want, r.history())
			}
			if got := replies(r); got != c.replies {
				t.Errorf("replies %q, want %q\n%s", got, c.replies, r.history())
			}
		})
	}
}

// replies returns the replies in a history: the result, or the type or code of the
// failure.
func replies(r *run) string {
	var all []string
	for _, e := range r.recorded {
		b, ok := e.Body.(*history.UpdateCompleted)
		switch {
		case !ok:
		case b.Failure != nil:
			all = append(all, cmp.Or(b.Failure.Code, b.Failure.Type))
		default:
			all = append(all, string(b.Result))
		}
	}
	return strings.Join(all, " ")
}
