package partition

import (
	"cmp"

	"github.com/reprise-run/reprise/history"
)

// A run begins with a [history.EditionRecord] if its code follows the rules of Reprise: Go code does, and so does an SDK
// under a wrapper that says so. Two kinds of runs lack the record: those of plain SDKs, and Go runs that began under old
// rules. The server must not count on what their code does not do. Each method here names one such thing, and none
// holds before the first turn.

// HasOldRules reports whether Go code has begun the run under old rules. It keeps them until it continues as new.
func (r *Record) HasOldRules() bool {
	return !r.recordsRules() && r.Status != history.Pending && r.Episodes > 0 && r.Worker == nil
}

// CleansUp reports whether the code can clean up: it waits for the work that it cancels, undoes its steps after a
// cancellation or at a limit, and names the steps that it could not settle.
func (r *Record) CleansUp() bool { return r.recordsRules() }

// CleansUpIn is [Record.CleansUp] for a turn with these decisions, which may be the first.
func (r *Record) CleansUpIn(decided []history.Event) bool { return r.editionWith(decided) > 0 }

// TracksMessages reports whether the code takes messages and timers in the order of their arrival, and says which
// messages it has not taken. Only then can the server refuse these, keep them, or pass them to the next run.
func (r *Record) TracksMessages() bool { return r.recordsRules() }

func (r *Record) tracksMessagesIn(t Turn) bool { return r.editionWith(t.Episode.Decided) > 0 }

// StaysWithRelease reports whether the run and its calls belong to the release that has made its inputs.
func (r *Record) StaysWithRelease() bool { return r.recordsRules() }

func (r *Record) staysWithReleaseIn(t Turn) bool { return r.editionWith(t.Episode.Decided) > 0 }

// repeatsItemsIn reports whether the code can tell, after a rewind, which items of streams it has published before.
func (r *Record) repeatsItemsIn(t Turn) bool { return r.editionWith(t.Episode.Decided) > 0 }

func (r *Record) recordsRules() bool { return r.Edition > 0 }

// editionWith returns [Record].Edition after a turn with these decisions.
func (r *Record) editionWith(decided []history.Event) int {
	return cmp.Or(r.Edition, history.EditionIn(decided))
}
