package partition

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/reason"
)

const (
	// maxDetailBytes bounds the detail of a trouble.
	maxDetailBytes = 1000
	// maxFailureBytes bounds what is read to find the failures, apart from the last one.
	maxFailureBytes = 1 << 20
)

// Surroundings tell a [Sample] what the state does not.
type Surroundings struct {
	Now       time.Time
	DisksFull bool
	// Paused is set while the cluster is paused.
	Paused bool
	// Frozen is set from the beginning of a freeze until the thaw.
	Frozen bool
	// NoNode returns why no node can run an activity; nil if one can.
	NoNode func(*Activity) error
	// NoRoom returns why an activity waits for room on the nodes or workers that run it; nil if it does not. It may be nil.
	NoRoom func(a Address, taskID int32, activity *Activity) error
	// Held returns the hold of the limiter for which an activity waits, or nil. It may be nil.
	Held func(a Address, taskID int32, activity *Activity) *history.LimiterWait
	// Idle returns what there is to say about the signs of life of a running attempt. It may be nil.
	Idle func(a Address, rec *Record, taskID int32) IdleAttempt
	// Silent reports whether the workers that get the turns of an instance have all stopped answering. Nil: none has.
	Silent func(Address, *Record) bool
}

// finder collects the findings of a partition.
type finder struct {
	Sample
	Surroundings
	state Reader
	found *Findings
	rows  int // how many more pending activities and calls it may read
}

// Findings looks for instances that need a person. r must be a snapshot.
func (s Sample) Findings(r Reader, around Surroundings) (Findings, error) {
	f := finder{Sample: s, Surroundings: around, state: r, found: NewFindings(), rows: s.Records * keysPerRecord}
	lists, all, err := s.lists(r)
	if err != nil {
		return Findings{}, err
	}
	f.found.Partial = !all
	var stopped, moving []countedList
	for _, l := range lists {
		status := l.Listing.Status()
		if !builtin.IsPart(l.Name) { // its batch stands for a part
			if f.found.ByStatus[status.String()] += l.rows; status == history.Failed || status == history.Suspended {
				stopped = append(stopped, l)
			}
		}
		if l.Listing.Moves() {
			moving = append(moving, l)
		}
		if f.Paused && !status.Ended() {
			f.found.note(history.Trouble{
				Kind: history.TroubleCapacity, Title: "the cluster is paused", Detail: `It was restored from a backup. "reprise cluster resume" lets it run.`, Count: l.rows, Filter: openFilter(),
			})
		}
		if f.Frozen && !status.Ended() {
			f.found.note(history.Trouble{
				Kind: history.TroubleCapacity, Title: "the cluster is frozen", Detail: `"reprise cluster thaw" lets it run, unless a restored cluster has taken over.`, Count: l.rows, Filter: openFilter(),
			})
		}
		if f.DisksFull && !status.Ended() {
			f.found.note(history.Trouble{
				Kind: history.TroubleCapacity, Title: "the disks are full", Detail: "Make space on the disks of the nodes.", Count: l.rows, Filter: openFilter(),
			})
		}
	}
	if err := f.findParked(); err != nil {
		return Findings{}, err
	}
	if err := f.findUnanswered(); err != nil {
		return Findings{}, err
	}
	if err := f.findStopped(stopped); err != nil {
		return Findings{}, err
	}
	if err := f.findFailedSignals(); err != nil {
		return Findings{}, err
	}
	if err := f.findDropped(); err != nil {
		return Findings{}, err
	}
	if err := f.findToCheck(); err != nil {
		return Findings{}, err
	}
	if err := f.findUnread(); err != nil {
		return Findings{}, err
	}
	if err := f.findStanding(); err != nil {
		return Findings{}, err
	}
	err = f.findMoving(moving)
	return *f.found, err
}

// findParked notes the parked instances. Their keys say to which group they belong, except for mismatches.
func (f *finder) findParked() error {
	groups, all, err := f.parked(f.state)
	if err != nil {
		return err
	}
	f.found.Partial = f.found.Partial || !all
	return share(f.Records, groups, parkedGroup.size, func(g parkedGroup, most int) error {
		if g.Cause == Stuck { // only the reason tells code that ends the process
			err := f.read(f.state, g.ids[:1], func(_ Address, rec *Record) error {
				g.Why = rec.Parked.WithCode().Why
				return nil
			})
			if err != nil {
				return err
			}
		}
		t := parkedTrouble(g.Parked, g.ids[0].IsEntity())
		t.Count, t.AtLeast = g.size()-int64(most), g.more
		mismatch := g.Cause == Nondeterministic && !t.Entities
		t.AtLeast = t.AtLeast || mismatch && t.Count > 0
		unread := t
		err := f.read(f.state, g.ids[:most], func(a Address, rec *Record) error {
			t := t
			t.Count, t.Example, t.Oldest, t.Detail = 1, a.ID, rec.ParkedSince(), detail(rec.Parked.Reason)
			p := rec.Parked.WithCode()
			t.Code, t.Subject, t.Recorded, t.Decided, t.Site = string(p.Why.Code), detail(p.Why.Subject), p.Recorded, p.Decided, p.Site
			switch name := fmt.Sprintf("%q", strings.TrimPrefix(g.Name, "@")); p.Why.Code {
			case reason.NoKey:
				t.Title = name + " waits for a payload key"
			case reason.UnknownField, reason.Misfit:
				t.Title = p.Why.Code.Title(name)
			}
			unread.Title = t.Title // they most likely wait for the same
			f.found.note(t)
			return nil
		})
		if !mismatch && unread.Count > 0 {
			f.found.note(unread)
		}
		return err
	})
}

// findUnanswered notes the instances that wait for silent workers. They are not parked, but in the ready list.
func (f *finder) findUnanswered() error {
	if f.Silent == nil {
		return nil
	}
	var ids []history.InstanceID
	keys := f.Records * keysPerRecord // all task hubs share the list
	from, to := TableRange(f.Partition, TableReady)
	err := Scan(f.state, from, to, func(key, _ []byte) (bool, error) {
		if keys--; keys < 0 || len(ids) == f.Records {
			f.found.Partial = true
			return false, nil
		}
		a, _, err := ParseAddress(key)
		if a.Hub == f.Hub {
			ids = append(ids, a.ID)
		}
		return true, err
	})
	if err != nil {
		return err
	}
	return f.read(f.state, ids, func(a Address, rec *Record) error {
		if !f.Silent(a, rec) {
			return nil
		}
		f.found.note(history.Trouble{
			Kind: history.TroubleStuck, Title: reason.WorkersSilent.Title(history.WorkOf(a.Hub, rec.Name, rec.Version).String()),
			Code: string(reason.WorkersSilent), Detail: reason.WorkersSilent.Text(), Name: rec.Name, Version: rec.Version,
			Count: 1, Example: a.ID, Entities: a.ID.IsEntity(),
			Filter: history.Filter{Name: rec.Name, Version: rec.Version, Status: []history.Status{history.Pending, history.Running}},
		})
		return nil
	})
}

// parkedTrouble returns an empty group of parked instances.
func parkedTrouble(p Parked, entities bool) history.Trouble {
	t := history.Trouble{
		Name: p.Name, Version: p.Version, Entities: entities, Code: string(p.Why.Or(p.keyCode()).Code),
		Filter: history.Filter{Name: p.Name, Version: p.Version, WaitsFor: history.WaitsForCode.String()},
	}
	code := fmt.Sprintf("orchestrator %q", p.Name)
	if entities {
		code = fmt.Sprintf("entity %q", strings.TrimPrefix(p.Name, "@"))
	}
	if p.AwaitsRelease() {
		t.Kind, t.Title, t.Version, t.Filter.Version = history.TroubleMismatch, code+" waits for the newer release that has written its state", "", ""
		return t
	}
	if p.Version != "" {
		code += fmt.Sprintf(" in version %q", p.Version)
	}
	switch p.Cause {
	case Unbound:
		t.Kind, t.Title = history.TroubleUnbound, reason.Unbound.Title(code)
	case LocalActivityUnbound:
		t.Kind, t.Title = history.TroubleUnbound, code+" lacks a local activity"
		if entities {
			t.Title = code + " has an operation that no node can run"
		}
	case Nondeterministic:
		t.Kind, t.Title = history.TroubleMismatch, code+" does not fit the history"
		if entities {
			t.Title = code + " has a state that no node can decode"
		}
	case Stuck:
		t.Kind, t.Title = history.TroubleStuck, code+" is stuck"
		if p.MayEndProcess() {
			t.Title = code + " is quarantined, because it may end the process"
		}
	case Unrecordable:
		t.Kind, t.Title = history.TroubleStuck, code+" decides something that cannot be recorded"
	case Panicked:
		t.Kind, t.Title = history.TroubleStuck, code+" panics"
	case CodecFailed:
		t.Kind, t.Title = history.TroubleStuck, code+" waits for its codec"
	case NeedsDecision:
		t.Kind, t.Title = history.TroubleDecision, code+" needs a decision after its rewind"
		t.Filter.WaitsFor = history.WaitsForDecision.String()
	case NoRoom:
		t.Kind, t.Title, t.Name = history.TroubleCapacity, "no room for the messages of orchestrations", ""
		t.Filter, t.Exact = history.Filter{WaitsFor: history.WaitsForCapacity.String()}, !entities
		if entities {
			t.Title, t.Filter.IDPrefix = "no room for the messages of entities", "@"
		}
		if p.LacksMemory() {
			t.Title, t.Exact = "orchestrations need a node or worker with more memory", false
		} else if p.Name == BelowLevel {
			t.Title, t.Code, t.Exact = "instances wait for the upgrade of the cluster", string(reason.NeedsUpgrade), false
		}
	}
	return t
}

// findStopped notes failed and suspended orchestrations. Only those that it has read get a cause.
func (f *finder) findStopped(lists []countedList) error {
	failures := &meter{Reader: f.state}
	return share(f.Records, lists, countedList.size, func(l countedList, most int) error {
		status := l.Listing.Status()
		t := history.Trouble{
			Kind: history.TroubleFailed, Title: fmt.Sprintf("orchestrator %q has failed", l.Name), Name: l.Name,
			Count: l.rows, Filter: history.Filter{Name: l.Name, Status: []history.Status{status}}, Exact: true,
		}
		if status == history.Suspended {
			t.Kind, t.Title = history.TroubleSuspended, fmt.Sprintf("orchestrator %q is suspended", l.Name)
		}
		enough := min(failures.bytes+maxFailureBytes/len(lists), maxFailureBytes)
		err := f.readPicked(f.state, l.prefix(f.Partition, 0), l.rows, most, func(a Address, rec *Record) error {
			one := t
			one.Count, one.Example, one.Oldest = 1, a.ID, rec.Completed
			if status == history.Suspended {
				one.Oldest, one.Detail = rec.Suspended, detail(rec.SuspendReason)
			} else if failures.bytes < enough {
				failure, err := ReadFailure(failures, a, rec)
				if err != nil {
					return err
				}
				if failure != nil {
					one.Detail, one.Activity = detail(failure.Text()), failure.ActivityName()
				}
			}
			t.Count--
			f.found.note(one)
			return nil
		})
		if t.Count > 0 {
			f.found.note(t)
		}
		return err
	})
}

// detail makes a text from user code fit for an answer.
func detail(text string) string {
	return strings.ToValidUTF8(history.Shorten(text, maxDetailBytes), "\uFFFD")
}
