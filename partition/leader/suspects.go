package leader

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/suspicion"
	"github.com/reprise-run/reprise/partition"
)

// suspects are the attempts that wait for a trial. They would block the others in the queue of their activity. There
// are no more of them than nodes have run, and they keep no inputs.
type suspects struct {
	lines     []*suspectLine // the highest level first
	wanted    bool           // a node may have room
	nextCheck time.Duration  // of the held activities, by the loop's uptime

	// See [activities.crashBefore].
	crash      time.Time
	crashKnown bool
	reported   []history.Work
}

// suspectLine has the suspects that can use the same place, the oldest first.
type suspectLine struct {
	key     queueKey
	level   int
	waiting []*attempt
}

// heldCheckPause is how often the leader looks whether held activities have ended, or have a new program.
const heldCheckPause = time.Second

// keepSuspect lets an attempt wait for its trial. It returns false if the attempt is no suspect, or needs its permit first.
func (ac *activities) keepSuspect(a *attempt) bool {
	s, level := &ac.suspects, a.row.Losses.Level
	if level < suspicion.Suspect || ac.cfg.Warden == nil || a.lacksPermit() {
		return false
	}
	key := queueKeyOf(a.id.Hub, a.row)
	i, found := slices.BinarySearchFunc(s.lines, key, func(l *suspectLine, key queueKey) int { return cmp.Or(level-l.level, l.key.compare(key)) })
	if !found {
		s.lines = slices.Insert(s.lines, i, &suspectLine{key: key, level: level})
	}
	ac.setState(a, attemptQueued)
	a.scheduled = nil
	s.lines[i].waiting, s.wanted = append(s.lines[i].waiting, a), true
	return true
}

// suspectsMayBegin is called when a node may have room.
func (ac *activities) suspectsMayBegin() { ac.suspects.wanted = true }

func (ac *activities) suspectsDue() time.Duration {
	return dueIf(ac.suspects.wanted && len(ac.suspects.lines) > 0)
}

// trySuspects begins the suspects for which there is a place.
func (ac *activities) trySuspects() error {
	s := &ac.suspects
	s.wanted = false
	s.lines = slices.DeleteFunc(s.lines, func(l *suspectLine) bool {
		for len(l.waiting) > 0 && (l.waiting[0].state != attemptQueued || ac.permits.renewPermit(l.waiting[0]) || ac.tryDispatch(l.waiting[0])) {
			l.waiting[0] = nil
			l.waiting = l.waiting[1:]
		}
		return len(l.waiting) == 0
	})
	return nil
}

func (ac *activities) heldDue() time.Duration {
	if len(ac.readers.held.all) == 0 { // only the loop changes it
		return never
	}
	return ac.suspects.nextCheck
}

// checkHeld forgets held activities that have ended in any way, and ends the pause of those that have a new program.
func (ac *activities) checkHeld() error {
	ac.suspects.nextCheck = ac.uptime + heldCheckPause
	for _, h := range ac.readers.held.list() {
		addr := partition.NewAddress(h.id.Partition, h.Hub, h.Instance)
		row, err := partition.ReadActivity(&ac.state, addr, h.id.TaskID)
		if err != nil {
			return err
		}
		if row == nil {
			row = &partition.Activity{}
		}
		s := suspectOf(h.id, row, row.Losses.Level)
		switch {
		case row.Execution != h.id.Execution || s.Level < suspicion.Held:
			ac.readers.held.remove(h.id)
			ac.cfg.Warden.Forgive(history.Work{Hub: h.Hub, Kind: history.ActivityWork, Name: h.Activity}, s.Task)
		case row.NextAttempt.After(ac.now) && suspicion.IsNew(ac.cfg.Warden.Program(s), s.Programs):
			ac.timers.addAll(partition.EndBackoff(&ac.state, addr, h.id.TaskID, row, ac.now))
		}
	}
	return nil
}

// HeldActivity is a pending activity that has ended processes, and has not passed a trial since.
type HeldActivity struct {
	Hub      history.TaskHub
	Instance history.InstanceID
	Activity string

	id    contract.AttemptID // without a fence
	since time.Time
}

// HeldActivities returns those of the partition, as far as the leader has read them. It does not block.
func (l *Leader) HeldActivities() []HeldActivity { return l.loop.readers.held.list() }

// heldActivities tells readers which activities are held. Each has cost the death of a process, so they are few.
// Only the loop changes it.
type heldActivities struct {
	mu  sync.Mutex
	all []HeldActivity
}

func (hs *heldActivities) add(id contract.AttemptID, row *partition.Activity, now time.Time) {
	id.Fence = history.Fence{}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if !slices.ContainsFunc(hs.all, func(h HeldActivity) bool { return h.id == id }) {
		hs.all = append(hs.all, HeldActivity{id.Hub, id.Instance, row.Name, id, row.First})
	}
}

func (hs *heldActivities) remove(id contract.AttemptID) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.all = slices.DeleteFunc(hs.all, func(h HeldActivity) bool { return h.id == id })
}

func (hs *heldActivities) list() []HeldActivity {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return slices.Clone(hs.all)
}

// heldReason is the reason of a held activity.
const heldReason = "it is quarantined, because one process after the other has ended while it ran"

// describeSuspicion completes the cause of an activity that does not run, if a hold or a trial keeps it waiting.
func (rd *readers) describeSuspicion(id contract.AttemptID, c *history.Cause, a *partition.Activity) {
	if rd.cfg.Warden == nil {
		return
	}
	wait, pauses := rd.cfg.Warden.Explain(suspectOf(id, a, a.Losses.Level)), a.NextAttempt.After(rd.cfg.Clock())
	switch {
	case a.Losses.Level >= suspicion.Held && (pauses || !wait.HeldUntil.IsZero()):
		c.State, c.Reason = history.ActivityHeld, heldReason
	case wait.Reason == "" || pauses || c.State == history.ActivityUnbound:
	case !wait.HeldUntil.IsZero():
		c.State, c.Reason = history.ActivityHeld, wait.Reason
	case c.State == history.ActivityLimited, c.State == history.ActivityHubLimited: // no trial begins before there is room
	default:
		c.State, c.Reason = history.ActivitySuspect, wait.Reason
	}
	if c.State == history.ActivityHeld && wait.HeldUntil.After(c.Until) {
		c.Until = wait.HeldUntil
	}
}

// addHeld adds the held activities of a task hub to its findings, and the orchestrations that wait for a held name.
// A sample would miss the few among many.
func (rd *readers) addHeld(hub history.TaskHub, found *partition.Findings) {
	if rd.cfg.Warden == nil {
		return
	}
	var more partition.Findings
	trouble := func(name, title, detail string, count int64) *history.Trouble {
		more.Troubles = append(more.Troubles, history.Trouble{
			Kind: history.TroubleStuck, Title: fmt.Sprintf(title, name), Name: name, Detail: detail, Count: count,
			Filter: history.Filter{WaitsFor: history.Wait{Kind: history.WaitsForActivity, Target: name}.String()},
		})
		return &more.Troubles[len(more.Troubles)-1]
	}
	for _, h := range rd.held.list() {
		if h.Hub == hub {
			t := trouble(h.Activity, "activity %q ends its process", "It is quarantined. Repair it, and deploy the new program or retry it.", 1)
			t.Example, t.Oldest = h.Instance, h.since
		}
	}
	for text, count := range found.Waits {
		w, err := history.ParseWait(text)
		if err != nil || w.Kind != history.WaitsForActivity {
			continue
		}
		a := suspicion.Attempt{Task: suspicion.Task{Hub: hub}, Work: history.Work{Hub: hub, Kind: history.ActivityWork, Name: w.Target}}
		if wait := rd.cfg.Warden.Explain(a); !wait.HeldUntil.IsZero() {
			trouble(w.Target, "all attempts of activity %q are quarantined", "They wait, because "+wait.Reason+". Repair it, and deploy the new program or retry one of them.", count).Exact = true
		}
	}
	found.Add(more)
}
