package workerwire

import (
	"bytes"
	"fmt"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerconn"
)

const (
	// NoteClaim has a list of [Claim]. A worker that has attempts sends it once on each connection, before its offer.
	// For each attempt, the node goes on as if it had sent it, or it sends a [NoteCancel].
	NoteClaim = workerconn.Method("attempt/claim")
	// NoteDone has no body. It tells a worker that is stopping that its node waits for nothing more from it.
	NoteDone = workerconn.Method("done")
	// CallFlush has no body and no answer. When it returns, the worker has all earlier notes.
	CallFlush = workerconn.Method("flush")
)

// How long a worker has to claim its attempts on a new connection. After that, they are lost.
const (
	// ReconnectGrace is for a stream that the worker's side has closed. A node cannot tell whether a proxy has done
	// that, or the worker is dead. So it is enough for a new connection, and short enough not to delay a retry much.
	ReconnectGrace = 1500 * time.Millisecond
	// ClaimGrace is for all cases in which the worker is probably alive: its node has died or sent it away, or the
	// stream has become silent. A client needs up to 13 seconds to notice that a connection is dead.
	ClaimGrace = 20 * time.Second
)

// Claim says that a worker has an attempt from an earlier connection: it runs, or its result is not recorded.
type Claim struct {
	Attempt  contract.AttemptID
	Activity string
	Number   int
	// Age is the time since it began. The limits are those of its task.
	Age, Timeout, HeartbeatTimeout time.Duration
}

// MaxClaims is how many attempts a worker can claim. Any others are lost.
const MaxClaims = 1 << 15

// DecodeClaims decodes a [NoteClaim]. It checks the count first, because a short note can have very many.
func DecodeClaims(body []byte) (all []Claim, err error) {
	count, err := msgpack.NewDecoder(bytes.NewReader(body)).DecodeArrayLen()
	if count > MaxClaims {
		return nil, fmt.Errorf("a worker claims %d attempts; at most %d are allowed", count, MaxClaims)
	}
	if err == nil {
		err = Decode(body, &all)
	}
	if err != nil {
		return nil, fmt.Errorf("decode claims: %w", err)
	}
	return all, nil
}
