package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

const (
	// keepNames is how long a name belongs to Go workers after the last one has left.
	keepNames = 30 * 24 * time.Hour
	// Beyond these bounds, the names that have been without a worker longest are freed early.
	maxNamesOfHub = 16384 // an activity also has the name of its job
	maxNames      = 131072
	// maxLastCodes bounds the releases that are remembered for a name.
	maxLastCodes = 8
)

// Index knows the names of the Go workers of all nodes. It ignores the versions in the work that it is asked about.
// It is safe for concurrent use.
type Index struct {
	Releases Releases

	cfg     IndexConfig
	unsaved chan struct{} // capacity 1

	observing sync.Mutex // held by Observe, so that an older list of workers cannot replace a newer one

	mu        sync.RWMutex // guards the fields below
	known     map[name]use
	present   map[name]*binders
	left      map[name][]Host     // within crashPause, or a little more
	programs  map[hubRelease]Host // those of present and left
	withdrawn map[history.TaskHub][]string
	moved     map[history.TaskHub][]string

	// For [Index.Route]:
	opened   time.Time
	canaries atomic.Pointer[map[history.TaskHub]history.Canary]
	recheck  alarm
}

// name is code in a task hub. It is stored and sent.
type name struct {
	Hub  history.TaskHub
	Kind history.WorkKind
	Name string
}

func nameOf(work history.Work) name { return name{work.Hub, work.Kind, work.Name} }

// use is what is remembered of a name. It is stored and sent.
type use struct {
	Name name
	Seen time.Time // when a worker that binds it was last connected
	// Codes are the releases that have run it last.
	Codes []string
}

// binders are the releases of the connected workers that bind a name.
type binders struct {
	running  []string  // sorted
	staying  []string  // those of them with a copy that takes new work
	withheld bool      // by some of them
	releases []Release // those that run it
	hosts    []Host    // those that stay
}

// Observe is called after workers have changed, and after the drained nodes have.
func (x *Index) Observe() {
	x.observing.Lock()
	defer x.observing.Unlock()
	present, now := x.bindersOf(x.cfg.Workers()), time.Now()
	x.Releases.observe(present, false)
	changed := x.observeSDKs()
	x.mu.Lock()
	defer x.mu.Unlock()
	for n := range x.present {
		if u, ok := x.known[n]; ok && present[n] == nil {
			u.Seen, changed = now, true
			x.known[n] = u
		}
	}
	for n, b := range present {
		u, ok := x.known[n]
		if codes := b.running[:min(len(b.running), maxLastCodes)]; len(codes) > 0 && !slices.Equal(codes, u.Codes) {
			u.Codes, ok = codes, false
		}
		u.Name, u.Seen = n, now
		x.known[n], changed = u, changed || !ok
	}
	x.noteLeft(present, now)
	if x.present = present; changed {
		x.trim()
		x.saveSoon()
	}
}

// stays reports whether a worker is offered new steps.
func (x *Index) stays(w *history.Worker) bool {
	return !w.Go.Stopping && (x.cfg.Drained == nil || !x.cfg.Drained(peer.NodeID(w.Node)))
}

func (x *Index) bindersOf(workers []history.Worker) map[name]*binders {
	all := make(map[name]*binders)
	of := func(work history.Work) *binders {
		if all[nameOf(work)] == nil {
			all[nameOf(work)] = &binders{}
		}
		return all[nameOf(work)]
	}
	last := make(map[[2]string]*history.Worker) // by task hub and release; most workers are copies
	for i := range workers {
		w, stays := &workers[i], x.stays(&workers[i])
		release := [2]string{string(w.Hub), w.Go.Code}
		if same := last[release]; same != nil && x.stays(same) == stays &&
			maps.Equal(same.Go.Withheld, w.Go.Withheld) && slices.EqualFunc(same.Names[:], w.Names[:], slices.Equal) {
			continue
		}
		last[release] = w
		for kind, names := range w.Names {
			for _, n := range names {
				b := of(history.Work{Hub: w.Hub, Kind: history.WorkKind(kind), Name: n})
				if at, found := slices.BinarySearch(b.running, w.Go.Code); !found {
					b.running = slices.Insert(b.running, at, w.Go.Code)
					b.releases = slices.Insert(b.releases, at, Release{w.Go.Code, w.Go.Shapes[n]})
				}
				if stays && !slices.Contains(b.staying, w.Go.Code) {
					b.staying, b.hosts = append(b.staying, w.Go.Code), append(b.hosts, hostOf(w.Go))
				}
			}
		}
		for n := range w.Go.Withheld {
			of(history.WorkOf(w.Hub, n, "")).withheld = true
		}
	}
	return all
}

// trim keeps the bounds. The gateway bounds the names of connected workers. Call with mu held.
func (x *Index) trim() {
	if len(x.known) <= maxNamesOfHub {
		return
	}
	ofHub, kept := make(map[history.TaskHub]int), 0
	order := func(a, b use) int { // names of SDKs never push out those of Go workers
		if (a.Name.Kind == sdkActivity) != (b.Name.Kind == sdkActivity) {
			return cmp.Compare(a.Name.Kind, b.Name.Kind)
		}
		return b.Seen.Compare(a.Seen)
	}
	for _, u := range slices.SortedFunc(maps.Values(x.known), order) {
		if x.present[u.Name] == nil && (ofHub[u.Name.Hub] >= maxNamesOfHub || kept >= maxNames) {
			delete(x.known, u.Name)
			continue
		}
		ofHub[u.Name.Hub]++
		kept++
	}
}

// Has reports whether a name belongs to the Go workers of a task hub, connected or not.
func (x *Index) Has(work history.Work) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	_, ok := x.known[nameOf(work)]
	return ok
}

// Spellings returns the names for which Has is true, and that are the name of some work apart from case.
func (x *Index) Spellings(work history.Work) (names []string) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	for n := range x.known {
		if n.Hub == work.Hub && n.Kind == work.Kind && strings.EqualFold(n.Name, work.Name) {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

// NamesOf returns the known names of one kind in a task hub, in any order.
func (x *Index) NamesOf(hub history.TaskHub, kind history.WorkKind) (names []string) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	for n := range x.known {
		if n.Hub == hub && n.Kind == kind {
			names = append(names, n.Name)
		}
	}
	return names
}

// Withheld reports whether a connected worker binds a name that has not passed preflight there.
func (x *Index) Withheld(work history.Work) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	b := x.present[nameOf(work)]
	return b != nil && b.withheld
}

// RanLast reports whether a release runs a name now, or was among the last ones that did.
func (x *Index) RanLast(work history.Work, code string) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return slices.Contains(x.known[nameOf(work)].Codes, code)
}

// Connected reports whether a connected worker of a release runs a name, or may be withholding it.
func (x *Index) Connected(work history.Work, code string) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	b := x.present[nameOf(work)]
	return b != nil && (b.withheld || slices.Contains(b.running, code))
}

// Program returns a text that changes whenever other releases run a name, but not with the number of their copies.
// Any of them may get a try, so a parked instance needs another one when a bad release has left, too. The text is
// empty if no worker runs the name. Without a task hub in work, those of all task hubs count. Workers that stop,
// or whose node is drained, do not count: an instance that is parked meanwhile has not been tried by their release.
func (x *Index) Program(work history.Work) (program string, several bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	var sum uint64 // does not depend on the order
	add := func(hub history.TaskHub, b *binders) {
		canary := "" // it decides which releases get a try
		if c := x.canaryOf(hub); c.IsSet() {
			canary = fmt.Sprintf("\x00%s\x00%v", c.Release, c.Percent)
		}
		for _, code := range b.staying {
			sum += xxhash.Sum64String(string(hub) + "\x00" + code + canary)
		}
		several = several || len(b.staying) > 1
	}
	if b := x.present[nameOf(work)]; b != nil {
		add(work.Hub, b)
	} else if work.Hub == "" {
		for n, b := range x.present {
			if n.Kind == work.Kind && n.Name == work.Name {
				add(n.Hub, b)
			}
		}
	}
	if sum == 0 {
		return "", false
	}
	return fmt.Sprintf("go-workers/%016x", sum), several
}

// ForgetHubs frees the names of deleted task hubs, unless their workers are connected.
func (x *Index) ForgetHubs(hubs []history.TaskHub) {
	if len(hubs) > 0 {
		x.free(func(u use) bool { return slices.Contains(hubs, u.Name.Hub) })
	}
}

// free forgets the names without a worker that match.
func (x *Index) free(match func(use) bool) {
	x.mu.Lock()
	before := len(x.known)
	maps.DeleteFunc(x.known, func(n name, u use) bool { return x.present[n] == nil && match(u) })
	freed := len(x.known) < before
	x.mu.Unlock()
	if freed {
		x.saveSoon()
		x.cfg.Freed()
	}
}
