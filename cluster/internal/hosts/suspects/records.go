package suspects

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/suspicion"
)

// kind says for what code runs. It is stored and sent.
type kind string

const (
	activityKind  kind = ""
	turnKind      kind = "turn" // an episode, or operations of an entity
	queryKind     kind = "query"
	preflightKind kind = "preflight" // of all instances of a name
)

// subject is what a record is about: the turns of one instance, or a name, which stands for all work of the same code.
type subject struct {
	// Program is empty for activities. For other code, a new program starts without records.
	Program  string
	Kind     kind
	Name     string             // of an activity or an orchestrator, or "@name" of an entity
	Version  string             `json:",omitempty" msgpack:",omitempty"`
	Query    string             `json:",omitempty" msgpack:",omitempty"`
	Hub      history.TaskHub    `json:",omitempty" msgpack:",omitempty"` // for a name, its [scope]
	Instance history.InstanceID `json:",omitempty" msgpack:",omitempty"`
}

func (s subject) isName() bool { return s.Instance == "" && s.Kind != preflightKind }

// name returns the subject for all instances of the same code. A preflight has none: no record has the result.
func (s subject) name() subject {
	if s.Kind == preflightKind {
		return subject{}
	}
	if s.Instance = ""; !s.onWorkers() {
		s.Hub = ""
	}
	return s
}

// code names the code of a turn for people.
func (s subject) code() string {
	code := history.WorkOf(s.Hub, s.Name, s.Version).String()
	switch s.Kind {
	case queryKind:
		return fmt.Sprintf("query %q of %s", s.Query, code)
	case preflightKind:
		return "preflight of " + code
	}
	return code
}

// record is what is known against a subject. Between two nodes, the one that was changed later wins. Its slices are
// never changed in place.
type record struct {
	Changed time.Time
	Level   int
	// Ran is the longest that an attempt has run before a loss that counts in Level.
	Ran time.Duration
	// Suspected is when an attempt last became a suspect. For turns, it is the last death or retry.
	Suspected time.Time
	// Held has the latest culprits of a name. While the subject is held, nothing begins before Until, unless its
	// program is not among Programs. Holds counts the pauses.
	Held     []suspicion.Task
	Until    time.Time
	Holds    int
	Programs []string

	// Deaths are the processes that count in the level of a turn. Two nodes may report the same one.
	Deaths []string `json:",omitempty" msgpack:",omitempty"`
	// These describe the last trial of a turn that has ended with a death. A name has only Instance.
	Instance  history.InstanceID  `json:",omitempty" msgpack:",omitempty"`
	Where     string              `json:",omitempty" msgpack:",omitempty"`
	Execution history.ExecutionID `json:",omitempty" msgpack:",omitempty"`
	Operation string              `json:",omitempty" msgpack:",omitempty"`
}

// isHeld stays true after a pause, until a trial has passed.
func (r record) isHeld() bool { return len(r.Held) >= heldInstances || r.Level >= suspicion.Held }

// pauses reports whether the hold keeps work from a program at a time. The program may be empty.
func (r record) pauses(program string, now time.Time) bool {
	return r.isHeld() && now.Before(r.Until) && !suspicion.IsNew(program, r.Programs)
}

// beginPause begins the next pause if the record is held and has none. It reports whether it has.
func (r *record) beginPause(now time.Time) bool {
	if !r.isHeld() || now.Before(r.Until) {
		return false
	}
	r.Until = now.Add(suspicion.Pause(r.Holds))
	r.Holds++
	return true
}

const (
	// maxRecords bounds the files and the messages.
	maxRecords = 4096

	// A record is dropped so long after its last change. Until then, a cleared one overrides what a node that was
	// away remembers.
	keepTurn, keepActivity, keepSuspected = time.Hour, 24 * time.Hour, 7 * 24 * time.Hour
	// prunePause is how often a node looks for records that have outlasted these times.
	prunePause = time.Hour
)

func isOutdated(s subject, r record) bool {
	keep := keepTurn
	switch {
	case len(r.Held) > 0, r.isHeld(), s.Kind == activityKind && r.Level >= suspicion.Suspect:
		keep = keepSuspected
	case s.Kind == activityKind:
		keep = keepActivity
	}
	return time.Since(r.Changed) > keep
}

// table holds the records. It is safe for concurrent use, and calls nothing but the edits that it is given.
type table struct {
	// These count the records that have a level. So a healthy node never takes mu for a run.
	activities, turns atomic.Int32

	mu      sync.RWMutex // guards the fields below
	rows    map[subject]row
	version uint64 // counts the changes
}

// row is a record, with the version of the table at its last change.
type row struct {
	record
	version uint64
}

func (t *table) get(s subject) record {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.rows[s].record
}

// since returns the records that have changed after a version, and the present version.
func (t *table) since(version uint64) (changed map[subject]record, present uint64) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	changed = make(map[subject]record)
	for s, r := range t.rows {
		if r.version > version {
			changed[s] = r.record
		}
	}
	return changed, t.version
}

func (t *table) all() map[subject]record {
	all, _ := t.since(0)
	return all
}

func (t *table) presentVersion() uint64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.version
}

// held returns the subjects that are held and fit: names first, and then by name and instance.
func (t *table) held(fits func(subject) bool) (all []subject) {
	for s, r := range t.all() {
		if r.isHeld() && fits(s) {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b subject) int {
		return cmp.Or(min(len(a.Instance), 1)-min(len(b.Instance), 1), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Hub, b.Hub), cmp.Compare(a.Instance, b.Instance))
	})
	return all
}

// change edits a record. edit returns false if there is nothing to change, and so does change.
func (t *table) change(s subject, edit func(r *record, now time.Time) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, now := t.rows[s].record, time.Now().Round(0)
	before := r.Changed
	if !edit(&r, now) {
		return false
	}
	if r.Changed = now; !now.After(before) { // another node's clock is ahead
		r.Changed = before.Add(time.Nanosecond)
	}
	t.put(s, r)
	return true
}

// merge takes the record of another node or process. It reports whether that was new.
func (t *table) merge(s subject, r record) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	isNew := r.Changed.After(t.rows[s].Changed) && !isOutdated(s, r)
	if isNew {
		t.put(s, r)
	}
	return isNew
}

// prune drops the records that are outdated, and so the IDs in them. It reports whether there were any.
func (t *table) prune() (dropped bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s, r := range t.rows {
		if isOutdated(s, r.record) {
			t.drop(s)
			dropped = true
		}
	}
	return dropped
}

// put replaces a record. If there are too many, it drops those that matter least. Call with mu held.
func (t *table) put(s subject, r record) {
	t.recount(s, r.Level)
	t.version++
	t.rows[s] = row{r, t.version}
	if len(t.rows) <= maxRecords {
		return
	}
	worstFirst := slices.SortedFunc(maps.Keys(t.rows), func(x, y subject) int {
		a, b := t.rows[x], t.rows[y]
		return cmp.Or(len(b.Held)-len(a.Held), b.Holds-a.Holds, min(len(x.Instance), 1)-min(len(y.Instance), 1), b.Level-a.Level, b.Changed.Compare(a.Changed))
	})
	for _, s := range worstFirst[maxRecords*3/4:] {
		t.drop(s)
	}
}

func (t *table) drop(s subject) {
	t.recount(s, 0)
	delete(t.rows, s)
}

// recount notes that a record is about to get a level. That is one step, because runs read the counts without mu, and
// take 0 to mean that nothing is suspected.
func (t *table) recount(s subject, level int) {
	count := &t.turns
	if s.Kind == activityKind {
		count = &t.activities
	}
	count.Add(int32(min(level, 1) - min(t.rows[s].Level, 1)))
}

// change is [table.change], and passes the change on.
func (w *Warden) change(s subject, edit func(r *record, now time.Time) bool) bool {
	if s.Kind != activityKind {
		changed := w.table.change(s, edit)
		if changed {
			w.Turns.wake() // one death may change thousands, so that saves and tells them together
		}
		return changed
	}
	// The next attempt may end the process. So no leader returns before the file has the change, even if another one
	// has just made it.
	w.changing.Lock()
	defer w.changing.Unlock()
	changed := w.table.change(s, edit)
	if changed {
		w.saveActivities()
		w.tellNews()
		w.wakeLeadersLater()
	}
	return changed
}
