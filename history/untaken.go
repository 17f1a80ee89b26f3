package history

import (
	"fmt"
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
	// More is only set in the last one, alone: so many more are not listed.
	More int64 `json:"more,omitempty"`
	// Skipped says why the code cannot decode it and has skipped it for good. Empty: it has not seen it.
	Skipped string `json:"skipped,omitempty"`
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

// fields has Skipped only in lists of skipped ones, which earlier releases do not read.
func (u *Untaken) fields(c *pack.Codec) {
	c.Array(pack.Count(4, u.Skipped != ""), 4, 5)
	pack.Text(c, &u.Name)
	c.Bool(&u.Update)
	c.Time(&u.Arrived)
	pack.Number(c, &u.Bytes)
	pack.Text(c, &u.Skipped)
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
