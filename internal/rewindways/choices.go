package rewindways

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
)

// The choices of a rewind have the same names as flags, as parameters of HTTP, and in the forms of the console.

// WithParents is the name of [history.Guard].WithParents.
const WithParents = "with-parents"

// picks are the ways to name a point, with one name each.
var picks = []history.Pick{"", history.PickFirst, history.PickLast, history.PickRelease}

// PointName returns the name of the choice that gives a point in this way.
func PointName(pick history.Pick) string {
	if pick == history.PickEvent {
		return string(pick)
	}
	return strings.TrimSuffix("from-"+string(pick), "-")
}

// GuardNames returns the names of all choices that [ReadGuard] reads.
func GuardNames() (names []string) {
	for _, pick := range picks {
		names = append(names, PointName(pick))
	}
	for _, choice := range history.Choices() {
		names = append(names, string(choice))
	}
	return append(names, WithParents)
}

// ReadGuard makes a guard of the values that were given for each name. An error has prefix before the names.
func ReadGuard(given func(name string) []string, prefix string) (g *history.Guard, err error) {
	g = &history.Guard{}
	for _, pick := range picks {
		for _, from := range given(PointName(pick)) {
			switch {
			case from == "": // perhaps from a variable that is not set
				return nil, fmt.Errorf("%s%s is empty; give it a value, or leave it out", prefix, PointName(pick))
			case g.From != "":
				return nil, fmt.Errorf("%s%s and %s%s name two points; give one", prefix, PointName(g.Pick), prefix, PointName(pick))
			}
			g.From, g.Pick = from, pick
		}
	}
	for _, choice := range history.Choices() {
		for _, step := range given(string(choice)) {
			g.Decisions = append(g.Decisions, history.Decision{Choice: choice, Step: step})
		}
	}
	for _, text := range given(WithParents) {
		if g.WithParents, err = parse.Bool(text); err != nil {
			return nil, fmt.Errorf("%s%s: %w", prefix, WithParents, err)
		}
	}
	return g, g.Validate()
}

// GuardValues is the reverse of [ReadGuard]. It returns pairs of a name and a value. g may be nil.
func GuardValues(g *history.Guard) (all [][2]string) {
	if g = g.With(); g.From != "" {
		all = append(all, [2]string{PointName(g.Pick), g.From})
	}
	if g.WithParents {
		all = append(all, [2]string{WithParents, "true"})
	}
	for _, d := range g.Decisions {
		all = append(all, [2]string{string(d.Choice), d.Step})
	}
	return all
}

// Flags returns the flags of the command for a change.
func Flags(c history.Change) (words []string) {
	for _, v := range append(GuardValues(c.Guard), [2]string{"undone", string(c.Undone.Choice())}) {
		words = append(words, flag(v[0], v[1])...)
	}
	if c.Undone.AllowsRepeats() {
		words = append(words, "--allow-repeats")
	}
	return slices.Concat(words, flag("reason", c.Reason))
}

func flag(name, value string) []string {
	switch {
	case value == "":
		return nil
	case name == WithParents:
		return []string{"--" + name}
	case strings.HasPrefix(value, "-"): // it must not look like a flag, or like their end
		return []string{"--" + name + "=" + value}
	}
	return []string{"--" + name, value}
}

// Choices returns what an operator has chosen for a rewind or a fork, for the audit log and the history.
func Choices(undone history.Undone, g *history.Guard) string {
	var words []string
	if undone.Choice() != "" {
		words = append(words, fmt.Sprintf("undone=%s", undone.Choice()))
	}
	if undone.AllowsRepeats() {
		words = append(words, "allow-repeats")
	}
	for _, v := range GuardValues(g) {
		words = append(words, fmt.Sprintf("%s=%q", v[0], v[1]))
	}
	return strings.Join(words, " ")
}
