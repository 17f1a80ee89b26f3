package console

import (
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// option is a button that leads to another form of a rewind. Effect says what that does.
type option struct {
	link
	Effect string
}

// readGuard reads the point and the decisions of a rewind. The parameters are named like the flags.
func (v *visit) readGuard() (*history.Guard, error) {
	return rewindways.ReadGuard(func(name string) []string { return v.query[name] }, "")
}

// rewindGuard is readGuard for links. The dialog has refused an invalid guard before it makes any.
func (v *visit) rewindGuard() *history.Guard {
	g, _ := v.readGuard()
	return g.With()
}

// withGuard returns the URL of this dialog with another point and other decisions.
func (v *visit) withGuard(g *history.Guard) string {
	query := maps.Clone(v.query)
	for _, name := range rewindways.GuardNames() {
		query.Del(name)
	}
	for _, value := range rewindways.GuardValues(g) {
		query.Add(value[0], value[1])
	}
	return v.url(v.name, query)
}

// withPoint returns the URL of this dialog for another point.
func (v *visit) withPoint(from string, pick history.Pick) string {
	g := v.rewindGuard()
	g.From, g.Pick = from, pick
	return v.withGuard(g)
}

// withRewind returns the URL of this dialog for another rewind.
func (v *visit) withRewind(c history.Change) string {
	other := &visit{name: v.name, query: maps.Clone(v.query)}
	other.query.Set("undone", string(c.Undone))
	return other.withGuard(c.Guard)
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

// pointTexts have a %s for what names the point.
var pointTexts = map[history.Pick]string{
	"": "Step %s", history.PickFirst: "The first %s", history.PickLast: "The last %s", history.PickRelease: "The first step of release %s",
}

func (v *visit) decided(unused []history.Decision) (all []decided) {
	g := v.rewindGuard()
	if g.From != "" {
		all = append(all, decided{Step: fmt.Sprintf(pointTexts[g.Pick], g.From), link: link{verb(history.Action(v.Get("action"))) + " from here", v.withPoint("", "")}})
	}
	if g.WithParents {
		all = append(all, decided{Step: "The runs above it", link: link{"Rewind them, too", v.With(rewindways.WithParents, "")}})
	}
	for i, d := range g.Decisions {
		others := *g
		others.Decisions = slices.Concat(g.Decisions[:i], g.Decisions[i+1:])
		all = append(all, decided{link{rewindways.ChoiceName(d.Choice), v.withGuard(&others)}, d.Step, slices.Contains(unused, d)})
	}
	return all
}
