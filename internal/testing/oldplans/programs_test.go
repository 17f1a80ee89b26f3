//go:build long

package oldplans

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/reprise-run/reprise"
)

var (
	order    = reprise.NewOrchestrator[reprise.None, string]("order")
	child    = reprise.NewOrchestrator[string, string]("child")
	account  = reprise.NewEntity[int]("account")
	book     = reprise.NewOperation[string, string](account, "book")
	undo     = reprise.NewActivity[string, string]("undo")
	approval = reprise.NewEvent[string]("approval")
)

// part is a piece of an orchestrator.
type part func(*reprise.Orchestration, *variables) error

type variables struct {
	saga   reprise.Saga
	output string  // of the last step
	errs   []error // are returned at the end
}

// dice writes programs, and decides what the world does with them.
type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func pick[T any](d dice, among ...T) T { return among[d.IntN(len(among))] }

// words returns the text of an error. Some contain others.
func (d dice) words() string {
	return pick(d, "unavailable", "carrier unavailable", "declined", "card declined", fmt.Sprint("error ", d.IntN(1000)))
}

func (d dice) program() func(*reprise.Orchestration, reprise.None) (string, error) {
	body, own := d.sequence(2), pick(d, nil, errors.New(d.words()))
	return func(o *reprise.Orchestration, _ reprise.None) (_ string, err error) {
		var v variables
		defer v.saga.Compensate(o, &err)
		if err = body(o, &v); err == nil {
			err = own
		}
		return "", errors.Join(append(v.errs, err)...)
	}
}

func (d dice) sequence(depth int) part {
	parts := make([]part, depth+d.IntN(3))
	for i := range parts {
		parts[i] = d.part(depth)
	}
	return func(o *reprise.Orchestration, v *variables) error {
		for _, p := range parts {
			if err := p(o, v); err != nil {
				return err
			}
		}
		return nil
	}
}

func (d dice) part(depth int) part {
	if depth == 0 || d.oneIn(2) {
		return d.handled(pick(d, d.step, d.step, d.step, d.step, d.other)())
	}
	first, second := d.part(depth-1), d.sequence(depth-1)
	pause := pick(d, 0, time.Second)
	fallback := func(o *reprise.Orchestration, v *variables) error {
		if first(o, v) == nil {
			return nil
		}
		return second(o, v)
	}
	loop := func(o *reprise.Orchestration, v *variables) error {
		err := first(o, v)
		if pause > 0 {
			err = errors.Join(err, o.Sleep(pause))
		}
		return errors.Join(err, first(o, v))
	}
	retry := func(o *reprise.Orchestration, v *variables) error {
		if err := first(o, v); err == nil || pause > 0 && o.Sleep(pause) != nil {
			return err
		}
		return first(o, v)
	}
	parallel := func(o *reprise.Orchestration, v *variables) error {
		var errs []error
		for _, p := range []part{first, second} {
			o.Go(func(o *reprise.Orchestration) {
				err := p(o, v)
				errs = append(errs, err)
			})
		}
		err := o.WaitUntil(func() bool { return len(errs) == 2 })
		return errors.Join(append(errs, err)...)
	}
	limited := func(o *reprise.Orchestration, v *variables) error {
		return o.Within(time.Minute, func(o *reprise.Orchestration) error { return second(o, v) })
	}
	return d.handled(pick(d, fallback, loop, retry, parallel, parallel, limited))
}

// handled wraps, prints, replaces, collects or ignores the error of a part.
func (d dice) handled(p part) part {
	format := pick(d, "step: %w", "step: %w", "step: %v", "step: %v", d.words()+"%.0v")
	collects, ignores := d.oneIn(4), d.oneIn(5)
	return func(o *reprise.Orchestration, v *variables) error {
		err := p(o, v)
		if err == nil || ignores {
			return nil
		}
		if err = fmt.Errorf(format, err); collects {
			v.errs, err = append(v.errs, err), nil
		}
		return err
	}
}

func (d dice) step() part {
	action, fixed, source, inSaga := d.action(), fmt.Sprint("item", d.IntN(20)), d.IntN(8), d.oneIn(3)
	return func(o *reprise.Orchestration, v *variables) (err error) {
		input := fixed
		switch source {
		case 0:
			input = v.output
		case 1:
			input = o.Now().Format(time.RFC3339)
		}
		if !inSaga {
			v.output, err = action.start(o, input).Await(o)
		} else {
			v.output, err = reprise.Step(o, &v.saga, action.inSaga, undo, input).Await(o)
		}
		return err
	}
}

// action is a call with its options, for a saga and without one.
type action struct {
	inSaga reprise.Action[string, string]
	start  func(*reprise.Orchestration, string) reprise.Future[string]
}

func (d dice) action() action {
	activity := reprise.NewActivity[string, string](pick(d, "pay", "ship", "mail", "reserve"))
	wait := pick(d, 0, time.Second)
	retries := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return wait, c.Attempt < 3 })
	switch d.IntN(6) {
	case 0:
		opts := pick(d, nil, []reprise.ChildOption{retries})
		return action{child.With(opts...), func(o *reprise.Orchestration, in string) reprise.Future[string] { return child.Start(o, in, opts...) }}
	case 1:
		e, opts := account.Key(pick(d, "a", "b")), pick(d, nil, []reprise.OperationOption{retries})
		return action{book.On(e, opts...), func(o *reprise.Orchestration, in string) reprise.Future[string] { return book.Start(o, e, in, opts...) }}
	}
	opts := pick(d, [][]reprise.ActivityOption{
		{}, {}, {reprise.Retry(3, time.Second)}, {reprise.AtMostOnce()},
		{retries}, {retries, reprise.ScheduleToClose(time.Hour)}, {reprise.Local()}, {reprise.Local(), retries},
	}...)
	return action{activity.With(opts...), func(o *reprise.Orchestration, in string) reprise.Future[string] {
		return activity.Start(o, in, opts...)
	}}
}

func (d dice) other() part {
	a, b := d.action(), d.action()
	return pick[part](d,
		func(o *reprise.Orchestration, _ *variables) error { return o.Sleep(time.Minute) },
		func(o *reprise.Orchestration, _ *variables) error { return approval.Send(o, "other", "yes") },
		func(o *reprise.Orchestration, v *variables) error { return book.Signal(o, account.Key("a"), v.output) },
		func(o *reprise.Orchestration, _ *variables) error {
			_, err := reprise.WithTimeout(o, time.Hour, approval.Receive(o))
			return err
		},
		func(o *reprise.Orchestration, _ *variables) error {
			_, err := reprise.Race(o, a.start(o, "left"), b.start(o, "right"))
			return err
		},
		func(o *reprise.Orchestration, _ *variables) error {
			_, err := reprise.Map(o, []string{"a", "b", "c", "d"}, 2, a.start)
			return err
		},
		func(o *reprise.Orchestration, _ *variables) error {
			return reprise.Critical(o, reprise.Lock(account.Key("c")), func(s *reprise.Section) error {
				_, err := reprise.Do(s, account.Key("c"), book, "all")
				return err
			})
		},
		func(_ *reprise.Orchestration, v *variables) error {
			v.saga.Add("clean up", func(o *reprise.Orchestration) error {
				_, err := undo.Call(o, "all")
				return err
			})
			return nil
		})
}
