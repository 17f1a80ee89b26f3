package suspects

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/lastwords"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/suspicion"
)

// The files in the data directory. None is synced. A node must start even if its disk is full or they are torn, so
// their errors are only logged.
const (
	activitiesFile = "activities" // [recordList].Names
	turnsFile      = "suspects"   // a [storedTurns]
	notesFile      = "running"
)

// recordList is the form in which records are stored and sent.
type recordList struct {
	Names []activityRecord
	Turns []turnRecord `msgpack:",omitempty"` // release 0.6 skips them
}

type activityRecord struct {
	Name activityName
	record
}

type turnRecord struct {
	Subject subject
	record
}

// activityName is the stored form of the subject of an activity.
type activityName struct {
	Scope    scope
	Activity string
}

func (n activityName) subject() subject { return subject{Name: n.Activity, Hub: n.Scope} }

func listOf(records map[subject]record) (l recordList) {
	for s, r := range records {
		if s.Kind == activityKind {
			l.Names = append(l.Names, activityRecord{activityName{s.Hub, s.Name}, r})
		} else {
			l.Turns = append(l.Turns, turnRecord{s, r})
		}
	}
	return l
}

// mergeInto reports of each part of the list whether it had news.
func (l recordList) mergeInto(t *table) (activities, turns bool) {
	for _, r := range l.Names {
		activities = t.merge(r.Name.subject(), r.record) || activities
	}
	for _, r := range l.Turns {
		turns = t.merge(r.Subject, r.record) || turns
	}
	return activities, turns
}

const turnsVersion = 1

type storedTurns struct {
	Version int
	Turns   []turnRecord `json:",omitempty"`
	// Cases are what release 0.6 has instead of Turns: the single deaths of each subject.
	Cases []struct {
		subject
		Entries []struct {
			ID, Where, Operation string
			Execution            history.ExecutionID
			Alone, Retry         bool
			Standing             int // 0: it still counts
		}
	} `json:",omitempty"`
}

// deaths returns the deaths that count in Cases.
func (f storedTurns) deaths() (all []note) {
	for _, c := range f.Cases {
		for _, e := range c.Entries {
			n := note{Run: Run{c.subject, e.Execution, e.Operation}, Process: e.ID, Where: e.Where}
			if e.Alone {
				n.Level = suspicion.Suspect
			}
			if !c.isName() && !e.Retry && e.Standing == 0 {
				all = append(all, n)
			}
		}
	}
	return all
}

// load reads what the previous process knew.
func (w *Warden) load(now time.Time) {
	var l recordList
	var turns storedTurns
	w.read(activitiesFile, &l.Names)
	if w.read(turnsFile, &turns); turns.Version == turnsVersion {
		l.Turns, w.uncounted = turns.Turns, turns.deaths()
	}
	for i := range l.Names {
		// This is the second death, and no attempt has returned since the first. The leaders would find
		// that out, too, but the next attempt may end the process before they do.
		if r := &l.Names[i]; w.died && r.Name.Scope == "" && r.Level == suspicion.Watched && now.Sub(r.Changed) < recently {
			r.Level, r.Suspected, r.Changed = suspicion.Suspect, now, r.Changed.Add(time.Nanosecond)
		}
	}
	if l.mergeInto(&w.table); len(l.Names) > 0 {
		w.saveActivities() // without the outdated ones
	}
}

func (w *Warden) read(file string, into any) {
	b, err := lastwords.Load(w.cfg.FS, w.cfg.FS.PathJoin(w.cfg.Dir, file))
	if err == nil && len(b) > 0 {
		err = json.Unmarshal(b, into)
	}
	if err != nil {
		w.cfg.Log.Warn("could not read which code was suspected", "error", fmt.Errorf("%s: %w", file, err))
	}
}

func (w *Warden) saveActivities() {
	w.save(activitiesFile, func(l recordList) (any, int) { return l.Names, len(l.Names) })
}

func (w *Warden) saveTurns() {
	w.save(turnsFile, func(l recordList) (any, int) { return storedTurns{Version: turnsVersion, Turns: l.Turns}, len(l.Turns) })
}

// save replaces a file with a part of the table. Without records it removes the file.
func (w *Warden) save(file string, part func(recordList) (content any, records int)) {
	w.saving.Lock()
	defer w.saving.Unlock()
	var b []byte
	var err error
	if content, records := part(listOf(w.table.all())); records > 0 {
		b, err = json.Marshal(content)
	}
	if err == nil {
		err = lastwords.Save(w.cfg.FS, w.cfg.FS.PathJoin(w.cfg.Dir, file), b)
	}
	if err != nil {
		w.cfg.Log.Warn("could not store which code is suspected", "error", err)
	}
}
