package history

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/internal/patches"
)

// Untaken is an external event or an update that has arrived, and that the code has not taken.
type Untaken struct {
	Name    string    `json:"name,omitempty"`
	Update  bool      `json:"update,omitempty"` // else it is an event
	Arrived time.Time `json:"arrived,omitzero"`
	Bytes   int       `json:"bytes"` // the size of its payload
	// More is set in the last one, and in the last of the Replaced ones, without a name: so many more are not listed.
	More int64 `json:"more,omitempty"`
	// Skipped says why the code cannot decode it and has skipped it for good. Empty: it has not seen it.
	Skipped string `json:"skipped,omitempty"`
	// Outstanding is set in an [Episode] for a skipped event, until the code takes another one with its name.
	Outstanding bool `json:"-" msgpack:"-"`
	// Replaced is set if it came to an earlier run, which a start has replaced. Its data is among the dropped events.
	Replaced bool `json:"replaced,omitempty"`
}

// MaxUntaken is how many events and updates that the code has not taken are listed.
const MaxUntaken = 20

// MaxSkipped is how many skipped events and updates are listed besides: the newest ones.
const MaxSkipped = 5

// UntakenOf describes an event of the history. ok is false if it is neither an external event nor an
// update.
func UntakenOf(e Event) (u Untaken, ok bool) {
	switch b := e.Body.(type) {
	case *EventRaised:
		return Untaken{Name: b.Name, Arrived: e.Time, Bytes: len(b.Input)}, true
	case *UpdateRequested:
		return Untaken{Name: b.Name, Update: true, Arrived: b.Sent, Bytes: len(b.Input)}, true
	}
	return Untaken{}, false
}

// String describes it in a few words.
func (u Untaken) String() string {
	if u.Replaced {
		u.Replaced = false
		return u.String() + ", left by a replaced run"
	}
	if u.More > 0 {
		return fmt.Sprintf("%d more", u.More)
	}
	what := "event"
	if u.Update {
		what = "update"
	}
	text := fmt.Sprintf("%s %q of %s, %d bytes", what, u.Name, shortTime(u.Arrived), u.Bytes)
	if u.Skipped != "" {
		text += ", skipped: " + u.Skipped
	}
	return text
}

// fields has Skipped only in lists of skipped ones, which earlier releases do not read. Outstanding needs format level 8.
func (u *Untaken) fields(c *pack.Codec) {
	c.Array(pack.Count(4, u.Skipped != "", u.Outstanding), 4, 5, 6)
	pack.Text(c, &u.Name)
	c.Bool(&u.Update)
	c.Time(&u.Arrived)
	pack.Number(c, &u.Bytes)
	pack.Text(c, &u.Skipped)
	c.Bool(&u.Outstanding)
}

// Unseen is a set of the events and updates in a history. It names each by how many newer ones of its kind there are.
type Unseen []byte

// MaxUnseenUpdates is how many of the newest updates [Episode].Unseen covers before the end.
const MaxUnseenUpdates = 1000

// Updates returns those of the set that are among the [MaxUnseenUpdates] newest updates.
func (s Unseen) Updates() (updates Unseen) {
	for newer := range min(4*len(s), MaxUnseenUpdates) {
		if s.Has(true, newer) {
			updates.Add(true, newer)
		}
	}
	return updates
}

// Add adds an event or an update.
func (s *Unseen) Add(update bool, newer int) {
	if missing := newer/4 + 1 - len(*s); missing > 0 {
		*s = append(*s, make([]byte, missing)...)
	}
	(*s)[newer/4] |= unseenBit(update, newer)
}

// Has reports whether an event or an update is in the set.
func (s Unseen) Has(update bool, newer int) bool {
	return newer/4 < len(s) && s[newer/4]&unseenBit(update, newer) != 0
}

// Len returns the size of the set.
func (s Unseen) Len() (n int) {
	for _, b := range s {
		n += bits.OnesCount8(b)
	}
	return n
}

// unseenBit gives the lower half of each byte to events, and the upper half to updates.
func unseenBit(update bool, newer int) byte {
	if update {
		return 0x10 << (newer % 4)
	}
	return 1 << (newer % 4)
}

// LeftEvents are the external events in a history that the code has not looked at.
type LeftEvents struct {
	Count int
	// Oldest has up to [MaxUntaken] of them, in their order.
	Oldest []EventNumber
}

func (l *LeftEvents) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &l.Count)
	list(c, &l.Oldest)
}

// EventCount counts the external events with one [EventName].
type EventCount struct {
	Name  string
	Count int
}

func (e *EventCount) fields(c *pack.Codec) {
	c.Array(2)
	pack.Text(c, &e.Name)
	pack.Number(c, &e.Count)
}

// EventNumber counts the external events that arrived at an execution, from 0.
type EventNumber int

func (n *EventNumber) fields(c *pack.Codec) {
	c.Array(1)
	pack.Number(c, n)
}

// SkipPatch begins the name of the patch that records a skip. "event-" or "update-" follows, then the number of that
// arrival from 1, ": " and the reason.
const SkipPatch = patches.Skipped

// SkipsEvent returns the external event that a decision skips, and why.
func SkipsEvent(decision Body) (event EventNumber, reason string, ok bool) {
	p, ok := decision.(*PatchApplied)
	if !ok {
		return 0, "", false
	}
	rest, ok := strings.CutPrefix(p.Patch, SkipPatch+"event-")
	number, reason, _ := strings.Cut(rest, ": ")
	n, err := strconv.Atoi(number)
	return EventNumber(n - 1), reason, ok && err == nil
}

// CountUntakenEvents returns how many events of a list still waited for the code. It leaves out updates.
func CountUntakenEvents(all []Untaken) (n int) {
	for _, u := range all {
		if !u.Update && !u.Replaced && u.Skipped == "" {
			n += int(max(u.More, 1))
		}
	}
	return n
}
