package host

// errorTable has the errors that a run has given to its guest. The rules look at the very error that code returns, so the
// guest passes back a handle. If the table is full, the oldest errors go. They then come back as their text, code and data.
// A replay fills the table in the same order, so it forgets the same ones.
type errorTable struct {
	kept      []keptError // oldest first
	forgotten int
	bytes     int
}

type keptError struct {
	err   error
	bytes int
}

const (
	maxErrorTableBytes = 16 << 20
	// errorBytes is about what an error takes beside its texts.
	errorBytes = 256
)

// failureOf returns what the guest learns of an error, with its handle; nil for nil.
func (t *errorTable) failureOf(err error) *failure {
	f := failureOf(err)
	if f == nil {
		return nil
	}
	size := errorBytes + len(f.Message) + len(f.Data) + len(f.Stack)
	for t.bytes += size; t.bytes > maxErrorTableBytes && len(t.kept) > 0; t.forgotten++ {
		t.bytes -= t.kept[0].bytes
		t.kept[0], t.kept = keptError{}, t.kept[1:]
	}
	t.kept = append(t.kept, keptError{err, size})
	f.Ref = t.forgotten + len(t.kept)
	return f
}

// errorOf is the reverse, also for a failure that wraps such an error.
func (t *errorTable) errorOf(f *failure) error {
	if f == nil {
		return nil
	}
	if i := f.Ref - 1 - t.forgotten; i >= 0 && i < len(t.kept) {
		return t.kept[i].err
	}
	return f.asError(t.errorOf(f.Cause))
}

// failsBlock reports whether a failure is an outcome, and not a bug: it has a code, or stems from a step.
func (f *failure) failsBlock() bool {
	return f != nil && (f.Code != "" || f.Ref != 0 || f.Cause.failsBlock())
}
