package suspects

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/suspicion"
)

// A turn is short, so it needs no groups: it skips the lower levels, and is alone in each trial. One culprit ends at
// most five processes: the first one took no notes, three hold it, and the last of these may not be known yet when
// the next node runs it.

const (
	// turnSuspect is the level from which a turn needs a trial. An instance has it after one death, but on workers
	// after two, because they are killed all the time. A name has it after three. It rises to [suspicion.Alone] only
	// when the trials of two instances in a row end with deaths. Then one more death holds any instance.
	turnSuspect = suspicion.Alone - 1
	// maxDeaths bounds [record].Deaths.
	maxDeaths = 32

	// A suspect waits before its trial, twice as long with each level. Meanwhile its leader stores its messages, lost
	// messages come again, and dead nodes return with their notes. Known suspects go before other instances of
	// their name, but known culprits of a held name go last.
	suspectWait = 500 * time.Millisecond
	nameWait    = 2500 * time.Millisecond
	culpritWait = 5 * time.Second

	// An instance at turnSuspect runs like any other if it has had no trial within briefSuspicion, or does not ask
	// within recently. There may be many, and all may be slow.
	briefSuspicion = 15 * time.Second
	// partsToPass is how many parts of a turn pass for a whole one: the most operations that one run can have had.
	partsToPass = 64
)

// TurnWarden is the part of a [Warden] that turns go through. It does for them what a leader does for its attempts: it
// counts their deaths, asks for their trials, and ends their holds. It is safe for concurrent use.
type TurnWarden struct {
	Instances Instances // set before the node runs

	warden  *Warden
	cfg     *Config
	table   *table
	notes   notes
	changed chan struct{} // capacity 1: wakes [TurnWarden.review]

	mu      sync.Mutex // guards the fields below
	waits   map[subject]*wait
	refused map[subject]bool // whose pauses have parked an instance
}

// wait is what this process has seen of a subject since it was last suspected. [TurnWarden].mu guards it.
type wait struct {
	suspected time.Time           // of the record
	since     time.Time           // when it first wanted to run
	execution history.ExecutionID // that wanted to
	parts     int                 // that have run without harm
}

// waitOf returns the wait of a subject that wants to run. Call with mu held.
func (t *TurnWarden) waitOf(s subject, r record, now time.Time) *wait {
	if old := t.waits[s]; old == nil || !old.suspected.Equal(r.Suspected) {
		t.waits[s] = &wait{suspected: r.Suspected, since: now}
	}
	return t.waits[s]
}

// admission says how a turn may run, and what was known against it then.
type admission struct {
	level     int // of its trial; 0: it needs none
	own, name record
}

// admitTurn decides how a turn may run now. Its errors are those of [TurnWarden.Episode].
func (t *TurnWarden) admitTurn(r Run) (admission, error) {
	if t.table.turns.Load() == 0 {
		return admission{}, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	a, now := admission{own: t.table.get(r.subject), name: t.table.get(r.name())}, time.Now()
	if err := t.refusal(r, now); err != nil {
		if r.Kind == queryKind {
			err = fmt.Errorf("%w now: %w", contract.ErrNoHandler, err)
		}
		return a, err
	}
	var ready time.Time
	if a.name.Level > 0 {
		x := t.waitOf(r.name(), a.name, now)
		if a.level = a.name.trialLevel(now); a.level > 0 {
			ready = x.since.Add(nameWait)
		}
	}
	if a.own.Level > 0 {
		x := t.waitOf(r.subject, a.own, now)
		if x.execution != r.Execution && x.parts == 0 { // a start that was sent again, and must be stored first
			x.since, x.execution = now, r.Execution
		}
		fresh := now.Sub(x.since) < briefSuspicion && now.Sub(a.own.Suspected) < recently
		if a.own.Level > turnSuspect || a.own.Level == turnSuspect && fresh {
			a.level, ready = max(a.level, a.own.Level), x.since.Add(suspectWait<<(a.own.Level-turnSuspect))
		}
		if a.name.isHeld() && !a.own.Until.IsZero() { // a retry has removed Until
			ready = x.since.Add(culpritWait)
		}
	}
	if r.Kind == turnKind && now.Before(ready) {
		return a, contract.ErrSuspect
	}
	return a, nil
}

// trialLevel returns the level of the trial that each turn of a name needs; 0: none.
func (r record) trialLevel(now time.Time) int {
	switch {
	case r.Level < turnSuspect, !r.isHeld() && now.Sub(r.Suspected) > keepTurn:
		return 0
	case r.Level == turnSuspect:
		return suspicion.Suspect // a death then counts like an instance's first one
	}
	return suspicion.Alone
}

// refusal returns an error if a hold keeps a turn from running. It names no instance of another task hub. Call with
// mu held.
func (t *TurnWarden) refusal(r Run, now time.Time) error {
	if r.Kind == queryKind { // it replays the same code
		turn := r
		turn.Kind, turn.Query = turnKind, ""
		if err := t.refusal(turn, now); err != nil {
			return err
		}
	}
	if own := t.table.get(r.subject); own.pauses("", now) && own.Execution == r.Execution { // the ID may have been used again
		code, ended := r.code(), "a process ended,"
		if own.Operation != "" {
			code = fmt.Sprintf("operation %q of %s", own.Operation, code)
		}
		if len(own.Deaths) > 1 {
			ended = fmt.Sprintf("%d processes ended, the last one", len(own.Deaths))
		}
		t.noteRefusal(r.subject)
		return fmt.Errorf("%w: %s was running when %s on %s; it is tried again at %s",
			contract.ErrEndsProcess, code, ended, own.Where, own.Until.UTC().Format(time.RFC3339))
	}
	if name := t.table.get(r.name()); name.pauses("", now) {
		t.noteRefusal(r.name())
		return fmt.Errorf("%w: %s has ended processes in %s, so all its instances wait; one is tried again at %s",
			contract.ErrEndsProcess, r.code(), name.describeCulprits(r.Hub), name.Until.UTC().Format(time.RFC3339))
	}
	return nil
}

// turnReturned notes that a turn has run without harm. partly says that more of it follows at once. A turn says
// nothing about deaths that were not known when it was admitted.
func (t *TurnWarden) turnReturned(r Run, a admission, partly bool) {
	if a.own.Level == 0 && a.name.Level == 0 {
		return
	}
	unchanged := func(s subject, then record) bool {
		return then.Level > 0 && t.table.get(s).Suspected.Equal(then.Suspected)
	}
	now, name, own := time.Now(), unchanged(r.name(), a.name), unchanged(r.subject, a.own)
	t.mu.Lock()
	// Until nameWait is over, the culprits of the name may not have run yet.
	calm := name && now.Sub(t.waitOf(r.name(), a.name, now).since) >= nameWait
	if own && partly {
		x := t.waitOf(r.subject, a.own, now)
		x.parts++
		own = x.parts >= partsToPass
	}
	t.mu.Unlock()
	switch {
	case calm, name && a.name.isHeld():
		t.warden.clearName(r.name(), a.name.isHeld())
	case name && a.name.Instance != "": // not all its instances are culprits, so one death must hold none
		t.warden.change(r.name(), func(n *record, _ time.Time) bool {
			n.Level, n.Instance = min(n.Level, turnSuspect), ""
			return !n.isHeld()
		})
	}
	if own {
		t.clearInstance(r.subject)
	}
}

// clearInstance forgets all that is known against an instance.
func (t *TurnWarden) clearInstance(s subject) {
	t.warden.change(s, func(r *record, _ time.Time) bool {
		had := r.Level > 0
		*r = record{}
		return had
	})
	t.warden.forgive(s.name(), s.task())
}

func (s subject) task() suspicion.Task { return suspicion.Task{Hub: s.Hub, Instance: s.Instance} }

// countDeath raises the levels of a turn and of its name, because its process has died. As for an attempt, the new
// level is one above that at which it ran. Only a death in a trial can hold it.
func (t *TurnWarden) countDeath(n note) {
	if t.cfg.Dev {
		return
	}
	first, most, logLevel := turnSuspect, suspicion.Alone, slog.LevelDebug // there may be thousands
	if n.onWorkers() {
		first--
	}
	if n.Level > 0 {
		most, logLevel = suspicion.Held, slog.LevelWarn
	}
	log := t.cfg.Log.With("taskhub", string(n.Hub), "instance", string(n.Instance), "code", n.code())
	var own record
	var wasHeld bool
	isNew := t.warden.change(n.subject, func(r *record, now time.Time) bool {
		if wasHeld = r.isHeld(); !r.raise(n.Process, max(first, n.Level+1), most, now) {
			return false
		}
		log.Log(context.Background(), logLevel, "a process ended while it ran a suspect", "where", n.Where)
		if n.Level > 0 {
			if r.Where, r.Execution, r.Operation = n.Where, n.Execution, n.Operation; r.beginPause(now) {
				log.Error("quarantined code that ends the process", "operation", r.Operation, "deaths", len(r.Deaths), "next-try", r.Until)
			}
		}
		own = *r
		return true
	})
	if !isNew || own.Level < turnSuspect || n.Kind == preflightKind {
		return
	}
	t.warden.change(n.name(), func(r *record, now time.Time) bool {
		if wasHeld && !r.isHeld() { // a known culprit says nothing new about its name
			return false
		}
		most := turnSuspect
		if n.Level > 0 {
			if r.Instance != "" && r.Instance != n.Instance {
				most = suspicion.Alone
			}
			r.Instance = n.Instance
		}
		raised := r.raise(n.Process, 0, most, now)
		if own.isHeld() && n.Level > 0 && r.addCulprit(n.task(), now) {
			log.Error("quarantined all instances of code that ends the process", "instances", r.instances(), "next-try", r.Until)
		}
		return raised || own.isHeld()
	})
}

// raise counts a death, unless it is known. The level rises by one, or to least, but not above most.
func (r *record) raise(process string, least, most int, now time.Time) bool {
	if slices.Contains(r.Deaths, process) {
		return false
	}
	r.Deaths = append(slices.Clone(r.Deaths[max(len(r.Deaths)-maxDeaths+1, 0):]), process)
	r.Level, r.Suspected = max(r.Level, min(max(r.Level+1, least), most)), now
	return true
}
