package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The reply to an update with a message ID stays as long as its receipt. But it has data of users, so its key names
// the instance, behind the day, and a purge deletes it. The rows whose keys end with the day, or with the instance,
// count the bytes below them.

const (
	// These bound the replies of one day.
	maxInstanceReplyBytes, maxPartitionReplyBytes = 32 << 20, 256 << 20
	// smallReplyBytes is the size up to which a reply is always kept, and not counted.
	smallReplyBytes = 256
)

// keptReply is a row of [rows.TableReplies].
type keptReply struct {
	event   []byte // empty: there is no reply yet
	refused bool
	bytes   int  // in a row that counts; or of a result that follows in pieces
	seen    bool // the code had the update before a rewind
}

func (k *keptReply) fields(c *pack.Codec) {
	pack.Binary(c, &k.event)
	c.Bool(&k.refused)
	pack.Number(c, &k.bytes)
	c.Bool(&k.seen)
}

func (k keptReply) encode() []byte {
	c := pack.NewRecord(16+len(k.event), pack.Count(3, k.seen))
	k.fields(c)
	return c.W.Bytes()
}

// decodeKeptReply returns the zero value for a missing row.
func decodeKeptReply(value []byte) (k keptReply, err error) {
	if value == nil {
		return k, nil
	}
	c := pack.OpenRecord(value)
	k.fields(c)
	err = c.Close()
	return k, err
}

func readKeptReply(r Reader, key []byte) (k keptReply, found bool, err error) {
	value, err := r.Get(key)
	if err == nil {
		k, err = decodeKeptReply(value)
	}
	if err != nil {
		return k, false, fmt.Errorf("read a kept reply: %w", err)
	}
	return k, value != nil, nil
}

func repliesOfDay(partition, day uint32) []byte {
	return binary.BigEndian.AppendUint32(rows.TableKey(partition, rows.TableReplies, dayBytes), day)
}

func repliesKey(a Address, day uint32) []byte {
	return append(repliesOfDay(a.Partition, day), rows.Path(a)...)
}

func keptReplyKey(a Address, request string, sent time.Time) []byte {
	return append(rows.AppendTime(repliesKey(a, dayOf(sent)), sent), request...)
}

// ExpectReply notes that an update with a message ID was accepted. That tells a reply that never came from one that
// was purged.
func ExpectReply(s Store, a Address, request string, sent time.Time) error {
	key := keptReplyKey(a, request, sent)
	_, found, err := readKeptReply(s, key)
	if err == nil && !found {
		s.Set(key, keptReply{}.encode())
	}
	return err
}

// readFinalReply also reports whether the kept reply to an update must stay. A rewind can take back only a failure.
func readFinalReply(r Reader, key []byte) (k keptReply, final bool, err error) {
	if k, _, err = readKeptReply(r, key); err != nil || len(k.event) == 0 {
		return k, false, err
	}
	reply, err := decodeReply(k.event)
	return k, err == nil && (reply.Failure == nil || reply.Failure.Type == history.FailureReplyGone), err
}

// keepFirstReply stores the reply to an update with a message ID, or why there is no room for it.
func keepFirstReply(s Store, a Address, u *history.UpdateCompleted, refused bool) (err error) {
	key := keptReplyKey(a, u.Request, u.Sent)
	old, final, err := readFinalReply(s, key)
	if err != nil || final {
		return err
	}
	k, reply, noRoom := keptReply{refused: refused}, &history.UpdateCompleted{Result: u.Result, Failure: u.Failure}, ""
	k.seen = old.seen || len(old.event) > 0 && !old.refused
	switch size := len(u.Result) + u.Failure.Bytes(); {
	case u.Failure != nil && size > rows.UnsplitBytes: // pieces cannot be replaced in one entry
		noRoom = fmt.Sprintf("it was an error of %d bytes, and at most %d are kept", size, rows.UnsplitBytes)
	case size > smallReplyBytes && (u.Failure == nil || u.Failure.Type != history.FailureNoHandler):
		noRoom, err = countReply(s, a, dayOf(u.Sent), size)
	case size > smallReplyBytes: // it may be repeated without end
		reply.Failure = &history.Failure{Type: u.Failure.Type, Message: "the orchestration had no handler for the update"}
	}
	switch {
	case err != nil:
		return err
	case noRoom != "":
		reply.Result, reply.Failure = nil, replyGone(noRoom)
	case len(u.Result) > rows.UnsplitBytes:
		rows.Set(s, replyKey(key), u.Result)
		reply.Result, k.bytes = nil, len(u.Result)
	}
	k.event = history.EncodeEvents([]history.Event{{ID: history.NoID, Body: reply}})
	s.Set(key, k.encode())
	return nil
}

// countReply adds a size to the counts of a day, or says why there is no room for it.
func countReply(s Store, a Address, day uint32, size int) (noRoom string, _ error) {
	own, _, err1 := readKeptReply(s, repliesKey(a, day))
	all, _, err2 := readKeptReply(s, repliesOfDay(a.Partition, day))
	switch own.bytes, all.bytes = own.bytes+size, all.bytes+size; {
	case err1 != nil || err2 != nil:
		return "", errors.Join(err1, err2)
	case own.bytes > maxInstanceReplyBytes:
		return fmt.Sprintf("an instance keeps at most %d bytes of replies a day", maxInstanceReplyBytes), nil
	case all.bytes > maxPartitionReplyBytes && size > 0:
		return fmt.Sprintf("a partition keeps at most %d bytes of replies a day", maxPartitionReplyBytes), nil
	}
	s.Set(repliesKey(a, day), own.encode())
	s.Set(repliesOfDay(a.Partition, day), all.encode())
	return "", nil
}

func replyGone(why string) *history.Failure {
	return &history.Failure{
		Type: history.FailureReplyGone, NonRetriable: true,
		Message: "an update with this message ID came before, and its reply is gone: " + why,
	}
}

// ReadUpdateByReceipt is [ReadUpdate] for an update that has left a receipt. It never returns nil without an error.
func ReadUpdateByReceipt(r Reader, a Address, request string, receipt *Receipt) (*Update, error) {
	key, u := keptReplyKey(a, request, receipt.Sent), &Update{FirstExecution: receipt.Execution}
	switch k, found, err := readKeptReply(r, key); {
	case err != nil:
		return nil, err
	case !found:
		u.Done, u.Failure = true, replyGone("the instance was purged")
	case len(k.event) == 0: // an update without a reply is forgotten only after the end
		u.Done, u.Failure = true, &history.Failure{Type: history.FailureEnded, Message: "the orchestration ended before it replied", NonRetriable: true}
	default:
		reply, err := decodeReply(k.event)
		if err == nil && k.bytes > 0 {
			reply.Result, err = rows.Read(r, replyKey(key))
		}
		if err != nil {
			return nil, fmt.Errorf("read the kept reply to update %q of %s: %w", request, a, err)
		}
		u.Done, u.Refused, u.Result, u.Failure = true, k.refused, reply.Result, reply.Failure
	}
	if u.Failure != nil { // the update may be open, also again after a rewind
		if recent, err := ReadUpdate(r, a, request, receipt.Sent); err != nil || recent != nil && (recent.Done || receipt.Code == 0) {
			return recent, err
		}
	}
	return u, nil
}

// reopenedUpdates returns the updates with a message ID that have no reply in the rest of the history.
func (w *rewinding) reopenedUpdates() []*history.UpdateRequested {
	return slices.DeleteFunc(withoutReply(w.Past.Rows[:w.Cut]), func(u *history.UpdateRequested) bool {
		return w.forked || !history.IsMessageRequest(u.Request) || w.isRefused(u)
	})
}

// withoutReply returns the updates that have no reply in some rows of a history.
func withoutReply(rows [][]history.Event) (open []*history.UpdateRequested) {
	replied := map[string]bool{}
	for _, events := range slices.Backward(rows) {
		for _, e := range slices.Backward(events) {
			switch u := e.Body.(type) {
			case *history.UpdateCompleted:
				replied[u.Request] = true
			case *history.UpdateRequested:
				if !replied[u.Request] {
					open = append(open, u)
				}
			}
		}
	}
	return open
}

// movableUpdate came with a start and without a message ID, and has no reply. [WithdrawUpdate] would free it.
type movableUpdate struct {
	*history.UpdateRequested
	answer Answer
}

// movableUpdates returns those in the history.
func (w *rewinding) movableUpdates(s Reader) (all []movableUpdate, _ error) {
	for _, u := range slices.DeleteFunc(withoutReply(w.Past.Rows), w.isRefused) {
		if answer, err := ReadAnswer(s, w.a, ByMinute, u.Request, u.Sent); err != nil {
			return nil, err
		} else if answer != nil && !answer.Started {
			all = append(all, movableUpdate{u, *answer})
		}
	}
	return all, nil
}

// markSeenUpdates keeps the updates that a rewind gives to the code again from going to another run, which would repeat
// their effects. A row with a reply may be large, so [keepFirstReply] marks it when it replaces it.
func (w *rewinding) markSeenUpdates() error {
	for _, u := range w.movable {
		u.answer.Started = true // which ties an update to its run
		SetAnswer(w, w.a, ByMinute, u.Request, u.Sent, u.answer)
	}
	seen := w.reopenedUpdates() // they return to the inbox if the code continues as new
	for _, events := range w.Past.Rows[w.Cut:] {
		for _, e := range events {
			if u, ok := e.Body.(*history.UpdateRequested); ok && history.IsMessageRequest(u.Request) {
				seen = append(seen, u)
			}
		}
	}
	for _, u := range seen {
		key := keptReplyKey(w.a, u.Request, u.Sent)
		if k, found, err := readKeptReply(w, key); err != nil {
			return err
		} else if found && len(k.event) == 0 {
			w.Set(key, keptReply{seen: true}.encode())
		}
	}
	return nil
}

// FreeMessageID turns the receipt of an update that no handler has got into a refusal with a code, so that a later
// call can use the ID. sameRun sets [Answer].Started, as does an update that the code had before a rewind.
// until is as for [ReadReceipt].
func FreeMessageID(s Store, a Address, u *history.UpdateRequested, code uint8, sameRun bool, until time.Time) error {
	if !history.IsMessageRequest(u.Request) {
		return nil
	}
	k, final, err := readFinalReply(s, keptReplyKey(a, u.Request, u.Sent))
	if err != nil || final {
		return err
	}
	return changeReceipt(s, a, u, until, func(r *Receipt) { r.Code, r.Started = code, r.Started || sameRun || k.seen })
}

// changeReceipt changes the receipt of an update, if it still has one.
func changeReceipt(s Store, a Address, u *history.UpdateRequested, until time.Time, change func(*Receipt)) error {
	receipt, err := ReadReceipt(s, a, u.Request, u.Sent, u.Sent, until)
	if receipt == nil || !receipt.Sent.Equal(u.Sent) {
		return err
	}
	change(receipt)
	deleteReceipts(s, a, u, until)
	SetReceipt(s, a, u.Request, u.Sent, *receipt)
	return nil
}

func deleteReceipts(s Store, a Address, u *history.UpdateRequested, until time.Time) {
	for day := dayOf(u.Sent); day <= dayOf(until); day++ {
		s.Delete(append(receiptsOfDay(a.Partition, day), receiptName(a, u.Request)...))
	}
}

// withdrawReceipt is the part of [WithdrawUpdate] for a message ID.
func withdrawReceipt(s Store, a Address, u *history.UpdateRequested, until time.Time) (bool, error) {
	key := keptReplyKey(a, u.Request, u.Sent)
	if k, found, err := readKeptReply(s, key); !found || len(k.event) > 0 || k.seen {
		return false, err
	}
	if receipt, err := ReadReceipt(s, a, u.Request, u.Sent, u.Sent, until); receipt == nil || receipt.Started {
		return false, err
	}
	deleteReceipts(s, a, u, until)
	s.Delete(key)
	return true, nil
}

// PurgeReplies deletes the kept replies of an instance. It looks once into each day that has any.
func PurgeReplies(s Store, a Address) error {
	from, end := TableRange(a.Partition, rows.TableReplies)
	for {
		var first []byte
		err := s.Scan(from, end, func(key, _ []byte) bool {
			first = bytes.Clone(key)
			return false
		})
		if err != nil || first == nil {
			return err
		}
		day := binary.BigEndian.Uint32(first[rows.TableHeader:])
		own, counted, err := readKeptReply(s, repliesKey(a, day))
		if counted {
			_, err = countReply(s, a, day, -own.bytes)
		}
		if err := errors.Join(err, rows.DeleteAll(s, repliesKey(a, day), rows.PrefixEnd(repliesKey(a, day)))); err != nil {
			return err
		}
		from = repliesOfDay(a.Partition, day+1)
	}
}

func (c *checker) checkReplies(r Reader) error {
	from, to := TableRange(c.partition, rows.TableReplies)
	return Scan(r, from, to, func(key, value []byte) (bool, error) {
		_, err := describeKeptReply(key, value)
		return true, err
	})
}

func describeKeptReply(key, value []byte) (string, error) {
	if len(key) < rows.TableHeader+dayBytes {
		return "", rows.ErrShortKey
	}
	if len(key) == rows.TableHeader+dayBytes {
		k, err := decodeKeptReply(value)
		return fmt.Sprintf("replies bytes=%d", k.bytes), err
	}
	a, rest, err := rows.CutAddress(binary.BigEndian.Uint32(key), key[rows.TableHeader+dayBytes:])
	if err != nil {
		return "", err
	}
	if n := len(rest) - 3; n > timeBytes && rest[n] == 1 { // see [replyKey]
		return fmt.Sprintf("replies %s %s %s piece %d", a, rows.ClockText(rows.TimeOfKey(rest)), rest[timeBytes:n], binary.BigEndian.Uint16(rest[n+1:])), nil
	}
	k, err := decodeKeptReply(value)
	if len(rest) < timeBytes {
		return fmt.Sprintf("replies %s bytes=%d", a, k.bytes), err
	}
	if err == nil && len(k.event) > 0 {
		_, err = decodeReply(k.event)
	}
	return fmt.Sprintf("replies %s %s %s done=%t refused=%t", a, rows.ClockText(rows.TimeOfKey(rest)), rest[timeBytes:], len(k.event) > 0, k.refused), err
}
