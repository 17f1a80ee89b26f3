package partition

import (
	"bytes"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Update is what is remembered of an update, by the identity of its request. It is remembered
// as long as answers are, see [ForgetUpdates].
type Update struct {
	// FirstExecution is the first execution of the instance that got the update.
	FirstExecution history.ExecutionID
	// Done is set if there is a reply.
	Done bool
	// Refused is set if the code has not taken the update, and never will. For a call of an entity, see [FreeCallID].
	Refused bool
	Result  history.Payload
	Failure *history.Failure
}

// updateKey is the key of a remembered update.
func updateKey(a Address, form KeyForm, sent time.Time, request string) []byte {
	return append(requestKey(a, TableUpdates, form, sent, request, 2), 0)
}

// replyKey is the key of the row with the reply. It follows the update's.
func replyKey(update []byte) []byte { return append(update[:len(update):len(update)], 1) }

// acceptUpdate remembers that an update is recorded, or waits in the inbox.
func acceptUpdate(s Store, a Address, r *Record, u *history.UpdateRequested) {
	setUpdate(s, updateKey(a, r.keyForm(), u.Sent, u.Request), Update{FirstExecution: r.StartedAs()})
}

// RecordReply remembers the reply to an update. first is the first execution of the instance.
func RecordReply(s Store, a Address, form KeyForm, first history.ExecutionID, u *history.UpdateCompleted, refused bool) error {
	key := updateKey(a, form, u.Sent, u.Request)
	if form == ByMinute { // but the update may have been accepted before format level 3
		byTime := updateKey(a, ByTime, u.Sent, u.Request)
		accepted, err := s.Get(byTime)
		if err != nil {
			return fmt.Errorf("record the reply to update %q of %s: %w", u.Request, a, err)
		}
		if accepted != nil {
			key = byTime
		}
	}
	setUpdate(s, key, Update{FirstExecution: first, Done: true, Refused: refused})
	rows.Set(s, replyKey(key), history.EncodeEvents([]history.Event{{ID: history.NoID, Body: u}}))
	if history.IsMessageRequest(u.Request) {
		return keepFirstReply(s, a, u, refused)
	}
	return nil
}

func setUpdate(s Store, key []byte, u Update) {
	c := pack.NewRecord(48, 3)
	u.fields(c)
	s.Set(key, c.W.Bytes())
}

// RefuseUpdate removes an update that the code refused from the messages of an instance, and
// remembers the reply. The caller writes the record: with [ApplyTurn], or with [SaveRecord] if
// the turn has nothing to record.
func RefuseUpdate(s Store, a Address, r *Record, m *InboxMessage, failure *history.Failure) (*history.UpdateCompleted, error) {
	u := m.Event.Body.(*history.UpdateRequested)
	reply := &history.UpdateCompleted{Request: u.Request, Sent: u.Sent, Name: u.Name, Failure: failure}
	if err := RecordReply(s, a, r.keyForm(), r.StartedAs(), reply, true); err != nil {
		return nil, err
	}
	if r.guard != nil {
		if err := newGuarded(s, a, r, Turn{}, &Effects{}).claimReply(history.NoID, reply); err != nil {
			return nil, err
		}
	}
	return reply, deleteSource(s, a, r, m)
}

// WithdrawUpdate deletes all traces of an update that its run has not seen, so that its request is new again. It does so
// only if the request has an answer besides, which those with a start or a message ID have, and has not started
// the run. until is as for [ReadReceipt].
func WithdrawUpdate(s Store, a Address, u *history.UpdateRequested, until time.Time) (bool, error) {
	key := updateKey(a, ByMinute, u.Sent, u.Request)
	if reply, err := s.Get(rows.PieceKey(replyKey(key), 0)); err != nil || reply != nil { // from before a rewind
		return false, err
	}
	if history.IsMessageRequest(u.Request) {
		if ok, err := withdrawReceipt(s, a, u, until); !ok {
			return false, err
		}
	} else {
		if answer, err := ReadAnswer(s, a, ByMinute, u.Request, u.Sent); answer == nil || answer.Started {
			return false, err
		}
		s.Delete(requestKey(a, TableAnswers, ByMinute, u.Sent, u.Request, 0))
	}
	s.Delete(key)
	s.Delete(updateKey(a, ByTime, u.Sent, u.Request))
	return true, nil
}

// ReadUpdate returns what is remembered of an update, or nil.
func ReadUpdate(r Reader, a Address, request string, sent time.Time) (*Update, error) {
	key := updateKey(a, ByTime, sent, request) // first, because the reply stands where the update was accepted
	value, err := r.Get(key)
	if err == nil && value == nil {
		key = updateKey(a, ByMinute, sent, request)
		value, err = r.Get(key)
	}
	if err != nil || value == nil {
		return nil, err
	}
	u, err := decodeUpdate(value)
	if err == nil && u.Done {
		err = readReply(r, key, u)
	}
	if err != nil {
		return nil, fmt.Errorf("read update %q of %s: %w", request, a, err)
	}
	return u, nil
}

func readReply(r Reader, update []byte, u *Update) error {
	data, err := rows.Read(r, replyKey(update))
	if err != nil || data == nil {
		return err
	}
	reply, err := decodeReply(data)
	if err == nil {
		u.Result, u.Failure = reply.Result, reply.Failure
	}
	return err
}

func decodeUpdate(value []byte) (*Update, error) {
	u := &Update{}
	c := pack.OpenRecord(value)
	u.fields(c)
	return u, c.Close()
}

func (u *Update) fields(c *pack.Codec) {
	pack.Text(c, &u.FirstExecution)
	c.Bool(&u.Done)
	c.Bool(&u.Refused)
}

func decodeReply(data []byte) (*history.UpdateCompleted, error) {
	e, err := rows.DecodeEvent(data)
	if err != nil {
		return nil, err
	}
	if u, ok := e.Body.(*history.UpdateCompleted); ok {
		return u, nil
	}
	return nil, fmt.Errorf("%w: %s is not the reply to an update", pack.ErrMalformed, history.Describe(e))
}

// OldUpdates returns where the updates are remembered that were first sent before a time, except those of
// the last minute. [ForgetUpdates] deletes them.
func OldUpdates(partition uint32, before time.Time) [2][2][]byte {
	return olderRequests(partition, TableUpdates, before)
}

// updatesPerPage is how many rows of remembered updates [ForgetUpdates] looks at.
const updatesPerPage = 1000

// ForgetUpdates deletes remembered updates with keys from ≤ key < to, with their replies. An update without
// a reply stays while its instance lives, because a client may wait for the reply. There can be many such
// updates, so a call looks only at some, and returns where the next call begins; nil: there is nothing left.
func ForgetUpdates(s Store, from, to []byte) (next []byte, err error) {
	open, next, err := updatesWithoutReply(s, from, to)
	if err != nil {
		return nil, fmt.Errorf("forget updates: %w", err)
	}
	if next != nil {
		to = next
	}
	for _, u := range open {
		r, err := ReadRecord(s, u.of)
		if err != nil {
			return nil, err
		}
		if r == nil || r.Status.Ended() || r.Entity == nil && !r.IsExecution(u.instance) {
			continue
		}
		if err := rows.DeleteAll(s, from, u.key); err != nil {
			return nil, err
		}
		from = append(u.key, 0)
	}
	return next, rows.DeleteAll(s, from, to)
}

// openUpdate is an update without a reply.
type openUpdate struct {
	key      []byte
	of       Address
	instance history.ExecutionID // the first one
}

// updatesWithoutReply reads a page of remembered updates. next is the key behind it, or nil.
func updatesWithoutReply(s Store, from, to []byte) (open []openUpdate, next []byte, err error) {
	rows := 0
	err = Scan(s, from, to, func(key, value []byte) (bool, error) {
		if rows++; rows > updatesPerPage {
			next = bytes.Clone(key)
			return false, nil
		}
		a, _, _, reply, err := parseUpdateKey(key)
		if err != nil || len(reply) > 0 {
			return true, err
		}
		u, err := decodeUpdate(value)
		if err == nil && !u.Done {
			open = append(open, openUpdate{bytes.Clone(key), a, u.FirstExecution})
		}
		return true, err
	})
	return open, next, err
}

// parseUpdateKey reads the key of a remembered update, or of a piece of its reply. Then reply
// is not empty.
func parseUpdateKey(key []byte) (a Address, sent time.Time, request string, reply []byte, err error) {
	a, sent, rest, err := parseRequestKey(key)
	if err != nil {
		return a, sent, "", nil, err
	}
	request, reply, err = rows.CutText(rest)
	return a, sent, request, reply, err
}
