package partition

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// In each turn, the code names its newest steps to check and counts the older ones. A step gets its time and its key
// when it is first listed. Each turn that lists one has a later time than those before it, so a time says exactly what
// a person has seen, and the dismissed steps are the oldest.

// report takes the steps of a turn, without those that a person has dismissed. The new ones have no time yet.
func (c *checks) report(reported []history.StepToCheck) {
	steps, count := cutCount(reported)
	named, namedCount := cutCount(c.named)
	dismissed, dismissedCount := cutCount(c.dismissed)
	for i := range dismissed {
		if int64(i) < count.More-dismissedCount.More-namedCount.More && dismissed[i].TaskID == history.NoID {
			dismissed[i].Step = "" // it is counted now, and a new one may look the same
		}
	}
	find := func(list []history.StepToCheck, step history.StepToCheck) int {
		return slices.IndexFunc(list, func(s history.StepToCheck) bool {
			return s.Step == step.Step && s.TaskID == step.TaskID && s.Cause == step.Cause
		})
	}
	// The steps before the first known one were counted, until the code has withdrawn newer ones.
	known := slices.IndexFunc(steps, func(s history.StepToCheck) bool { return find(dismissed, s) >= 0 || find(named, s) >= 0 })
	c.named, c.dismissed = nil, nil
	for i, step := range steps {
		step.Time, step.Key = time.Time{}, ""
		if j := find(dismissed, step); j >= 0 {
			c.dismissed, dismissed = append(c.dismissed, step), slices.Delete(dismissed, j, j+1)
		} else if j := find(named, step); j >= 0 {
			c.named = append(c.named, named[j])
			named = slices.Delete(named, j, j+1)
		} else if i < known && count.More+int64(i) < dismissedCount.More {
			c.dismissed = append(c.dismissed, step)
		} else {
			c.named = append(c.named, step)
		}
	}
	// What is left of both lists has joined the count, as far as that has room.
	checked := min(count.More, dismissedCount.More+int64(len(dismissed)))
	if checked > 0 {
		c.dismissed = append(c.dismissed, history.StepToCheck{More: checked})
	}
	rest := history.StepToCheck{More: count.More - checked}
	if rest.More <= namedCount.More {
		rest.Time = namedCount.Time
	} else if rest.More <= namedCount.More+int64(len(named)) {
		rest.Time = history.LastListed(append(named, namedCount))
	}
	if rest.More > 0 {
		c.named = append(c.named, rest)
	}
}

// cutCount returns a copy of the steps that a list names, and the item that counts the others.
func cutCount(list []history.StepToCheck) (steps []history.StepToCheck, count history.StepToCheck) {
	if steps = joinSteps(list); len(steps) > 0 && steps[len(steps)-1].More > 0 {
		return steps[:len(steps)-1], steps[len(steps)-1]
	}
	return steps, count
}

// stamp gives a time and a key to the steps that have no time. It changes them in place.
func (c *checks) stamp(s Reader, a Address, r *Record, t Turn, steps []history.StepToCheck) error {
	at, lowest := t.Began.Truncate(time.Millisecond), int32(history.NoID) // people copy the time as it is shown
	if !at.After(c.lastNamed) {
		at = c.lastNamed.Add(time.Millisecond)
	}
	var fresh []*history.StepToCheck
	for i, step := range steps {
		if !step.Time.IsZero() {
			continue
		}
		if steps[i].Time, c.lastNamed = at, at; step.More == 0 && step.TaskID >= 0 {
			if fresh = append(fresh, &steps[i]); lowest < 0 || step.TaskID < lowest {
				lowest = step.TaskID
			}
		}
	}
	if len(fresh) == 0 || r.HistoryOf != "" { // after a rewind, the history does not tell which keys are old ones
		return nil
	}
	h := HistoryReader{Address: a, Execution: r.StoredAs(), Omit: func(history.Event) bool { return true }}
	oldest := int32(math.MaxInt32) // of the decisions that were read
	for events, episode := recordedEvents(t), r.Episodes; ; {
		for _, e := range slices.Backward(events) {
			if b, ok := e.Body.(*history.ExecutionRewound); ok && b.Fork != "" {
				for _, step := range fresh {
					if step.TaskID < oldest { // it began in the original, with another key
						step.Key = ""
					}
				}
				return nil
			}
			first, key, err := taskKeyOf(r.Execution, e)
			if err != nil {
				return err
			}
			for _, step := range fresh {
				if key != "" && (step.TaskID == first || step.TaskID == e.ID) {
					step.Key = KeyPrefix(a, r) + key
				}
			}
			if e.ID == history.NoID {
				continue
			}
			if oldest = e.ID; oldest <= lowest {
				return nil
			}
		}
		if episode--; episode < 0 {
			return nil
		}
		var err error
		if events, err = h.Episode(s, episode); err != nil {
			return err
		}
	}
}

// taskKeyOf returns the first decision and the [history.TaskKey] of the activity that an event tries; "" for other events.
func taskKeyOf(execution history.ExecutionID, e history.Event) (first int32, key string, err error) {
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		return e.ID - b.SinceFirst, cmp.Or(b.Key.String(), history.TaskKey(execution, e.ID-b.SinceFirst)), nil
	case *history.LocalTaskRun:
		note, err := e.Note()
		if err != nil || note.Local == nil {
			return 0, "", err
		}
		first = e.ID - note.Local.SinceFirst
		return first, cmp.Or(note.Local.Key, history.TaskKey(execution, first)), nil
	}
	return 0, "", nil
}

// DismissChecks forgets the steps to check that were listed up to a time, and deletes the earlier executions that only
// they have kept. keep is [history.HubSettings].KeepExecutions. The record must be stored.
func DismissChecks(s Store, a Address, r *Record, until time.Time, keep int) (err error) {
	if r.checks == nil {
		return nil
	}
	c, wasKept := *r.checks, r.KeptForCheck()
	seen := func(step history.StepToCheck) bool { return !step.Time.After(until) }
	without := func(steps []history.StepToCheck) []history.StepToCheck {
		return slices.DeleteFunc(slices.Clone(steps), seen)
	}
	c.dismissed = joinSteps(c.dismissed, slices.DeleteFunc(slices.Clone(c.named), func(step history.StepToCheck) bool { return !seen(step) }))
	if c.earlier, c.named = without(c.earlier), without(c.named); r.Status.Ended() {
		c.inForce = without(c.inForce)
	}
	c.rewound = slices.DeleteFunc(slices.Clone(c.rewound), func(x rewoundCheck) bool { return seen(*x.step) })
	r.checks = &c
	if r.Earlier, err = trimEarlier(s, a, r.Earlier, keep, maxReplaced, r.checks, r.Execution); err != nil {
		return err
	}
	if r.Listing != NotListed {
		if countSize(s, a, r); wasKept {
			s.Set(endedKey(a, r), endedValue(r))
		}
	}
	listChecks(s, a, r, r.checkDay())
	s.Set(a.RecordKey(), r.Encode()) // not writeRecord: it still waits for the same things
	return nil
}

// forgetDismissed is called for a rewind. A step may act again after it, so what a person has checked counts no more.
func (r *Record) forgetDismissed() {
	if r.checks != nil {
		r.checks = new(*r.checks)
		r.checks.dismissed = nil
	}
}

// needs reports whether the history of an earlier execution must stay, because it has a step to check. c may be nil.
func (c *checks) needs(e history.ExecutionID) bool {
	return c != nil && c.kept && slices.ContainsFunc(c.earlier, func(step history.StepToCheck) bool { return step.Execution == e })
}
