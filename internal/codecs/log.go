package codecs

import (
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/patches"
)

// Log makes a replay see the errors of the codec that the first run saw, and no others. Each error becomes a note
// in the episode. On replay, a call with a note fails again, and one without a note must succeed.
//
// It belongs to one execution, and is safe for concurrent use. The zero value is ready.
type Log struct {
	// NewFields is set between episodes. It may be nil.
	NewFields *NewFields

	failed atomic.Pointer[Error]
	strict atomic.Bool // the history says that each error has a note

	mu      sync.Mutex // guards the fields below
	mode    Mode
	calls   map[uint32]int         // of this episode, by the digest of their site
	noted   map[string]*notedError // of this episode, by key
	shared  map[string]*notedError // by key; nil for a call that has succeeded
	notes   []string               // to be recorded
	unnoted *Error                 // the first error without a note that the code has seen
	outage  *Error                 // see [Log.Outage]
	dropped map[uint32]bool        // see [Log.NoteDropped]
}

// Mode says what the execution does.
type Mode uint8

// The modes.
const (
	Idle      Mode = iota // no episode runs, but a query may
	Replaying             // a recorded episode
	Recording             // a new episode
	Checking              // the check of an update, which replay does not repeat
)

// Begin begins an episode. notes are the recorded ones.
func (l *Log) Begin(mode Mode, notes []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mode, l.outage = mode, nil
	for _, note := range notes {
		l.take(note)
	}
}

// take takes a new or a recorded note. Call with mu held.
func (l *Log) take(note string) {
	switch note {
	case allNoted:
		l.fail(l.unnoted)
		fallthrough
	case laterNoted:
		l.unnoted = nil
		l.strict.Store(true)
	default:
		if digests, ok := strings.CutPrefix(note, patches.DroppedFields); ok {
			l.takeDropped(digests)
		} else if e := parseNote(note); strings.HasPrefix(e.key, sharedKey) {
			set(&l.shared, e.key, e)
		} else {
			set(&l.noted, e.key, e)
		}
	}
}

// add adds a new note. Call with mu held.
func (l *Log) add(note string) {
	l.notes = append(l.notes, note)
	l.take(note)
}

// Switch changes the mode within an episode, and returns the old one.
func (l *Log) Switch(mode Mode) Mode {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mode, mode = mode, l.mode
	return mode
}

// End ends an episode, and returns its new notes.
func (l *Log) End() (notes []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	notes = l.notes
	l.mode, l.calls, l.noted, l.notes = Idle, nil, nil, nil
	return notes
}

// Failed returns why the execution must not go on, or nil.
func (l *Log) Failed() *Error { return l.failed.Load() }

func (l *Log) fail(e *Error) { l.failed.CompareAndSwap(nil, e) }

// Outage returns an unmarked error of the network that the code has got in the latest episode, or nil.
func (l *Log) Outage() *Error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.outage
}

// Blame returns the error of a replay, or an *[Error] if the codec may have caused it.
func (l *Log) Blame(err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if differs, ok := errors.AsType[*history.NondeterminismError](err); ok && l.unnoted != nil {
		return &Error{Reason: l.unnoted.Reason + "; after that: " + differs.Error(), Why: l.unnoted.Why, Differs: differs}
	}
	return err
}

// Doubt is for a mismatch that an error of the codec has caused. If the codec may recover, the execution waits for
// that, and not for another program.
func (l *Log) Doubt(differs *history.NondeterminismError) error {
	if !l.strict.Load() {
		return differs
	}
	return &Error{Reason: differs.Recorded, Differs: differs}
}

// callKey names a call. The zero value stands for one whose errors need no note.
type callKey struct {
	site   uint32
	number int
	shared string
}

func (k callKey) String() string {
	if k.shared != "" {
		return k.shared
	}
	return fmt.Sprintf("%08x-%d", k.site, k.number)
}

func (l *Log) call(s *Scope, at site, call func() error) (err error) {
	var key callKey
	if !s.Unseen && (s.Custom || l.strict.Load()) {
		var noted *notedError
		if key, noted = l.lookUp(at); noted != nil {
			return l.repeat(s, at, noted, call)
		}
	}
	returned := false
	if key != (callKey{}) {
		defer func() {
			if returned {
				return
			}
			if v := recover(); v != nil {
				cause, ok := v.(error)
				if !ok {
					cause = errors.New(guard.Text(v))
				}
				// A panic in here keeps the stack of the codec.
				if err = l.judge(s, at, key, cause, true); l.Failed() == nil {
					panic(v)
				}
			}
		}()
	}
	err = try(call)
	returned = true
	if err != nil {
		return l.judge(s, at, key, err, false)
	}
	if key.shared != "" {
		l.mu.Lock()
		defer l.mu.Unlock()
		set(&l.shared, key.shared, nil)
	}
	return nil
}

// lookUp returns the key of a call, and its error if that has a note.
func (l *Log) lookUp(at site) (callKey, *notedError) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.mode == Idle || l.mode == Checking:
		return callKey{}, l.shared[at.shared]
	case l.mode != Recording || l.strict.Load():
	case l.unnoted == nil:
		l.add(allNoted)
	default:
		l.add(laterNoted)
	}
	if at.shared != "" {
		return callKey{shared: at.shared}, l.shared[at.shared]
	}
	key := callKey{site: crc32.Update(crc32.ChecksumIEEE([]byte(at.verb+" "+at.what)), crc32.IEEETable, at.payload)}
	key.number = l.calls[key.site] + 1
	set(&l.calls, key.site, key.number)
	if len(l.noted) == 0 {
		return key, nil
	}
	return key, l.noted[key.String()]
}

// judge returns or raises what the code gets for a failed call, unless it lets the execution fail.
func (l *Log) judge(s *Scope, at site, key callKey, err error, panicked bool) error {
	if key == (callKey{}) && !IsTransient(err) {
		return err
	}
	failure, note := NewError(s.Codec, at.doing(), err), noteOf(s.Codec, key.String(), err, panicked)
	unreachable := IsOfNetwork(err)
	l.mu.Lock()
	defer l.mu.Unlock()
	if unreachable {
		l.outage = failure
	}
	switch _, succeeded := l.shared[key.shared]; {
	case l.mode == Idle:
	case failure.Transient || unreachable && l.mode == Replaying:
		l.fail(failure)
	case succeeded || l.mode == Replaying && l.strict.Load():
		failure.Reason += "; the first run had no such error"
		l.fail(failure)
	case l.mode == Recording:
		l.add(note)
		return l.raise(parseNote(note), err)
	case l.unnoted == nil:
		l.unnoted = failure
	}
	return err
}

func set[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[key] = value
}
