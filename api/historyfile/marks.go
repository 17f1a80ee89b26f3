package historyfile

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// marks are the unknown protobuf fields of an event that a replay needs. The JSON form of protobuf drops them.
type marks struct {
	Note []byte `json:"note,omitempty"`
	// Failures has [history.Failure].Extra, by the position in [history.Failure.All].
	Failures map[int][]byte `json:"failures,omitempty"`
}

func marksOf(e history.Event) (m marks, err error) {
	for i, f := range failuresIn(e) {
		if len(f.Extra) > 0 {
			if m.Failures == nil {
				m.Failures = make(map[int][]byte)
			}
			m.Failures[i] = f.Extra
		}
	}
	m.Note, err = noteForReplay(e)
	return m, err
}

func (m marks) addTo(e *history.Event) (err error) {
	for i, f := range failuresIn(*e) {
		if extra := m.Failures[i]; len(extra) > 0 {
			f.Extra = extra
		}
	}
	e.Extra, err = noteForReplay(history.Event{Body: e.Body, Extra: m.Note})
	return err
}

// noteForReplay returns the part of a note on which decisions depend, or nil.
func noteForReplay(e history.Event) ([]byte, error) {
	if history.EditionOf(e.Body) > 0 { // it has the seed of the IDs, and says whether values must fit
		return e.Extra, nil
	}
	note, err := e.Note()
	if _, ok := note.With.(*history.ExecutionStarted); ok { // its size counts for ShouldContinueAsNew
		return e.Extra, nil
	}
	if err != nil || len(note.Strays) == 0 && note.Timer == "" {
		return nil, err
	}
	return history.Note{Strays: note.Strays, Timer: note.Timer}.Extra(), nil
}

func failuresIn(e history.Event) []*history.Failure {
	if f := history.FailureIn(e.Body); f != nil {
		return slices.Collect(f.All())
	}
	return nil
}
