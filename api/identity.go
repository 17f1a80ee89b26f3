package api

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
)

// RequestIdentity makes a request take effect exactly once, however often it is sent, for as long
// as the leader remembers its answer, by default for ten minutes. A request with the zero value
// takes effect each time.
type RequestIdentity struct {
	ID   string
	Sent time.Time // when the caller first sent it
	// Receipt makes the leader remember the answer for [history.ReceiptAge], also after a purge. Only starts, events,
	// signals and messages with an ID can have it.
	Receipt bool `msgpack:",omitempty"`
	// Direct is set if the receipt is only for a message ID: the sender waits for the answer, unlike that of an outbox.
	Direct bool `msgpack:",omitempty"`
	// ByActivity is set if a running activity sends the request. A freeze accepts it until all activities have ended.
	ByActivity bool `msgpack:",omitempty"`
}

// OfMessage returns the identity for an event, an update, a signal or a call to which its sender has given an ID. All its copies
// have the same receipt.
func (who RequestIdentity) OfMessage(kind history.Kind, name, id string) (RequestIdentity, error) {
	if err := history.ValidateMessageID(id); err != nil {
		return who, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if kind != history.KindUpdateRequested { // the other names are case-insensitive
		name = history.EventName(name)
	}
	who.ID, who.Direct, who.Receipt = history.MessageRequest(kind, name, id), !who.Receipt, true
	return who, nil
}

// AnswerGrace is how long an answer stays after its window has passed, at least and in real time.
// Until then, a request that is too old still gets its answer. If it is refused as too old within
// AnswerGrace after it was first sent, no copy of it was executed.
const AnswerGrace = time.Minute

// NewID returns 32 random hex digits, for the ID of a request, an instance or an execution.
func NewID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// NewIdentity returns the identity of a request that is first sent now.
func NewIdentity() RequestIdentity { return RequestIdentity{ID: NewID(), Sent: time.Now()} }
