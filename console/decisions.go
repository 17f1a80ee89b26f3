package console

import (
	"maps"
	"net/url"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// option is a button that leads to another form of a rewind. Effect says what that does.
type option struct {
	link
	Effect string
}

// choiceButtons name the decisions.
var choiceButtons = map[history.Choice]string{
	history.RunAgain:    "Let it run again",
	history.KeepFailure: "Keep the failure",
	history.KeepResult:  "Keep the result",
	history.Ignore:      "Go on, even if it acts twice",
}

// rewindGuard reads the point and the decisions of a rewind. Each choice is a parameter with the names of steps.
func (v *visit) rewindGuard() *history.Guard {
	g := &history.Guard{From: v.Get("from")}
	for _, c := range history.Choices() {
		for _, step := range v.query[string(c)] {
			g.Decisions = append(g.Decisions, history.Decision{Choice: c, Step: step})
		}
	}
	return g
}

// withDecisions returns the URL of this dialog with other decisions.
func (v *visit) withDecisions(all []history.Decision) string {
	query := maps.Clone(v.query)
	for _, c := range history.Choices() {
		query.Del(string(c))
	}
	for _, d := range all {
		query.Add(string(d.Choice), d.Step)
	}
	return v.url(v.name, query)
}

// withRewind returns the URL of this dialog for another rewind.
func (v *visit) withRewind(c history.Change) string {
	other := &visit{name: v.name, query: maps.Clone(v.query)}
	other.query.Set("undone", string(c.Undone))
	other.query.Set("from", c.Guard.From)
	return other.withDecisions(c.Guard.Decisions)
}

// rewindDialog returns the visit of the dialog that rewinds an instance, to make links with.
func (v *visit) rewindDialog(id history.InstanceID) *visit {
	return &visit{name: "act", query: url.Values{"hub": {v.Get("hub")}, "action": {string(history.Rewind)}, "id": {string(id)}}}
}

// decided is a decision that a dialog has collected. Its link takes it back.
type decided struct {
	link
	Step   string
	Unused bool
}

func (v *visit) decided(unused []history.Decision) (all []decided) {
	g := v.rewindGuard()
	if g.From != "" {
		all = append(all, decided{Step: "Step " + g.From, link: link{"Rewind from here", v.With("from", "")}})
	}
	for i, d := range g.Decisions {
		others := slices.Concat(g.Decisions[:i], g.Decisions[i+1:])
		all = append(all, decided{link{choiceButtons[d.Choice], v.withDecisions(others)}, d.Step, slices.Contains(unused, d)})
	}
	return all
}
