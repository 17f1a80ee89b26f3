package rewind

import (
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// chosenWay returns the way to what [history.Guard].From names.
func (p *Past) chosenWay(from string) (Way, error) {
	number, err := strconv.ParseInt(strings.TrimPrefix(from, "#"), 10, 32)
	var found []Way
	for _, s := range p.steps() {
		numbered := err == nil && slices.ContainsFunc(s, func(d *Decision) bool { return d.ID == int32(number) || s.number() == int32(number) })
		if !numbered && s.name() != from {
			continue
		}
		if w, ok := p.wayTo(s); ok && numbered {
			return w, nil
		} else if ok {
			found = append(found, w)
		}
	}
	switch len(found) {
	case 0:
		return Way{}, Refuse(history.ObjectionFrom, "it has no failed step and no expired wait %q to go back to; the plan lists them", from)
	case 1:
		return found[0], nil
	}
	return Way{}, Refuse(history.ObjectionFrom, "%d of its failed steps and expired waits are called %q; give the number of one", len(found), from)
}

// wayTo returns the way to the end of a step, if the code can get another outcome there. A step that a time limit has
// canceled stands for that limit.
func (p *Past) wayTo(s step) (w Way, ok bool) {
	d := s.last()
	if canceled := max(d.CanceledRow, d.askedRow); d.IsWork() && !d.Failed() && !d.HasResult() && canceled >= 0 {
		if d = p.expired[canceled]; d == nil {
			return w, false
		}
	}
	switch {
	case d.hasExpired() && !d.Body.(*history.TimerCreated).FireAt.Equal(p.deadline):
		w.Cut, w.WaitsAgain = d.OutcomeRow, d
	case d.Failed(), d.Local != nil && !d.HasResult():
		w.Cut = p.failedIn(d)
	default:
		return w, false
	}
	w.point, w.from = history.PointChosen, d
	return w, w.Cut >= p.forkedIn
}

// hasExpired reports whether a decision is a timer of the code that has fired.
func (d *Decision) hasExpired() bool {
	timer, ok := d.Body.(*history.TimerCreated)
	return ok && timer.Step == nil && d.Outcome != nil
}

// timeoutCode is that of the authoring API's ErrTimeout.
const timeoutCode = "reprise.timeout"

// timedOut reports whether the final error wraps a timeout.
func (p *Past) timedOut() bool {
	for f := range p.End.Failure.All() {
		if f.Code == timeoutCode {
			return true
		}
	}
	return false
}
