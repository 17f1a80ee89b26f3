package blobs

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

// Store has the pieces of blobs. Its methods try until they have an answer, and are safe for concurrent use.
type Store interface {
	// WritePiece returns when a majority has stored the piece. Nobody may change its bytes afterwards.
	WritePiece(ctx context.Context, hub history.TaskHub, p history.BlobPiece) error
	// ReadPiece returns a piece without data if there is no such blob or piece.
	ReadPiece(ctx context.Context, hub history.TaskHub, id history.BlobID, number int) (history.BlobPiece, error)
}

// Access is what it takes to write and read the blobs of a task hub.
type Access struct {
	Store Store
	Hub   history.TaskHub
	// Codec is that of the payloads. Pieces are encrypted with its keys, if it has any. It may be nil.
	Codec envelope.AnyCodec
	// Attempt is the one that writes; zero for a client.
	Attempt history.AttemptToken
	// Local is set in a local activity, which cannot write: nothing would keep the blob until the result is stored.
	Local bool
	// Moved is called after each piece. It may be nil, and must be safe for concurrent use.
	Moved func()
}

func (a Access) moved() {
	if a.Moved != nil {
		a.Moved()
	}
}

// The errors that no other try can change.
var (
	ErrMissing  = errors.New("no such blob")
	ErrTooLarge = errors.New("a blob has at most 1 GiB")
	ErrLocal    = errors.New("a local activity cannot write a blob; declare the activity without reprise.Local")
)

const (
	// window is how many pieces of a blob are on their way at a time.
	window = 4
	// frame begins each piece, so that no content looks like an encrypted one.
	frame = 1
)

// HeldBytes is about how much of a blob its writer or its reader has in memory.
const HeldBytes = window * history.BlobPieceBytes

// Source makes an [Access] when one is needed.
type Source interface{ BlobAccess() Access }

// BlobAccess implements [Source].
func (a Access) BlobAccess() Access { return a }

type sourceKey struct{}

// With returns a context in which [From] finds an access.
func With(ctx context.Context, s Source) context.Context {
	return context.WithValue(ctx, sourceKey{}, s)
}

// Has reports whether a context has an access.
func Has(ctx context.Context) bool { return ctx.Value(sourceKey{}) != nil }

// From returns the access of a context. Its Store is nil if there is none.
func From(ctx context.Context) Access {
	if s, ok := ctx.Value(sourceKey{}).(Source); ok {
		return s.BlobAccess()
	}
	return Access{}
}
