//go:build long

package temporal

import (
	"errors"
	"time"

	"github.com/reprise-run/reprise"
)

var (
	Approved = reprise.NewEvent[bool]("approved")
	Missing  = reprise.NewQuery[reprise.None, int]("missing")
	Pay      = reprise.NewUpdate[int, int]("pay")
)

func approve(o *reprise.Orchestration) (bool, error) {
	answer := Approved.Receive(o)
	deadline := o.WithTimerName("approval").Timer(72 * time.Hour) // a release may change this
	if first, err := reprise.Race(o, answer, deadline); err != nil || first == 1 {
		return false, err // nil if the time is over
	}
	return answer.Await(o)
}

func collect(o *reprise.Orchestration, missing int) (paid bool, err error) {
	Missing.Handle(o, func(reprise.None) (int, error) { return missing, nil })
	err = o.WithTimerName("payment").Within(24*time.Hour, func(o *reprise.Orchestration) error {
		Pay.Check(o, func(cents int) error { // the validator
			if cents < 1 {
				return errors.New("pay at least a cent")
			}
			return nil
		})
		Pay.Handle(o, func(cents int) (int, error) { // ends with Within, so a late payment is refused
			missing -= cents
			return missing, nil
		})
		return o.WaitUntil(func() bool { return missing <= 0 })
	})
	if errors.Is(err, reprise.ErrTimeout) {
		return false, nil
	}
	return err == nil, err
}
