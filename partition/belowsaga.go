package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A child may outlive the history of its parent, so its own record says whether a saga above it may undo steps.
// Most children hear that with their start. The others get a message when the saga first shows in the history.

// maxToldBytes keeps the messages within the room that a turn leaves in its entry. Each takes toldBytes and its names.
const maxToldBytes, toldBytes = 512 << 10, 96

// noteSaga sets [Record].hasSaga if a turn is the first to show a saga. Call it before the turn's children start.
func noteSaga(s Reader, a Address, r *Record, t Turn) ([]OutboxMessage, error) {
	if r.hasSaga || r.BelowSaga || !slices.ContainsFunc(t.Episode.Decided, showsSaga) {
		return nil, nil
	}
	r.hasSaga = true
	return tellChildrenOfSaga(s, a, r, history.SagaAbove{})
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
	if !r.hasSaga && !r.BelowSaga {
		if sent, err = tellChildrenOfSaga(s, a, r, history.SagaAbove{}); err != nil {
			return nil, err
		}
	}
	r.BelowSaga = true
	return sent, writeRecord(s, a, r)
}

// TellMoreChildren acts on the [history.SagaAbove] that an execution has sent to its own instance. If its history is
// gone, the record stands in for the children that were not told.
func TellMoreChildren(s Store, a Address, r *Record, sender history.ExecutionID, from history.SagaAbove) ([]OutboxMessage, error) {
	if sender != r.Execution {
		r.BelowSaga, from = true, history.SagaAbove{}
		if err := writeRecord(s, a, r); err != nil {
			return nil, err
		}
	}
	return tellChildrenOfSaga(s, a, r, from)
}

func tellChildrenOfSaga(s Reader, a Address, r *Record, from history.SagaAbove) (sent []OutboxMessage, _ error) {
	past := HistoryReader{Address: a, Execution: r.StoredAs(), Omit: func(history.Event) bool { return true }}
	bytes := 0
	err := past.Read(s, from.Episode, r.Episodes, func(episode int64, events []history.Event, _ int) (bool, error) {
		for _, e := range events {
			b, ok := e.Body.(*history.SubOrchestrationInstanceCreated)
			switch {
			case !ok || b.Detached || b.Instance == a.ID || episode == from.Episode && e.ID < from.Decision:
			case bytes < maxToldBytes:
				bytes += toldBytes + len(a.Hub) + len(a.ID) + len(b.Instance)
				sent = append(sent, messageTo(a, r, b.Instance, "", &history.SagaAbove{}))
			default:
				sent = append(sent, messageTo(a, r, a.ID, "", &history.SagaAbove{Episode: episode, Decision: e.ID}))
				return false, nil
			}
		}
		return true, nil
	})
	return sent, err
}
