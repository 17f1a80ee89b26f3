package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/fleet"
	"github.com/reprise-run/reprise/partition"
)

const (
	// block is how many runs of a name, in the order of their starts, are compared with each other.
	block = 200
	// A canary stops if it fails at least minRatio times as often as the others, and an equally good release would
	// do that badly with at most maxChance. That is small, because the same canary is judged again and again.
	minRatio  = 2
	maxChance = 1e-6
	// witnesses is how many runs of other releases tell a step that keeps failing from an outage.
	witnesses = 9
)

// trial is a run, or all children of one parent that have the same name: these do not fail independently.
type trial struct {
	partition.RecentRun
	program string
}

func (t *trial) isTried() bool { return !t.Unbegun || t.Failed }

// recent returns the recent runs of all partitions with their programs.
func (x *Index) recent(hub history.TaskHub, c history.Canary, parts []partition.ReleaseRuns) (all []trial) {
	for _, part := range parts {
		for _, r := range part.Recent {
			t := trial{RecentRun: r}
			t.program, _ = x.programOf(hub, r.Release)
			if r.Unbegun && r.Release == 0 && c.IsSet() { // no turn was recorded that would name the release
				first := x.routeWithCanary(Run{Work: history.WorkOf(hub, r.Name, r.Version), Instance: r.ID}, c).First
				if len(first) > 0 {
					if program, _ := x.programOf(hub, first[0]); program == c.Release {
						t.program = program
					}
				}
			}
			all = append(all, t)
		}
	}
	if c.IsSet() {
		excuseFields(c.Release, all)
	}
	return all
}

// excuseFields counts the wait for a field as a failure only if no other release than the canary has such waits.
// Theirs may be for a field that the canary has declared, and would look like an outage.
func excuseFields(canary string, runs []trial) {
	excused := make(map[string]bool) // by name
	for _, t := range runs {
		if t.LacksField && t.program != canary {
			excused[t.Name] = true
		}
	}
	for i, t := range runs {
		if t.LacksField && excused[t.Name] {
			runs[i].Failed = false
		}
	}
}

// Judge says why a canary must stop; empty if it need not.
func (x *Index) Judge(hub history.TaskHub, c history.Canary, parts []partition.ReleaseRuns) string {
	return judge(c.Release, x.recent(hub, c, parts))
}

func judge(canary string, runs []trial) string {
	slices.SortFunc(runs, func(a, b trial) int { return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID)) })
	runs = withoutOutages(canary, runs)
	byName, families := make(map[string][]*trial), make(map[[3]string]*trial)
	for i := range runs {
		t := &runs[i]
		family := [3]string{t.Name, string(t.Parent), t.program}
		if first := families[family]; first != nil && t.Parent != "" {
			if t.Failed && !first.Failed || t.Underway && !first.Failed && (!first.Underway || t.Steps < first.Steps) {
				first.Failed, first.Underway, first.Steps = t.Failed, t.Underway, t.Steps
			}
			continue
		}
		families[family], byName[t.Name] = t, append(byName[t.Name], t)
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		trials := byName[name]
		if !slices.ContainsFunc(trials, func(t *trial) bool { return t.program != canary }) {
			if own, others := failsAlone(canary, trials, runs); own.Failed > 0 {
				return fmt.Sprintf("%d of its %d runs of %q failed or were stuck, and %d of %d runs of other orchestrators on other releases", own.Failed, own.Recent, name, others.Failed, others.Recent)
			}
			continue
		}
		var own, others history.ReleaseUse
		var expected float64 // failures of the canary, if it is as good as the others
		for some := range slices.Chunk(withoutBacklog(canary, trials), block) {
			a, b := tally(canary, some)
			if a.Recent > 0 && b.Recent > 0 {
				expected += float64(a.Failed+b.Failed) * float64(a.Recent) / float64(len(some))
				own.Recent, own.Failed = own.Recent+a.Recent, own.Failed+a.Failed
				others.Recent, others.Failed = others.Recent+b.Recent, others.Failed+b.Failed
			}
		}
		if isClearlyWorse(float64(own.Failed), float64(others.Failed), expected) {
			return fmt.Sprintf("%d of its %d runs of %q failed or were stuck, and %d of %d on other releases", own.Failed, own.Recent, name, others.Failed, others.Recent)
		}
	}
	return ""
}

// withoutOutages leaves out the canary's runs whose step keeps failing, unless other releases have got past such a
// step meanwhile. After an outage, they may still be in a back-off when the runs of the others have recovered.
func withoutOutages(canary string, runs []trial) []trial {
	others := make(map[string][]*trial) // by name; "" has all that are not underway
	for i := range runs {
		if t := &runs[i]; t.program != canary {
			if others[t.Name] = append(others[t.Name], t); !t.Underway {
				others[""] = append(others[""], t)
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(runs), func(t trial) bool {
		peers := others[t.Name]
		if peers == nil {
			peers = others[""]
		}
		return t.program == canary && !t.FailsSince.IsZero() && !t.isOvertakenBy(peers)
	})
}

// isOvertakenBy reports whether most of the peers that began next have passed the step of t while that was failing.
// One peer proves nothing: it may have passed the step before, or not need it.
func (t *trial) isOvertakenBy(peers []*trial) bool {
	next, _ := slices.BinarySearchFunc(peers, t, func(a, b *trial) int { return a.Created.Compare(b.Created) })
	ahead, behind := 0, 0
	for ; next < len(peers) && ahead+behind < witnesses; next++ {
		switch peer := peers[next]; {
		case peer.Failed || peer.Underway && peer.Steps <= t.Steps || peer.Updated.After(t.Updated):
			behind++
		case !peer.Updated.Before(t.FailsSince):
			ahead++
		}
	}
	return ahead > behind
}

// withoutBacklog leaves out the runs of other releases that have not yet passed the steps at which the canary fails.
// With each one go the canary's runs that began next, or they would be compared with runs of a better time.
func withoutBacklog(canary string, trials []*trial) (kept []*trial) {
	var steps int32
	for _, t := range trials {
		if t.program == canary && t.Failed {
			steps = max(steps, t.Steps)
		}
	}
	behind := false
	for _, t := range trials {
		if t.program != canary {
			behind = t.Underway && t.Steps <= steps
		}
		if !behind && t.isTried() {
			kept = append(kept, t)
		}
	}
	return kept
}

// failsAlone judges the runs of a name that only the canary has. It returns their figures if clearly most of them
// fail, while the other releases do better with whatever they run. Otherwise own is zero.
func failsAlone(canary string, trials []*trial, all []trial) (own, others history.ReleaseUse) {
	first := slices.IndexFunc(trials, func(t *trial) bool { return t.Failed })
	if first < 0 {
		return own, others
	}
	own, _ = tally(canary, trials)
	for _, t := range all {
		if t.program != canary && !t.Underway && !t.Created.Before(trials[first].Created) {
			count(&others, &t)
		}
	}
	if others.Recent == 0 || own.Failed*others.Recent < minRatio*others.Failed*own.Recent ||
		!isClearlyWorse(float64(own.Failed), float64(own.Recent-own.Failed), float64(own.Recent)/2) {
		own = history.ReleaseUse{}
	}
	return own, others
}

func tally(canary string, trials []*trial) (own, others history.ReleaseUse) {
	for _, t := range trials {
		if t.program == canary {
			count(&own, t)
		} else {
			count(&others, t)
		}
	}
	return own, others
}

func count(u *history.ReleaseUse, t *trial) {
	if t.isTried() {
		u.Recent++
	}
	if t.Failed {
		u.Failed++
	}
}

// isClearlyWorse uses Chernoff's bound for the chance that so many of all failures fall to the canary.
func isClearlyWorse(own, others, expected float64) bool {
	rest := own + others - expected
	if own == 0 || own*rest < minRatio*others*expected {
		return false
	}
	evidence := own * math.Log(own/expected)
	if others > 0 {
		evidence += others * math.Log(others/rest)
	}
	return evidence >= -math.Log(maxChance)
}

// Troubles tells of a canary that has stopped itself, or that misses the name of a connected release.
func Troubles(c history.Canary, connected []string) []history.Trouble {
	if c.Stopped.IsZero() {
		meant := fleet.Meant(c.Release, connected)
		if meant == "" {
			return nil
		}
		return []history.Trouble{{
			Kind: history.TroubleCanary, Title: fmt.Sprintf("the workers of %s are not part of the canary %s", meant, c.Release), Name: c.Release, Count: 1, Oldest: c.Since,
			Detail: "Its share does not limit them. If it should, set the canary with their name.",
		}}
	}
	return []history.Trouble{{
		Kind: history.TroubleCanary, Title: fmt.Sprintf("the canary %s has stopped itself", c.Release), Name: c.Release, Count: 1, Oldest: c.Stopped,
		Detail: c.Why + ". Once it is withdrawn, end or replace the canary.",
	}}
}

// Describe sums up what the partitions know about the releases of a task hub.
func (x *Index) Describe(hub history.TaskHub, c history.Canary, parts []partition.ReleaseRuns) history.Releases {
	d, uses := history.Releases{Canary: c}, make(map[string]*history.ReleaseUse)
	of := func(program string) *history.ReleaseUse {
		if uses[program] == nil {
			uses[program] = &history.ReleaseUse{Release: program}
		}
		return uses[program]
	}
	if c.IsSet() {
		of(c.Release)
	}
	x.mu.RLock()
	for _, program := range x.withdrawn[hub] {
		of(program).Withdrawn = true
	}
	x.mu.RUnlock()
	binders, canaryOrchestrates := make(map[history.Work][]string), false
	for _, w := range x.cfg.Workers() {
		if w.Hub != hub || w.Go.Stopping && !w.Go.Withdrawn {
			continue
		}
		u := of(w.Go.ShortProgram())
		if u.Workers++; u.Withdrawn {
			continue
		}
		canaryOrchestrates = canaryOrchestrates || u.Release == c.Release && len(builtin.Without(w.Names[history.OrchestratorWork])) > 0
		note := func(kind int, name, version string) {
			work := history.Work{Kind: history.WorkKind(kind), Name: name, Version: version}
			if !slices.Contains(binders[work], u.Release) {
				binders[work] = append(binders[work], u.Release)
			}
		}
		for kind, names := range w.Names {
			for _, name := range names {
				note(kind, name, "")
			}
		}
		for _, name := range w.Names[history.OrchestratorWork] {
			for _, version := range w.Go.VersionsOf(name) {
				note(int(history.OrchestratorWork), name, version)
			}
		}
	}
	orHome := func(program, home string) string { // a canary and a withdrawn release keep their runs without workers
		if u := uses[home]; program == "" && u != nil && (u.Withdrawn || home == c.Release) {
			return home
		}
		return program
	}
	for _, t := range x.recent(hub, c, parts) {
		if t.isTried() {
			count(of(orHome(t.program, t.Home)), &t)
		}
	}
	for _, part := range parts {
		d.AtLeast = d.AtLeast || part.AtLeast
		for _, o := range part.Open {
			program, _ := x.programOf(hub, o.Release)
			program = orHome(program, o.Home)
			of(program).Open += o.Count
			for _, binder := range binders[history.Work{Kind: history.OrchestratorWork, Name: o.Name}] {
				if program == "" && binder != c.Release {
					of(binder).Needed = "open runs of other releases may need it"
				}
			}
		}
	}
	takesNoRuns := c.IsSet() && of(c.Release).Workers > 0 && !canaryOrchestrates
	// The last name stands, the same one each time.
	for _, work := range slices.SortedFunc(maps.Keys(binders), func(a, b history.Work) int { return cmp.Compare(b.String(), a.String()) }) {
		others := slices.DeleteFunc(slices.Clone(binders[work]), func(program string) bool { return program == c.Release })
		switch {
		case work.Kind == history.OrchestratorWork && builtin.Is(work.Name): // the names that it follows from say more
		case len(binders[work]) == 1 && (len(others) == 1 || c.Percent > 0):
			of(binders[work][0]).Needed = fmt.Sprintf("no other release binds %v", work)
		case len(others) == 1 && takesNoRuns:
			of(others[0]).Needed = "the canary binds no orchestrator, so it gets no share"
		case len(others) == 1 && c.Percent < 100:
			of(others[0]).Needed = "it gets new runs"
		}
	}
	for _, program := range slices.Sorted(maps.Keys(uses)) {
		switch u := uses[program]; {
		case program == "" || u.Withdrawn:
		case u.Open > 0:
			u.Needed = "it has open runs"
		case program == c.Release && c.Percent > 0 && !takesNoRuns:
			u.Needed = "it gets new runs"
		case d.AtLeast && u.Needed == "":
			u.Needed = "there are too many open runs to tell"
		}
		d.All = append(d.All, *uses[program])
	}
	return d
}
