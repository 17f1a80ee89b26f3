package partition

import (
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A child may outlive the history of its parent, so its own record says whether a saga above it may undo steps.
// Most children hear that with their start. The others get a message when the saga first shows in the history.

// maxToldChildren keeps the messages within the room that a turn leaves in its entry, also with the longest IDs.
// Children that have completed get at most half of them.
const maxToldChildren = 4000

// noteSaga sets [Record].HasSaga if a turn is the first to show a saga. Call it before the turn's children start.
func noteSaga(s Reader, a Address, r *Record, t Turn) ([]OutboxMessage, error) {
	if r.HasSaga || r.BelowSaga || !slices.ContainsFunc(t.Episode.Decided, showsSaga) {
		return nil, nil
	}
	r.HasSaga = true
	return tellChildrenOfSaga(s, a, r)
}

func showsSaga(e history.Event) bool {
	if !e.HasNote() {
		return false
	}
	note, err := e.Note()
	return err != nil || note.InSaga || note.Undo != nil // a bad note from a worker must not stop the partition
}

// PutBelowSaga records a [history.SagaAbove], and returns the messages that pass it on.
func PutBelowSaga(s Store, a Address, r *Record) (sent []OutboxMessage, err error) {
	if !r.HasSaga && !r.BelowSaga {
		if sent, err = tellChildrenOfSaga(s, a, r); err != nil {
			return nil, err
		}
	}
	r.BelowSaga = true
	return sent, writeRecord(s, a, r)
}

func tellChildrenOfSaga(s Reader, a Address, r *Record) (sent []OutboxMessage, _ error) {
	children := map[int32]history.InstanceID{}
	past := HistoryReader{Address: a, Execution: r.StoredAs(), Omit: func(history.Event) bool { return true }}
	err := past.Read(s, 0, r.Episodes, func(_ int64, events []history.Event, _ int) (bool, error) {
		for _, e := range events {
			switch b := e.Body.(type) {
			case *history.SubOrchestrationInstanceCreated:
				if !b.Detached {
					children[e.ID] = b.Instance
				}
			case *history.SubOrchestrationInstanceCompleted:
				if len(children) > maxToldChildren/2 {
					delete(children, b.TaskID)
				}
			}
		}
		return true, nil
	})
	for _, id := range slices.Sorted(maps.Keys(children))[max(0, len(children)-maxToldChildren):] {
		sent = append(sent, a.messageTo(r, children[id], "", &history.SagaAbove{}))
	}
	return sent, err
}
