package suspects

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/lastwords"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/suspicion"
)

// A bad release has a culprit in every instance. So a name has a level, too: the highest that one of its attempts has
// reached since the last one returned. Each death then counts for all of them.

const (
	namesFile = "activities"
	// heldInstances is how many held instances hold their name.
	heldInstances = 3
	// maxNames bounds the file and the messages.
	maxNames = 256
	// recently is how long after a loss the next death is taken to have the same cause.
	recently = 10 * time.Minute
	// keepCleared is how long a cleared name overrides what a node that was away remembers.
	keepCleared = 24 * time.Hour
	// keepSuspected is how long any other record lasts without a change.
	keepSuspected = 7 * 24 * time.Hour
	// prunePause is how often a node looks for records that have outlasted these times.
	prunePause = time.Hour
)

// name is an activity in a scope.
type name struct {
	Scope    scope
	Activity string
}

// record is what is known against a name. Between two nodes, the one that was changed later wins.
type record struct {
	Name    name
	Changed time.Time
	Level   int
	// Ran is the longest that an attempt has run before a loss that counts in Level.
	Ran time.Duration
	// Suspected is when an attempt last became a suspect.
	Suspected time.Time
	// Held has the latest culprits. While there are enough of them, nothing begins before Until, unless its
	// program is not among Programs. Holds counts the pauses.
	Held     []suspicion.Task
	Until    time.Time
	Holds    int
	Programs []string
}

func (r record) isHeld() bool { return len(r.Held) >= heldInstances }

// pauses reports whether the hold of the name keeps attempts from a program at a time.
func (r record) pauses(program string, now time.Time) bool {
	return r.isHeld() && now.Before(r.Until) && !suspicion.IsNew(program, r.Programs)
}

// names holds the records. It is safe for concurrent use, and reading does not block.
type names struct {
	cfg       Config
	all       atomic.Pointer[map[name]record] // a map is never changed
	suspected atomic.Bool                     // a record has a level
	mu        sync.Mutex                      // held during a change
}

// openNames reads what the previous process knew.
func openNames(cfg Config, died bool, now time.Time) *names {
	ns, all := &names{cfg: cfg}, make(map[name]record)
	stored, err := ns.read()
	if err != nil {
		cfg.Log.Warn("could not read which activities were suspected", "error", err)
	}
	for _, r := range stored {
		// This is the second death, and no attempt has returned since the first. The leaders would find
		// that out, too, but the next attempt may end the process before they do.
		if died && r.Name.Scope == "" && r.Level == suspicion.Watched && now.Sub(r.Changed) < recently {
			r.Level, r.Suspected, r.Changed = suspicion.Suspect, now, r.Changed.Add(time.Nanosecond)
		}
		all[r.Name] = r
	}
	ns.publish(all)
	ns.prune()
	return ns
}

// prune drops the records that are outdated, and so the IDs in them.
func (ns *names) prune() {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if slices.ContainsFunc(ns.list(), isOutdated) {
		ns.put(nil)
	}
}

func (ns *names) get(n name) record { return (*ns.all.Load())[n] }

func (ns *names) list() []record { return slices.Collect(maps.Values(*ns.all.Load())) }

func (ns *names) suspectedSince(t time.Time) bool {
	return slices.ContainsFunc(ns.list(), func(r record) bool { return r.Name.Scope == "" && r.Suspected.After(t) })
}

// change edits the record of a name. edit returns false if there is nothing to change, and so does change.
func (ns *names) change(n name, edit func(r *record, now time.Time) bool) bool {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	r, now := ns.get(n), time.Now()
	before := r.Changed
	if !edit(&r, now) {
		return false
	}
	if r.Name, r.Changed = n, now.Round(0); !r.Changed.After(before) { // another node's clock is ahead
		r.Changed = before.Add(time.Nanosecond)
	}
	ns.put([]record{r})
	return true
}

// merge takes the records of another node. It reports whether any was new.
func (ns *names) merge(theirs []record) bool {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	theirs = slices.DeleteFunc(theirs, func(r record) bool { return !r.Changed.After(ns.get(r.Name).Changed) || isOutdated(r) })
	if len(theirs) > 0 {
		ns.put(theirs)
	}
	return len(theirs) > 0
}

func isOutdated(r record) bool {
	age := time.Since(r.Changed)
	return age > keepSuspected || age > keepCleared && r.Level < suspicion.Suspect && len(r.Held) == 0
}

// put replaces records. The file is written before an attempt can act on them. Call with mu held.
func (ns *names) put(changed []record) {
	all := maps.Clone(*ns.all.Load())
	for _, r := range changed {
		all[r.Name] = r
	}
	maps.DeleteFunc(all, func(_ name, r record) bool { return isOutdated(r) })
	worstFirst := slices.SortedFunc(maps.Values(all), func(a, b record) int {
		return cmp.Or(len(b.Held)-len(a.Held), b.Level-a.Level, b.Changed.Compare(a.Changed))
	})
	for len(worstFirst) > maxNames {
		delete(all, worstFirst[len(worstFirst)-1].Name)
		worstFirst = worstFirst[:len(worstFirst)-1]
	}
	if err := ns.write(worstFirst); err != nil {
		ns.cfg.Log.Warn("could not store which activities are suspected", "error", err)
	}
	ns.publish(all)
}

func (ns *names) publish(all map[name]record) {
	ns.all.Store(&all)
	ns.suspected.Store(slices.ContainsFunc(ns.list(), func(r record) bool { return r.Level > 0 }))
}

func (ns *names) read() (all []record, err error) {
	b, err := lastwords.Load(ns.cfg.FS, ns.cfg.FS.PathJoin(ns.cfg.Dir, namesFile))
	if err != nil || len(b) == 0 {
		return nil, err
	}
	if err := json.Unmarshal(b, &all); err != nil {
		return nil, err
	}
	return all, nil
}

func (ns *names) write(all []record) error {
	b, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return lastwords.Save(ns.cfg.FS, ns.cfg.FS.PathJoin(ns.cfg.Dir, namesFile), b)
}

// changeName is [names.change], and tells everybody.
func (w *Warden) changeName(n name, edit func(r *record, now time.Time) bool) bool {
	changed := w.names.change(n, edit)
	if changed {
		w.tellNews()
		w.wakeLeadersLater()
	}
	return changed
}

// Level implements [suspicion.Warden].
func (w *Warden) Level(work history.Work) int {
	if !w.names.suspected.Load() {
		return 0
	}
	return w.names.get(w.nameOf(work)).Level
}

// Lost implements [suspicion.Warden].
func (w *Warden) Lost(a suspicion.Attempt) {
	w.changeName(w.nameOf(a.Work), func(r *record, now time.Time) bool {
		level := min(a.Level, suspicion.Alone)
		// The attempts of one death have run for about the same time, and need not all be written.
		if level <= r.Level && a.Ran <= r.Ran+trialMargin/4 && a.Level < suspicion.Held {
			return false
		}
		if r.Level, r.Ran = max(r.Level, level), max(r.Ran, a.Ran); level >= suspicion.Suspect {
			r.Suspected = now
		}
		if a.Level >= suspicion.Held {
			w.addCulprit(r, a, now)
		}
		return true
	})
}

// addCulprit adds an instance to those that hold a name. Several activities of one instance count, too.
func (w *Warden) addCulprit(r *record, a suspicion.Attempt, now time.Time) {
	r.Held = append(without(r.Held, a.Task), a.Task)
	r.Held = r.Held[max(len(r.Held)-heldInstances, 0):]
	for _, program := range a.Programs {
		r.Programs = suspicion.WithProgram(r.Programs, program)
	}
	if !r.isHeld() || now.Before(r.Until) {
		return
	}
	r.Until = now.Add(suspicion.Pause(r.Holds))
	r.Holds++
	w.cfg.Log.Error("quarantined all attempts of an activity, because it ended processes in several instances",
		"activity", a.Work.Name, "instances", r.instances(), "until", r.Until)
}

func without(tasks []suspicion.Task, task suspicion.Task) []suspicion.Task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t suspicion.Task) bool { return t == task })
}

func (r record) instances() (ids []history.InstanceID) {
	for _, t := range r.Held {
		ids = append(ids, t.Instance)
	}
	return ids
}

// Returned implements [suspicion.Warden].
func (w *Warden) Returned(work history.Work, level int) {
	if w.Level(work) > 0 {
		w.clear(w.nameOf(work), level)
	}
}

// clear notes that an attempt of a name was harmless. If the name is held, only a trial counts: older
// attempts may still end on other nodes.
func (w *Warden) clear(n name, level int) {
	changed := w.changeName(n, func(r *record, _ time.Time) bool {
		switch {
		case r.Level == 0, r.isHeld() && level < suspicion.Alone:
			return false
		case r.isHeld():
			*r = record{}
			w.cfg.Log.Info("released an activity, because an attempt passed its trial", "activity", n.Activity)
		}
		r.Level, r.Ran = 0, 0
		return true
	})
	if changed {
		w.wakeLeaders()
	}
}

// Forgive implements [suspicion.Warden].
func (w *Warden) Forgive(work history.Work, task suspicion.Task) {
	w.changeName(w.nameOf(work), func(r *record, _ time.Time) bool {
		before := len(r.Held)
		r.Held = without(r.Held, task)
		if len(r.Held) == before {
			return false
		}
		if r.Until = (time.Time{}); len(r.Held) == 0 {
			r.Holds, r.Programs = 0, nil
		}
		return true
	})
}

// Release implements [suspicion.Warden]. The name keeps its level, so the next attempt runs alone.
func (w *Warden) Release(work history.Work) bool {
	return w.changeName(w.nameOf(work), func(r *record, _ time.Time) bool {
		wasHeld := r.isHeld()
		r.Held, r.Until, r.Holds = nil, time.Time{}, 0
		return wasHeld
	})
}

// HeldName is an activity of which no attempt begins.
type HeldName struct {
	Hub      history.TaskHub // set if workers run it
	Activity string
}

// HeldNames returns the names that are held, sorted.
func (w *Warden) HeldNames() (all []HeldName) {
	for _, r := range w.names.list() {
		if r.isHeld() {
			all = append(all, HeldName{r.Name.Scope, r.Name.Activity})
		}
	}
	slices.SortFunc(all, func(a, b HeldName) int { return cmp.Or(cmp.Compare(a.Activity, b.Activity), cmp.Compare(a.Hub, b.Hub)) })
	return all
}
