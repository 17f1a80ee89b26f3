package attemptmarks

import "context"

// The states of [marks].keyUse. Only the activity's function counts: an interceptor that logs the attempt gives no service
// the key.
const (
	outsideFunction int32 = iota
	inFunction
	keyRead
)

func changeKeyUse(ctx context.Context, from, to int32) {
	if m, ok := ctx.Value(marksKey{}).(*marks); ok {
		m.first.keyUse.CompareAndSwap(from, to)
	}
}

// EnterFunction is called before the activity's function, and [LeaveFunction] after it.
func EnterFunction(ctx context.Context) { changeKeyUse(ctx, outsideFunction, inFunction) }

// LeaveFunction ends what [EnterFunction] has begun.
func LeaveFunction(ctx context.Context) { changeKeyUse(ctx, inFunction, outsideFunction) }

// NoteKey notes that the idempotency key was handed out.
func NoteKey(ctx context.Context) { changeKeyUse(ctx, inFunction, keyRead) }

// Unnoted returns a context without marks, with which Reprise reads the key for a purpose of its own.
func Unnoted(ctx context.Context) context.Context { return context.WithValue(ctx, marksKey{}, nil) }

// KeyWasRead reports whether the activity's function has asked for its idempotency key.
func KeyWasRead(ctx context.Context) bool {
	m, ok := ctx.Value(marksKey{}).(*marks)
	return ok && m.first.keyUse.Load() == keyRead
}
