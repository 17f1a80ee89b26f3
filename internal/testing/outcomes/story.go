//go:build long

package outcomes

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Problem is a broken rule.
type Problem struct {
	Rule    Rule
	Program int // its number
	Text    string
	// Story has what happened to the program, and its histories. It is for people; the judge does not read it.
	Story    string
	features []Feature // that the program has, or has met
	strikers []int     // the programs whose fates have hit hosts
}

// String returns one line.
func (p Problem) String() string {
	return fmt.Sprintf("Broken: %s. %s", p.Rule, strings.ReplaceAll(p.Text, "\n", "; "))
}

// note is a line of a story.
type note struct {
	at   time.Time
	text string
}

func (o *order) note(format string, args ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.notes = append(o.notes, note{time.Now(), fmt.Sprintf(format, args...)})
}

func (o *order) complain(r Rule, format string, args ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.problems = append(o.problems, Problem{Rule: r, Program: o.program.Number, Text: fmt.Sprintf(format, args...)})
}

// sound reports whether there is no problem so far.
func (o *order) sound() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.problems == nil
}

// addTo adds what the program has met, and its first problem. Others often follow from that.
func (o *order) addTo(r *Result) {
	o.mu.Lock()
	met, problems, notes := slices.Compact(slices.Sorted(slices.Values(o.met))), o.problems, slices.Clone(o.notes)
	o.mu.Unlock()
	r.Rewinds = append(r.Rewinds, o.tally)
	if r.Met = append(r.Met, met); problems != nil {
		p := problems[0]
		p.Story, p.features = o.story(notes), append(o.program.features(), met...)
		p.strikers = o.blows.strikers()
		r.Problems = append(r.Problems, p)
	}
}

func (o *order) story(notes []note) string {
	const clock = "04:05.0000"
	requests, effects, ids := o.ledger.read()
	for _, q := range requests {
		verb := "request"
		if q.undo {
			verb = "undo"
		}
		notes = append(notes, note{q.from, fmt.Sprintf("%s %v on %s, key %s, until %s: error %v", verb, q.call, q.host, q.key, q.to.Format(clock), q.err)})
	}
	for _, e := range effects {
		notes = append(notes, note{e.at, fmt.Sprintf("effect %s, undone later: %t", e.receipt, e.void)})
	}
	slices.SortStableFunc(notes, func(a, b note) int { return a.at.Compare(b.at) })
	var text strings.Builder
	fmt.Fprintf(&text, "%s, with %v: %v\n\n", o.name, o.with, o.program)
	for _, n := range notes {
		fmt.Fprintln(&text, n.at.Format(clock), n.text)
	}
	for _, id := range ids {
		fmt.Fprintf(&text, "\nhistory of %s\n", id)
		for event, err := range o.client.History(o.ctx, id, "") {
			if err != nil {
				fmt.Fprintln(&text, err)
				break
			}
			fmt.Fprintf(&text, "%s %.240s\n", event.Time.Format(clock), history.Describe(event))
		}
	}
	return text.String()
}
