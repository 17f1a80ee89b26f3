package history

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// Untaken is an external event or an update that has arrived, and that the code has not taken yet.
type Untaken struct {
	Name    string    `json:"name,omitempty"`
	Update  bool      `json:"update,omitempty"` // else it is an event
	Arrived time.Time `json:"arrived,omitzero"`
	Bytes   int       `json:"bytes"` // the size of its payload
	// More is only set in the last one, alone: so many more are not listed.
	More int64 `json:"more,omitempty"`
}

// MaxUntaken is how many events and updates that the code has not taken are listed.
const MaxUntaken = 20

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
	switch {
	case u.More > 0:
		return fmt.Sprintf("%d more", u.More)
	case u.Update:
		return fmt.Sprintf("update %q of %s, %d bytes", u.Name, shortTime(u.Arrived), u.Bytes)
	}
	return fmt.Sprintf("event %q of %s, %d bytes", u.Name, shortTime(u.Arrived), u.Bytes)
}

func (u *Untaken) fields(c *pack.Codec) {
	c.Array(4)
	pack.Text(c, &u.Name)
	c.Bool(&u.Update)
	c.Time(&u.Arrived)
	pack.Number(c, &u.Bytes)
}
