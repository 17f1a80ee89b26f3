//go:build long

package oldplans

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// The verdicts on a difference.
const (
	overcomeText   = "differ: text selects no failure that a retry has overcome"
	overcomeInLoop = overcomeText + ", beside a retry that may be a loop"
	earlierTries   = "differ: earlier tries do not make a redo look dangerous"
	wholeForecast  = "differ: the same refusal comes with the whole forecast"
	unexplained    = "differ without a reason"
)

// judge returns the verdict on the answers for one choice; empty: they agree.
func (p oldPlanner) judge(q question, before, now answers, choice int) string {
	verdict := judgeAsIs(q, before, now, choice)
	if verdict != unexplained {
		return verdict
	}
	// If the text of overcome failures is the only cause, other words let 0.5 agree, and change nothing for today's plan.
	q, mayBeLoop := withOtherWords(q)
	q.Choices = []int{choice &^ 1, choice | 1}
	rewordedBefore, reworded := p.compare(q)
	if judgeAsIs(q, rewordedBefore, reworded, choice) == unexplained {
		return unexplained
	}
	if same(caseless(reworded[choice]), caseless(now[choice])) {
		return overcomeText
	}
	// Both releases still read these words to tell the retry of a call or a child from a loop. That can only spare steps.
	a, b := reworded[choice|1], now[choice|1]
	if f, g := a.Forecast, b.Forecast; mayBeLoop && a.Cut == b.Cut && a.Refusal == b.Refusal &&
		slices.Equal(f.Reruns, g.Reruns) && f.Calls >= g.Calls && len(f.Children) >= len(g.Children) {
		return overcomeInLoop
	}
	return unexplained
}

func judgeAsIs(q question, before, now answers, choice int) string {
	a, b := before[choice], now[choice]
	if same(a, b) {
		return ""
	}
	// 0.5 stops at a refusal, and leaves the rest of the forecast empty.
	if f := &b.Forecast; b.Refusal != "" {
		f.Activities, f.Unclear, f.Reruns, f.Children, f.Calls, f.Results = 0, 0, nil, nil, 0, 0
	}
	switch {
	case same(a, b):
		return wholeForecast
	case choices[choice].Choice() == history.RedoUndone && overlooksTries(q, a, b, before[choice|1]):
		return earlierTries
	}
	return unexplained
}

// overlooksTries reports whether a redo has only lost objections, and goes back over a step whose earlier tries have
// caused those. forced is what 0.5 does if repeats are allowed.
func overlooksTries(q question, before, now, forced answer) bool {
	var names []string
	tries := triesIn(episodesIn(q.Rows))
	for i, t := range tries {
		// 0.5 takes an earlier try for a failure that stays. Or it suspects its output in later steps, although there
		// is none, or these began before the last try.
		last := t.step.last
		if t == last || int64(t.row) < forced.Cut {
			continue
		}
		if !last.succeeded || t.step.undone && (len(last.output) == 0 || tries[i+1].step != t.step) {
			names = append(names, t.intent.Name)
		}
	}
	dated, datedNow := before.Forecast.Dated, now.Forecast.Dated
	if len(names) == 0 || forced.Refusal != "" || !isSubset(datedNow, dated) || !isSubset(dated, append(names, datedNow...)) {
		return false
	}
	switch {
	case before.Refusal == "":
	case now.Refusal != "":
		now.Refusal = before.Refusal
	default: // the rows differ, because they record the permission
		before, now.Written, now.Effects = forced, forced.Written, forced.Effects
	}
	now.Forecast.Dated = dated
	return same(before, now)
}

func isSubset(some, all []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}

// withOtherWords writes each failure in capitals after which the same request has succeeded, unless the final error
// wraps it. mayBeLoop says that the error wraps such a failure of a call or a child.
func withOtherWords(q question) (_ question, mayBeLoop bool) {
	episodes := episodesIn(q.Rows)
	keys := make([]string, len(episodes))
	for i, events := range episodes {
		stored := history.EncodeEvents(events)
		for key, value := range q.Rows {
			if bytes.HasSuffix(value, stored) {
				keys[i] = key
			}
		}
	}
	events, tries := slices.Concat(episodes...), triesIn(episodes)
	wrapped := slices.Collect(events[len(events)-1].Body.(*history.ExecutionCompleted).Failure.All())
	slices.SortStableFunc(tries, func(a, b *try) int { return b.ended - a.ended })
	for _, overcome := range []bool{false, true} {
		for _, t := range tries {
			if t.failure == nil || slices.ContainsFunc(tries, t.isOvercomeBy) != overcome {
				continue
			}
			if i := slices.IndexFunc(wrapped, t.failedWith); i >= 0 && (t == t.step.last || t.failure.Activity != nil) {
				wrapped = slices.Delete(wrapped, i, i+1)
				mayBeLoop = mayBeLoop || overcome && (t.intent.Kind == history.KindEntityOperationCalled || t.intent.Kind == history.KindSubOrchestrationInstanceCreated)
			} else if overcome {
				t.failure.Message = strings.ToUpper(t.failure.Message)
			}
		}
	}
	q.Rows = maps.Clone(q.Rows)
	for i, events := range episodes {
		row, stored := q.Rows[keys[i]], history.EncodeEvents(events)
		q.Rows[keys[i]] = slices.Concat(row[:len(row)-len(stored)], stored)
	}
	return q, mayBeLoop
}

func caseless(a answer) answer {
	a.Written = maps.Clone(a.Written)
	for key, value := range a.Written {
		a.Written[key] = strings.ToLower(value)
	}
	return a
}

// try is a decision that may fail. The test reads that from the history by itself, without the planner.
type try struct {
	step         *step
	intent       history.Intent
	row          int
	began, ended int // positions of events
	succeeded    bool
	output       history.Payload
	failure      *history.Failure
}

// step is what the tries of an activity share.
type step struct {
	input  history.Payload
	last   *try
	undone bool
}

func (t *try) failedWith(f *history.Failure) bool {
	if a, b := t.failure.Activity, f.Activity; a != nil || b != nil {
		return a != nil && b != nil && *a == *b
	}
	return t.failure.Type == f.Type && t.failure.Message == f.Message
}

func (t *try) isOvercomeBy(later *try) bool {
	return later.succeeded && later.began > t.ended && later.intent == t.intent && bytes.Equal(later.step.input, t.step.input)
}

func triesIn(episodes [][]history.Event) (all []*try) {
	byID, steps, position := make(map[int32]*try), make(map[int32]*step), 0
	for row, events := range episodes {
		for _, e := range events {
			position++
			note, first, input := must(e.Note()), e.ID, history.PayloadOf(e.Body)
			intent, begins := history.IntentOf(e.Body)
			of, ends := history.OutcomeOf(e.Body)
			switch b := e.Body.(type) {
			case *history.TaskScheduled:
				first -= b.SinceFirst
			case *history.LocalTaskRun:
				intent, first, input = history.LocalIntent(b.Name, ""), first-note.Local.SinceFirst, note.Local.Input
				of, begins, ends = e.ID, true, true
			case *history.SubOrchestrationInstanceCreated:
				intent.Target = "" // it is generated
			}
			if begins {
				if steps[first] == nil {
					steps[first] = &step{input: input}
				}
				t := &try{step: steps[first], intent: intent, row: row, began: position}
				all, byID[e.ID], t.step.last = append(all, t), t, t
			}
			if t := byID[of]; ends && t != nil {
				t.ended, t.output, t.failure = position, history.PayloadOf(e.Body), history.FailureIn(e.Body)
				t.succeeded = t.failure == nil
			}
			if note.Undo != nil {
				for _, id := range note.Undo.Tries {
					if t := byID[id]; t != nil {
						t.step.undone = true
					}
				}
			}
		}
	}
	return all
}
