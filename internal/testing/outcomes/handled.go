//go:build long

package outcomes

import (
	"errors"
	"strings"

	"github.com/reprise-run/reprise"
)

// The steps of this file handle a failure in ways that a history does not explain. Only its guard makes a rewind safe there.

var (
	apologize = reprise.NewActivity[call, none]("apologize")
	dawdle    = reprise.NewActivity[none, none]("dawdle")
)

const ownPrefix = "step"

// ownActivity returns the activity of a step in a case with OwnNames. Programs share the names.
func ownActivity(path string) reprise.Activity[call, receipt] {
	return reprise.NewActivity[call, receipt](ownPrefix + strings.TrimPrefix(path, programOf(path)))
}

// pathOf is the reverse of [ownActivity].
func pathOf(program, activity string) (path string, ok bool) {
	place, ok := strings.CutPrefix(activity, ownPrefix)
	return program + place, ok
}

// hedge starts the next step when one has failed, or a bare timer has fired. It cancels nothing.
func (f frame) hedge(o *reprise.Orchestration, s Step) ([]receipt, error) {
	last, racing := len(s.Steps)-1, f
	racing.racers = new([]racer)
	var failures []error
	for i, next := range s.Steps[:last] {
		if _, err := racing.step(o, next); err != nil {
			return nil, err
		}
		r := (*racing.racers)[i]
		var timer reprise.Future[none]
		if s.has(Paced) {
			timer = dawdle.Start(o, none{})
		} else {
			timer = o.Timer(shortLimit)
		}
		if err := o.WaitUntil(func() bool { return r.done() || timer.Done() }); err != nil {
			return nil, err
		}
		if r.done() {
			if kept, err := f.look(o, r); err == nil {
				return kept, nil
			} else if !s.has(Paced) { // otherwise its history would be that of a fan-out with a limit
				failures = append(failures, err)
			}
		}
	}
	kept, err := f.step(o, s.Steps[last])
	if err != nil {
		err = errors.Join(append(failures, err)...)
	}
	return kept, err
}

// refunding takes the effects of its steps back after an error, without a saga.
func (f frame) refunding(o *reprise.Orchestration, s Step) ([]receipt, error) {
	kept, err := f.sequence(o, s.Steps)
	if err != nil {
		_, _ = refund.Call(o, call{Path: s.Path}) // the ledger shows whether it has run
	}
	return kept, err
}
