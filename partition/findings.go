package partition

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// The bounds of a [history.Overview].
const (
	maxTroubles   = 50
	maxWaitCounts = 10
)

// Findings are what [Sample.Findings] has found in one partition, or the sum of several. They are not safe for
// concurrent use.
type Findings struct {
	ByStatus map[string]int64
	Waits    map[string]int64 // by [history.Wait.String]
	Troubles []history.Trouble
	// Unchecked is how many orchestrations at least were not read, or not completely, and may have trouble
	// with an activity or an entity.
	Unchecked int64
	// Partial is set if whole groups of any kind may be missing.
	Partial bool
	// LastHour has the minutes that the leader has counted. [Findings.Add] leaves them out.
	LastHour []history.Minute

	places map[troubleKey]int // in Troubles
}

// troubleKey is the same for the parts of a group.
type troubleKey struct{ kind, title, name, version, recorded, decided, site, cause string }

// titleKey is the same for groups that differ only in their cause.
func titleKey(t history.Trouble) troubleKey {
	return troubleKey{t.Kind, t.Title, t.Name, t.Version, t.Recorded, t.Decided, t.Site, ""}
}

// NewFindings returns empty findings.
func NewFindings() *Findings {
	return &Findings{ByStatus: make(map[string]int64), Waits: make(map[string]int64), places: make(map[troubleKey]int)}
}

// Add adds the findings of another partition.
func (f *Findings) Add(other Findings) {
	for _, status := range slices.Sorted(maps.Keys(other.ByStatus)) {
		f.ByStatus[status] += other.ByStatus[status]
	}
	for _, wait := range slices.Sorted(maps.Keys(other.Waits)) {
		f.Waits[wait] += other.Waits[wait]
	}
	for _, t := range other.Troubles {
		f.note(t)
	}
	f.Unchecked += other.Unchecked
	f.Partial = f.Partial || other.Partial
}

// note adds instances to their group. The oldest part gives the example, so that it seldom changes.
func (f *Findings) note(t history.Trouble) { f.noteWithCause(t, causeOf(t)) }

func (f *Findings) noteWithCause(t history.Trouble, cause string) {
	key := titleKey(t)
	key.cause = cause
	i, known := f.places[key]
	if !known {
		f.places[key] = len(f.Troubles)
		f.Troubles = append(f.Troubles, t)
		return
	}
	g := &f.Troubles[i]
	g.Count += t.Count
	g.AtLeast = g.AtLeast || t.AtLeast
	if !t.Oldest.IsZero() && (g.Oldest.IsZero() || t.Oldest.Before(g.Oldest)) {
		g.Oldest, g.Example, g.Detail = t.Oldest, t.Example, t.Detail
		g.Code, g.Subject = t.Code, t.Subject
	}
}

// Overview concludes from the findings of all partitions.
func (f *Findings) Overview() history.Overview {
	o := history.Overview{ByStatus: f.ByStatus, Troubles: byCause(f.Troubles), Waits: f.ordinaryWaits()}
	var last []history.Trouble
	if f.Unchecked > 0 || f.Partial {
		last = append(last, history.Trouble{
			Kind: history.TroubleUnchecked, Title: "not checked one by one", Count: max(f.Unchecked, 1), AtLeast: true, Filter: openFilter(),
			Detail: "There are too many instances to look at each. Some of those that were left out may need you.",
		})
	}
	o.MoreTroubles = max(len(o.Troubles)+len(last)-maxTroubles, 0)
	o.Troubles = o.Troubles[:len(o.Troubles)-o.MoreTroubles]
	for i := range o.Troubles {
		f.qualify(&o.Troubles[i])
	}
	o.Troubles = append(o.Troubles, last...)
	return o
}

var worstFirst = []string{
	history.TroubleMismatch, history.TroubleUnbound, history.TroubleStuck, history.TroubleDecision, history.TroubleCapacity, history.TroublePreflight, history.TroubleCanary, history.TroubleSchedule,
	history.TroubleActivity, history.TroubleLock, history.TroubleSkipped, history.TroubleHeld, history.TroubleDropped, history.TroubleToCheck, history.TroubleUnread, history.TroubleFailed, history.TroubleSignal, history.TroubleEvent, history.TroubleSuspended, history.TroubleUnchecked,
}

// SortTroubles puts the worst kind first, and within a kind the largest group.
func SortTroubles(all []history.Trouble) {
	slices.SortStableFunc(all, func(a, b history.Trouble) int {
		return cmp.Or(slices.Index(worstFirst, a.Kind)-slices.Index(worstFirst, b.Kind), cmp.Compare(b.Count, a.Count), cmp.Compare(a.Title, b.Title))
	})
}

// qualify decides AtLeast and Exact where they depend on other groups or partitions.
func (f *Findings) qualify(t *history.Trouble) {
	t.AtLeast = t.AtLeast || f.Partial
	switch {
	case t.Filter.Failure != "":
		t.Exact = t.Exact && !t.AtLeast
	case t.Kind == history.TroubleActivity || t.Kind == history.TroubleLock || t.Kind == history.TroubleHeld || t.Kind == history.TroubleSkipped:
		t.AtLeast = t.AtLeast || f.Unchecked > 0
		t.Exact = !t.AtLeast && t.Count == f.Waits[t.Filter.WaitsFor]
	case t.Filter.WaitsFor == history.WaitsForCode.String() && !t.Entities, t.Kind == history.TroubleDecision:
		selected := 0
		for _, other := range f.Troubles {
			if other.Filter.WaitsFor == t.Filter.WaitsFor && other.Name == t.Name && (t.Version == "" || other.Version == t.Version) {
				selected++
				t.AtLeast = t.AtLeast || other.AtLeast && other.Kind == t.Kind && other.Version == t.Version
			}
		}
		unread := t.Kind == history.TroubleMismatch && t.AtLeast // they may have another mismatch
		t.Exact = selected == 1 && !unread && !f.Partial
	}
}

// ordinaryWaits returns the largest groups of orchestrations that wait, without those that are known to be
// in trouble with it.
func (f *Findings) ordinaryWaits() (all []history.WaitCount) {
	troubled := make(map[string]int64)
	for _, t := range f.Troubles {
		troubled[t.Filter.WaitsFor] += t.Count
	}
	for _, wait := range slices.Sorted(maps.Keys(f.Waits)) {
		if n := f.Waits[wait] - troubled[wait]; n > 0 {
			all = append(all, history.WaitCount{WaitsFor: wait, Count: n})
		}
	}
	slices.SortStableFunc(all, func(a, b history.WaitCount) int { return cmp.Compare(b.Count, a.Count) })
	return all[:min(len(all), maxWaitCounts)]
}

func openFilter() history.Filter {
	return history.Filter{Status: []history.Status{history.Pending, history.Running, history.Suspended}}
}
