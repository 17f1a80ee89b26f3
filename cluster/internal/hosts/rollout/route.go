package rollout

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/reason"
)

// A release whose last worker has left is away for a while, and then gone. With a canary, all its runs wait that long.
// Children whose input is not safe without it wait longer; see [IndexConfig].Binding.
const (
	awayWithCanary = time.Minute
	// crashPause is how long workers that were lost may take to come back. Kubernetes restarts them after up to five minutes.
	crashPause = 6 * time.Minute
	// newsTime is how much sooner a node may hear of a child than of the new release that has started it.
	newsTime = 2 * time.Second
)

// Host is a release that binds a name, on nodes or on Go workers.
type Host struct {
	ID     uint64
	Inputs history.Inputs

	program  string // as a canary names it; empty for nodes
	versions []string
	left     time.Time // zero while it takes work
	lost     bool      // it has left without saying that it stops
}

func hostOf(w *history.GoWorker) Host {
	return Host{ID: ReleaseID(w.Code), Inputs: w.Inputs, program: w.ShortProgram(), versions: w.Versions}
}

// InputOf describes the input type with which a release would run some work; empty if that is not known.
func InputOf(types history.Inputs, work history.Work) string {
	if work.Version != "" {
		if own, ok := types.Orchestrators[work.Name+"@"+work.Version]; ok {
			return own
		}
	}
	own, ok := types.Orchestrators[work.Name]
	if activity, isJob := builtin.ActivityOf(work.Name); isJob && !ok {
		return types.Activities[activity]
	}
	return own
}

// fit says how a release reads an input whose type is described as by [InputOf].
func (h Host) fit(work history.Work, sent string) fields.Fit {
	if own := InputOf(h.Inputs, work); own != sent {
		fit, _ := fields.Read(own).Takes(fields.Read(sent))
		return fit
	}
	return fields.Keeps
}

func (h Host) keeps(work history.Work, sent string) bool { return h.fit(work, sent) == fields.Keeps }

// Run is an orchestration or an entity that needs code. Of an entity, only the work counts.
type Run struct {
	Work     history.Work
	Instance history.InstanceID
	Begun    bool
	// NeedsSetup and OnlyCheck are those of a [contract.EpisodeRequest].
	NeedsSetup, OnlyCheck bool
	contract.Origin
}

// Route says which releases may run a step.
type Route struct {
	// Second is asked if First has no room, or cannot go on. Last is asked only if no code before it fits the step.
	First, Second, Last []uint64
	// Rescue is asked in the place of Last if the others would drop a field, or do not fit the history.
	Rescue []uint64
	// Wait says why none may run it now. [IndexConfig].Freed is called when that may have changed.
	Wait error
}

// SetCanaries is called with the canaries of each new layout.
func (x *Index) SetCanaries(all map[history.TaskHub]history.Canary) {
	if !maps.Equal(x.Canaries(), all) {
		x.cfg.Freed() // first, or leaders would note the next program as tried by a step that began without it
		x.canaries.Store(&all)
		x.cfg.Freed()
	}
}

// SetWithdrawn is called with the withdrawn releases of each new layout. It reports whether they have changed.
func (x *Index) SetWithdrawn(all, moved map[history.TaskHub][]string) (changed bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	changed = !maps.EqualFunc(x.withdrawn, all, slices.Equal) || !maps.EqualFunc(x.moved, moved, slices.Equal)
	x.withdrawn, x.moved = all, moved
	return changed
}

// Canaries returns the canaries of all task hubs. Do not change the map.
func (x *Index) Canaries() map[history.TaskHub]history.Canary {
	if all := x.canaries.Load(); all != nil {
		return *all
	}
	return nil
}

func (x *Index) canaryOf(hub history.TaskHub) history.Canary { return x.Canaries()[hub] }

// draws reports whether a new run falls into the share of a canary. A higher share keeps those of a lower one.
func draws(c history.Canary, id history.InstanceID) bool {
	const steps = 1_000_000
	return float64(xxhash.Sum64String(c.Release+"\x00"+string(id))%steps) < c.Percent*steps/100
}

// Route returns the releases for the next step of a run; nil: any that binds it.
func (x *Index) Route(r Run) *Route {
	switch {
	case r.OnlyCheck:
		declaring, _ := x.declarersOf(r.Work)
		return &Route{First: ids(declaring)}
	case r.NeedsSetup:
		return x.declarersFirst(r.Work, x.route(r))
	}
	return x.route(r)
}

func (x *Index) route(r Run) *Route {
	if home := x.routeHome(r); home != nil {
		return home
	}
	var ofChild *Route
	if r.Caller != 0 && (r.Caller != x.cfg.Self.ID || InputOf(x.cfg.Self.Inputs, r.Work) == "") {
		ofChild = x.routeOfChild(r)
	}
	if c := x.canaryOf(r.Work.Hub); c.IsSet() && (ofChild == nil || ofChild.Wait == nil) {
		return x.routeWithCanary(r, c)
	}
	return ofChild
}

// routeHome keeps a run that has a home with a canary or a withdrawn release. A rewound run prefers its release in any case,
// because its calls go where its next turn runs. Nil: the other rules decide.
func (x *Index) routeHome(r Run) *Route {
	if r.Home == "" {
		return nil
	}
	kept := x.cfg.IsKept(r.Work, nil, r.Home)
	if !kept && (!r.Rewound || x.canaryOf(r.Work.Hub).IsSet()) {
		return nil
	}
	present, _ := x.hostsFor(r.Work, 0)
	switch own, others := split(present, func(h Host) bool { return h.program == r.Home }); {
	case len(own) == 0 && kept:
		return waitBecause(reason.KeptForRelease.With(r.Home))
	case len(own) == 0:
		return nil
	case !kept:
		keeping, dropping := split(others, func(h Host) bool { return r.Caller == 0 || h.keeps(r.Work, InputOf(own[0].Inputs, r.Work)) })
		return &Route{First: ids(own), Second: ids(keeping), Last: ids(dropping)}
	case r.Begun:
		return &Route{First: ids(own)}
	default: // a child: its home may lack its version, and the others may drop a field
		return &Route{First: ids(own), Last: ids(others)}
	}
}

// routeOfChild keeps a child from the releases that may drop a field of its input.
func (x *Index) routeOfChild(r Run) *Route {
	present, _ := x.hostsFor(r.Work, 0)
	home := r.Caller
	if !slices.ContainsFunc(present, func(h Host) bool { return h.ID != home }) {
		return nil
	}
	sent, until, binds := x.binding(r.Work, home, present)
	if !binds && r.Begun && r.Last != 0 { // it has had the input so far
		home = r.Last
		sent, until, binds = x.binding(r.Work, home, present)
	}
	if !binds {
		if _, known := x.programOf(r.Work.Hub, r.Caller); known || x.isNode(r.Caller) {
			return nil
		}
		return x.awaitNews(r)
	}
	here, others := split(present, func(h Host) bool { return h.ID == home })
	keeping, dropping := split(others, func(h Host) bool { return h.keeps(r.Work, sent) })
	switch {
	case len(others) == 0:
		return nil
	case len(here) == 0 && len(keeping) > 0:
		return &Route{First: ids(keeping), Last: ids(dropping)}
	case len(here) == 0 && sent != "" && time.Now().Before(until):
		x.recheck.ringBy(until)
		if x.cfg.WithdrawnAs != nil {
			if name := x.cfg.WithdrawnAs(r.Work.Hub, home); name != "" {
				return waitBecause(reason.KeptForRelease.With(name))
			}
		}
		return waitBecause(reason.ReleaseAway.With())
	case len(here) == 0:
		return nil
	case r.Begun: // to move it would cost a replay
		return &Route{First: append(ids(keeping), home), Last: ids(dropping)}
	}
	return &Route{First: ids(here), Second: ids(keeping), Last: ids(dropping)}
}

// binding is [IndexConfig].Binding, but first looks among the releases that take the work.
func (x *Index) binding(work history.Work, release uint64, present []Host) (input string, until time.Time, binds bool) {
	if i := slices.IndexFunc(present, func(h Host) bool { return h.ID == release }); i >= 0 {
		return InputOf(present[i].Inputs, work), until, true
	}
	if x.cfg.Binding == nil {
		return "", until, false
	}
	return x.cfg.Binding(work, release)
}

func (x *Index) routeWithCanary(r Run, c history.Canary) *Route {
	present, away := x.hostsFor(r.Work, awayWithCanary)
	isCanary := func(h Host) bool { return h.program == c.Release }
	canaries, others := split(present, isCanary)
	_, othersAway := split(away, isCanary)
	namesVersion := func(h Host) bool {
		return slices.Contains(h.versions, r.Work.Name+"@"+r.Work.Version) || h.Inputs.Orchestrators[r.Work.Name+"@"+r.Work.Version] != ""
	}
	if r.Work.Version != "" && slices.ContainsFunc(canaries, namesVersion) && !slices.ContainsFunc(slices.Concat(others, othersAway), namesVersion) {
		others, othersAway = nil, nil // they would run the code of another version
	}
	isEntity := r.Work.Kind == history.EntityWork
	isNew := !isEntity && (r.Created.IsZero() || !r.Created.Before(c.Since))
	hasNoRelease := !r.Begun && r.Caller == 0 // as a start that has waited since before the canary
	var rescuers []Host
	if x.mayRescue(r, c) {
		rescuers = canaries
	}
	if !isEntity && (c.Percent == 0 || !isNew && !hasNoRelease) {
		canaries = nil
	}
	if len(rescuers) > 0 && r.Continued != 0 { // code that cannot decode the input would fail the run
		sent, _, _ := x.binding(r.Work, r.Continued, present)
		others, _ = split(others, func(h Host) bool { return h.fit(r.Work, sent) != fields.Refuses })
	}

	home := r.Caller
	if r.Begun && r.Last != 0 {
		home = r.Last
	}
	program, known := x.programOf(r.Work.Hub, home)
	known = known || home != 0 && x.isNode(home)
	// One program may bind the parent on some workers, and the child on others.
	isHome := func(h Host) bool { return h.ID == home || program != "" && h.program == program }
	own, _ := split(present, isHome)
	ownAway, _ := split(away, isHome)
	switch {
	case len(own) > 0 && r.Begun:
		return &Route{First: ids(own)}
	case len(own) > 0:
		return &Route{First: ids(own), Last: ids(others)}
	case len(ownAway) > 0 || home != 0 && !known:
		if wait := cmp.Or(x.await(ownAway, awayWithCanary), x.awaitNews(r)); wait != nil {
			return wait
		}
	}

	switch {
	case len(canaries) > 0 && isNew && !r.Begun && (home == 0 || known) && draws(c, r.Instance):
		return &Route{First: ids(canaries), Last: ids(others)}
	case len(others) > 0:
		return &Route{First: ids(others), Last: ids(canaries), Rescue: ids(rescuers)}
	case !slices.ContainsFunc(present, isCanary):
		return &Route{}
	}
	if isEntity && c.Percent == 100 {
		return &Route{First: ids(canaries)}
	}
	if wait := x.await(othersAway, awayWithCanary); wait != nil {
		return wait
	}
	if len(rescuers) > 0 {
		return &Route{First: ids(rescuers)}
	}
	if len(canaries) == 0 {
		return waitBecause(reason.OnlyCanary.With(c.Release))
	}
	return &Route{First: ids(canaries)}
}

// mayRescue reports whether the canary gets a run that fits no other release, whatever its age and its ID. That is so
// if the canary itself has written the run's data. With a share, it also stands in for a withdrawn release.
func (x *Index) mayRescue(r Run, c history.Canary) bool {
	hub, writer := r.Work.Hub, cmp.Or(r.Continued, r.Last, r.Caller)
	program, _ := x.programOf(hub, writer)
	if program = cmp.Or(program, r.Home); program == "" && writer != 0 && x.cfg.WithdrawnAs != nil {
		program = x.cfg.WithdrawnAs(hub, writer)
	}
	x.mu.RLock()
	defer x.mu.RUnlock()
	return program == c.Release || c.Percent > 0 && slices.Contains(x.withdrawn[hub], program)
}

// await returns a route that waits until some releases are gone. Without releases, it waits for those that a node may
// not have seen since its start; nil if that time is over.
func (x *Index) await(away []Host, limit time.Duration) *Route {
	end := x.opened.Add(limit)
	if len(away) > 0 {
		end = away[0].left.Add(limit)
	} else if !time.Now().Before(end) {
		return nil
	}
	x.recheck.ringBy(end)
	return waitBecause(reason.ReleaseAway.With())
}

// awaitNews returns a route that waits for the unknown release of a new child; nil if that time is over.
func (x *Index) awaitNews(r Run) *Route {
	if r.Begun || time.Since(r.Created).Abs() >= newsTime {
		return nil
	}
	x.recheck.ringBy(r.Created.Add(newsTime))
	return waitBecause(reason.ReleaseAway.With())
}

func (x *Index) isNode(release uint64) bool { return x.cfg.IsNode != nil && x.cfg.IsNode(release) }

func waitBecause(why reason.Reason) *Route {
	return &Route{Wait: why.Mark(contract.Because(contract.ErrOtherRelease, why.Text()))}
}

// hostsFor returns the releases that take some work, and those that have left it within some time and are not withdrawn.
func (x *Index) hostsFor(work history.Work, within time.Duration) (present, away []Host) {
	if x.cfg.Nodes != nil {
		present = x.cfg.Nodes(work)
	}
	x.mu.RLock()
	defer x.mu.RUnlock()
	if b := x.present[nameOf(work)]; b != nil {
		present = append(present, b.hosts...)
	}
	away, _ = split(x.left[nameOf(work)], func(h Host) bool {
		return time.Since(h.left) < within && !slices.Contains(x.withdrawn[work.Hub], h.program)
	})
	return present, away
}

// programOf returns the program of a release whose workers are connected, or were a short while ago.
func (x *Index) programOf(hub history.TaskHub, id uint64) (program string, known bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	h, known := x.programs[hubRelease{hub, id}]
	return h.program, known && (h.left.IsZero() || time.Since(h.left) < awayWithCanary)
}

// MayReturn returns for how long workers of a program may still come back after a crash; 0 if none was lost.
func (x *Index) MayReturn(hub history.TaskHub, program string) (longest time.Duration) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	for r, h := range x.programs {
		if r.hub == hub && h.program == program && h.lost {
			longest = max(longest, crashPause-time.Since(h.left))
		}
	}
	return longest
}

// hubRelease is a release in a task hub.
type hubRelease struct {
	hub history.TaskHub
	id  uint64
}

// noteLeft notes which releases take no work any more. Call with mu held, before present is replaced.
func (x *Index) noteLeft(next map[name]*binders, now time.Time) {
	takes := func(n name, h Host) bool {
		return next[n] != nil && slices.ContainsFunc(next[n].hosts, func(other Host) bool { return other.ID == h.ID })
	}
	for n, b := range x.present {
		for _, h := range b.hosts {
			if h.left = now; !takes(n, h) {
				h.lost = next[n] == nil || !slices.ContainsFunc(next[n].running, func(code string) bool { return ReleaseID(code) == h.ID })
				x.left[n] = append(x.left[n], h)
			}
		}
	}
	x.programs = make(map[hubRelease]Host)
	for n, all := range x.left {
		all = slices.DeleteFunc(all, func(h Host) bool { return takes(n, h) || now.Sub(h.left) >= crashPause })
		if x.left[n] = all[max(len(all)-maxLastCodes, 0):]; len(all) == 0 || len(x.left) > maxNames {
			delete(x.left, n)
		}
		for _, h := range x.left[n] {
			x.programs[hubRelease{n.Hub, h.ID}] = h
		}
	}
	for n, b := range next {
		for _, h := range b.hosts {
			x.programs[hubRelease{n.Hub, h.ID}] = h
		}
	}
}

func split(all []Host, is func(Host) bool) (yes, no []Host) {
	for _, h := range all {
		if is(h) {
			yes = append(yes, h)
		} else {
			no = append(no, h)
		}
	}
	return yes, no
}

func ids(hosts []Host) (all []uint64) {
	for _, h := range hosts {
		all = append(all, h.ID)
	}
	return all
}

// alarm rings at the earliest time that was asked for. Whoever needs a later one asks again then. It is safe for
// concurrent use.
type alarm struct {
	timer *time.Timer

	mu sync.Mutex // guards at
	at time.Time
}

func (a *alarm) ringBy(at time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.at.IsZero() || at.Before(a.at) {
		a.at = at
		a.timer.Reset(time.Until(at))
	}
}

// rang is called after the timer has fired.
func (a *alarm) rang() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.at = time.Time{}
}
