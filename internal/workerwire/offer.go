package workerwire

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/quickpack"
	"github.com/reprise-run/reprise/internal/workerconn"
)

const (
	// NoteOffer has an [Offer]. It is the first note of a worker, which sends it again after each change.
	NoteOffer = workerconn.Method("offer")
	// NoteWelcome has a [Welcome]. It is the node's first note, and answers the first offer.
	NoteWelcome = workerconn.Method("welcome")
)

// Offer says what a worker is, and what it runs.
type Offer struct {
	Name  string
	About history.GoWorker
	// Names are sorted. Limits says how much of each kind it takes at a time.
	Names  [history.WorkKinds][]string
	Limits [history.WorkKinds]int
	// AttemptBytes is its memory for the inputs and results of activities.
	AttemptBytes int64
	// Movable is always set. Without it, a node of release 0.6 would send the worker no [workerconn.Moved].
	Movable bool
}

// MaxCutOff bounds [history.GoWorker].CutOff. Withdrawing an entry takes an offer, and nodes limit those.
const MaxCutOff = 16

// CutKey returns the key of a task in [history.GoWorker].CutOff. A turn has the task [history.NoID].
func CutKey(id history.InstanceID, task int32) string { return fmt.Sprintf("%d/%s", task, id) }

// Welcome says that a node has taken a worker.
type Welcome struct {
	Node string
	// Dev says that the node is for development, so that a debugger may stop either side.
	Dev bool `msgpack:",omitempty"`
	// Promises says that the node knows [contract.ActivityTask].AsCalled.
	Promises bool `msgpack:",omitempty"`
	// Sides says that it takes side connections. Then ID names this connection, and Address is the node's for clients.
	Sides   bool   `msgpack:",omitempty"`
	ID      string `msgpack:",omitempty"`
	Address string `msgpack:",omitempty"`
}

// Send sends a note.
func Send(c *workerconn.Conn, method workerconn.Method, note any) error {
	body, err := quickpack.Marshal(note)
	if err != nil {
		return fmt.Errorf("encode the note %q: %w", method, err)
	}
	return c.Note(method, body)
}

// Handle returns the handler for what [Send] sends.
func Handle[Note any](handle func(Note) error) func([]byte) error {
	return func(body []byte) error {
		var note Note
		if err := Decode(body, &note); err != nil {
			return fmt.Errorf("decode a note of type %T: %w", note, err)
		}
		return handle(note)
	}
}
