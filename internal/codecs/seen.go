package codecs

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"reflect"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/guard"
)

// seenError is what the code gets for an error with a note, in the first run and on replay. What errors.Is and
// errors.As find beyond that note gets a note of its own.
type seenError struct {
	*notedError
	log *Log
	// original is the codec's error. A replay has it only if the codec fails again, as it does for bad data.
	original error
}

// raise returns the error for the code, or panics if the codec did.
func (l *Log) raise(noted *notedError, original error) error {
	if slices.Contains(noted.marks, panicMark) {
		panic(noted.text)
	}
	if original != nil && guard.Endless(original) {
		original = nil
	}
	return &seenError{noted, l, original}
}

// repeat raises a recorded error, whatever the call does now.
func (l *Log) repeat(s *Scope, at site, noted *notedError, call func() error) error {
	if at.shared != "" { // the code does not get the error
		return l.raise(noted, nil)
	}
	_, original := survive(func() error { return try(call) })
	if IsTransient(original) {
		l.fail(NewError(s.Codec, at.doing(), original))
		return original
	}
	return l.raise(noted, original)
}

// Original returns the codec's own error for one with a note, if it is at hand, and otherwise err.
func Original(err error) error {
	if e, ok := err.(*seenError); ok && e.original != nil {
		return e.original
	}
	return err
}

func (e *seenError) Error() string { return e.text }

func (e *seenError) Is(target error) bool {
	mark := markOf(target)
	return slices.Contains(e.marks, mark) || e.finds(mark, errors.Is(e.original, target), "") != nil
}

// As lets the execution wait if the first run has found a value that the replay lacks. An error of the network will
// not come again, so there the first run waits instead.
func (e *seenError) As(target any) bool {
	probe := reflect.New(reflect.TypeOf(target).Elem()).Interface() // the first run may have left the target alone
	wanted, now, value := fmt.Sprintf("%T", target)[len("*"):], errors.As(e.original, probe), ""
	if now {
		value = recordValue(probe, e.text)
	}
	switch found := e.finds(wanted, now, value); {
	case found == nil:
		return false
	case slices.Contains(found.marks, value):
	case len(found.marks) > 0 && restoreValue(found.marks[0], target):
		return true
	case !now:
		e.log.fail(&Error{Reason: fmt.Sprintf("errors.As has found a %s in the codec's error %q, and the codec does not return that again; "+
			"use errors.Is there, or errors.As with *reprise.PayloadError", wanted, e.text)})
	case IsOfNetwork(e.original):
		e.log.fail(&Error{Reason: "the codec cannot reach its service: " + e.text, Transient: true})
	}
	return errors.As(e.original, target)
}

// IsOfNetwork reports whether the codec has got no answer from its service. That says nothing about the data.
func IsOfNetwork(err error) bool {
	if guard.Endless(err) {
		return false
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok && lookup.IsNotFound { // the data may have a bad link
		return false
	}
	if errors.As(err, new(*url.Error)) && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) {
		return true
	}
	timed, ok := errors.AsType[net.Error](err)
	return ok && timed.Timeout() || errors.As(err, new(*net.OpError))
}

// finds returns the note of the first run's search in the error, or nil if that has found nothing. now is the answer
// of the original, and value what it has found.
func (e *seenError) finds(wanted string, now bool, value string) *notedError {
	l, key := e.log, foundKey+digest(e.key+e.text+wanted)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mode == Replaying || l.noted[key] != nil || !now {
		return l.noted[key]
	}
	note := errorNote + key
	if value != "" && len(note)+len(value) < history.MaxPatchNameBytes {
		note += " " + value
	}
	if l.mode == Recording {
		l.add(note)
	}
	return parseNote(note)
}
