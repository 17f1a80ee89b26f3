package partition

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

// When an instance is rewound, its history loses its end. What was decided there may have had its
// effect: an activity has its result, a message was sent. So each of these decisions is kept in a row.
// If the code decides the same again, it gets the outcome at once, and nothing happens a second time.
// A child is the same only if it has the same ID; [history.KeptChild] gives it a generated one again.

// kept is a decision that an instance made before it was rewound.
type kept struct {
	// Outcome is the event with the outcome, in stored form. Empty: there is none.
	Outcome []byte
	// TaskKey is the key of an activity that must run again, see [Activity].TaskKey.
	TaskKey string
	// Reason is why the instance is rewound. It is not stored.
	Reason string
}

func (k *kept) encode() []byte {
	c := pack.NewRecord(16+len(k.Outcome)+len(k.TaskKey), 2)
	k.fields(c)
	return c.W.Bytes()
}

func decodeKept(value []byte) (*kept, error) {
	k := &kept{}
	c := pack.OpenRecord(value)
	k.fields(c)
	return k, c.Close()
}

func (k *kept) fields(c *pack.Codec) {
	pack.Binary(c, &k.Outcome)
	pack.Text(c, &k.TaskKey)
}

// keptKey is the key of a kept decision, without the number of its piece. sameness is what
// [sameness] returned. It is 0 for outcomes that came too late for the history; see keepForRewind.
func (a Address) keptKey(sameness uint64, id int32) []byte {
	key := binary.BigEndian.AppendUint64(a.key(TableKept, 8+4+2), sameness)
	return binary.BigEndian.AppendUint32(key, uint32(id))
}

// sameness returns a number that two decisions share if they want the same: the same activity with
// the same input, for example. began is the time of the decision. It returns false for decisions
// that have no effect outside of the instance.
func sameness(body history.Body, began time.Time) (uint64, bool) {
	var parts []string
	switch b := body.(type) {
	case *history.TaskScheduled:
		parts = []string{b.Name, string(b.Input)}
	case *history.TimerCreated:
		parts = []string{b.FireAt.Sub(began).String()}
	case *history.SubOrchestrationInstanceCreated:
		parts = []string{string(b.Instance), b.Name, string(b.Input)}
	case *history.EventSent:
		parts = []string{string(b.Instance), b.Name, string(b.Input)}
	case *history.EntityOperationSignaled:
		parts = []string{string(b.Target), b.Operation, string(b.Input)}
	case *history.EntityOperationCalled:
		parts = []string{string(b.Target), b.Operation, string(b.Input)}
	default:
		return 0, false
	}
	d := xxhash.New()
	_, _ = d.Write([]byte{byte(body.Kind())})
	for _, p := range parts {
		_, _ = d.Write(binary.BigEndian.AppendUint64(nil, uint64(len(p))))
		_, _ = d.WriteString(p)
	}
	return d.Sum64() | 1, true
}

func keep(s Store, a Address, r *Record, sameness uint64, id int32, k kept, inline int) error {
	key := a.keptKey(sameness, id)
	there, err := s.Get(pieceKey(key, 0))
	if err != nil {
		return err
	}
	if there == nil {
		r.Kept++
	}
	setRowWithin(s, key, k.encode(), inline)
	return nil
}

// takeKept returns what an instance has kept of a decision, and deletes it. It returns nil if there
// is nothing. Of several equal decisions it prefers the one with the same ID, and then the oldest.
func takeKept(s Store, a Address, r *Record, e history.Event, began time.Time) (*kept, error) {
	same, ok := sameness(e.Body, began)
	if r.Kept == 0 || !ok {
		return nil, nil
	}
	var row, data []byte
	var pieces int
	from := a.keptKey(same, 0)
	err := scanRows(s, from, prefixEnd(from[:len(from)-4]), func(key, value []byte, n int) (bool, error) {
		found := int32(binary.BigEndian.Uint32(key[len(key)-4:]))
		if row == nil || found == e.ID {
			row, data, pieces = append([]byte(nil), key...), value, n
		}
		return found < e.ID, nil
	})
	if err != nil || row == nil {
		return nil, err
	}
	deleteRow(s, row, pieces)
	r.Kept--
	return decodeKept(data)
}

// useKept gives a decision the outcome that the same decision had before the instance was rewound. It
// returns true if nothing else must be done for the decision.
func useKept(s Store, a Address, r *Record, e history.Event, began time.Time, fx *Effects) (done bool, err error) {
	if fx.again, err = takeKept(s, a, r, e, began); err != nil || fx.again == nil {
		return false, err
	}
	if len(fx.again.Outcome) > 0 {
		outcome, err := decodeEvent(fx.again.Outcome)
		if err != nil {
			return false, err
		}
		outcome.Body = outcomeFor(outcome.Body, e.ID)
		fx.Returned = append(fx.Returned, &InboxMessage{Event: outcome})
		return true, nil
	}
	switch b := e.Body.(type) {
	case *history.EventSent, *history.EntityOperationSignaled:
		return true, nil // the receiver has it
	case *history.SubOrchestrationInstanceCreated:
		return b.Detached, nil
	}
	return false, nil
}

// outcomeFor returns an outcome as that of another decision.
func outcomeFor(body history.Body, id int32) history.Body {
	switch b := body.(type) {
	case *history.TaskCompleted:
		return &history.TaskCompleted{TaskID: id, Result: b.Result}
	case *history.TimerFired:
		return &history.TimerFired{TimerID: id, FireAt: b.FireAt}
	case *history.SubOrchestrationInstanceCompleted:
		return &history.SubOrchestrationInstanceCompleted{TaskID: id, Result: b.Result}
	case *history.EntityOperationCompleted:
		return &history.EntityOperationCompleted{TaskID: id, Result: b.Result}
	}
	return body
}

// succeeded reports whether an outcome must not be lost when the instance is rewound.
func succeeded(outcome history.Body) bool {
	switch outcome.(type) {
	case *history.TaskCompleted, *history.TimerFired, *history.SubOrchestrationInstanceCompleted, *history.EntityOperationCompleted:
		return true
	}
	return false
}

// keepForRewind is called when an instance ends. If it has not completed, it keeps the outcomes that it
// has not taken. So their activities need not run again if it is rewound.
func keepForRewind(s Store, a Address, r *Record, t Turn, fx *Effects) error {
	returned := fx.Returned
	fx.Returned = nil
	if r.Status == history.Completed {
		return forgetKept(s, a, r)
	}
	if r.Listing == NotListed {
		return nil // a node of an older release may have to read the rows
	}
	copied := int64(0)
	for _, m := range slices.Concat(t.Waiting, returned) {
		if !succeeded(m.Event.Body) {
			continue
		}
		if copied += payloadBytes(m) + int64(history.AttemptBytes(m.Event.Body)); copied > maxCopiedBytes {
			break // the other activities run again
		}
		id, _ := history.OutcomeOf(m.Event.Body)
		if err := keep(s, a, r, 0, id, kept{Outcome: history.EncodeEvents([]history.Event{m.Event})}, briefCarried); err != nil {
			return err
		}
	}
	return nil
}

// maxCopiedBytes is how much payload an instance may copy at once when it ends or is rewound. The log
// takes only so many pieces of large rows in a row.
const maxCopiedBytes = 64 << 20

// readLate returns the outcomes that keepForRewind has kept, by decision.
func readLate(s Reader, a Address, r *Record) (map[int32]history.Event, error) {
	if r.Kept == 0 {
		return nil, nil
	}
	late := make(map[int32]history.Event)
	from := a.keptKey(0, 0)
	to := prefixEnd(from[:len(from)-4])
	err := scanRows(s, from, to, func(key, value []byte, _ int) (bool, error) {
		k, err := decodeKept(value)
		if err != nil {
			return false, err
		}
		late[int32(binary.BigEndian.Uint32(key[len(key)-4:]))], err = decodeEvent(k.Outcome)
		return true, err
	})
	return late, err
}

// forgetLate deletes the n outcomes that readLate has returned.
func forgetLate(s Store, a Address, r *Record, n int) error {
	if n == 0 {
		return nil
	}
	r.Kept -= int64(n)
	from := a.keptKey(0, 0)
	return deleteAll(s, from, prefixEnd(from[:len(from)-4]))
}

// forgetKept deletes what an instance has kept.
func forgetKept(s Store, a Address, r *Record) error {
	if r.Kept == 0 {
		return nil
	}
	r.Kept = 0
	from := a.key(TableKept, 0)
	return deleteAll(s, from, prefixEnd(from))
}
