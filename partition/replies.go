package partition

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

// The reply to an update with a message ID stays as long as its receipt. But it has data of users, so its key names
// the instance, behind the day, and a purge deletes it. The row whose key ends there counts the bytes of that day.

const (
	// maxKeptReplyBytes bounds one reply, and maxKeptDayBytes those of one instance and day.
	maxKeptReplyBytes = 64 << 10
	maxKeptDayBytes   = 8 << 20
	// smallReplyBytes is the size up to which a reply is always kept, and not counted.
	smallReplyBytes = 256

	// messageMark begins the request ID of a message with an ID. Those of other requests are ASCII.
	messageMark = "§"
)

// MessageRequest returns the request ID that all copies of a message with an ID have.
func MessageRequest(kind history.Kind, name, id string) string {
	hash := sha256.Sum256(fmt.Appendf(nil, "%d %d %s%s", kind, len(name), name, id))
	return messageMark + hex.EncodeToString(hash[:receiptHashBytes])
}

// IsMessageRequest reports whether [MessageRequest] has made a request ID.
func IsMessageRequest(request string) bool { return strings.HasPrefix(request, messageMark) }

// keptReply is a row of [TableReplies].
type keptReply struct {
	event   []byte // empty: there is no reply yet
	refused bool
	bytes   int // only in the row that counts
}

func (k *keptReply) fields(c *pack.Codec) {
	pack.Binary(c, &k.event)
	c.Bool(&k.refused)
	pack.Number(c, &k.bytes)
}

func (k keptReply) encode() []byte {
	c := pack.NewRecord(16+len(k.event), 3)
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
	return binary.BigEndian.AppendUint32(tableKey(partition, TableReplies, dayBytes), day)
}

func (a Address) repliesKey(day uint32) []byte {
	return append(repliesOfDay(a.Partition, day), a.path...)
}

func (a Address) keptReplyKey(request string, sent time.Time) []byte {
	return append(appendTime(a.repliesKey(dayOf(sent)), sent), request...)
}

// ExpectReply notes that an update with a message ID was accepted. That tells a reply that never came from one that
// was purged.
func ExpectReply(s Store, a Address, request string, sent time.Time) error {
	key := a.keptReplyKey(request, sent)
	_, found, err := readKeptReply(s, key)
	if err == nil && !found {
		s.Set(key, keptReply{}.encode())
	}
	return err
}

// keepFirstReply stores the first reply to an update with a message ID, or why there is no room for it.
func keepFirstReply(s Store, a Address, u *history.UpdateCompleted, refused bool) error {
	key, sumKey := a.keptReplyKey(u.Request, u.Sent), a.repliesKey(dayOf(u.Sent))
	if before, _, err := readKeptReply(s, key); err != nil || len(before.event) > 0 {
		return err
	}
	reply := &history.UpdateCompleted{Result: u.Result, Failure: u.Failure}
	if size := len(u.Result) + u.Failure.Bytes(); size > smallReplyBytes {
		sum, _, err := readKeptReply(s, sumKey)
		switch sum.bytes += size; {
		case err != nil:
			return err
		case size > maxKeptReplyBytes:
			reply.Result, reply.Failure = nil, replyGone(fmt.Sprintf("it had %d bytes, and at most %d are kept", size, maxKeptReplyBytes))
		case sum.bytes > maxKeptDayBytes:
			reply.Result, reply.Failure = nil, replyGone(fmt.Sprintf("an instance keeps at most %d bytes of replies a day", maxKeptDayBytes))
		default:
			s.Set(sumKey, sum.encode())
		}
	}
	s.Set(key, keptReply{event: history.EncodeEvents([]history.Event{{ID: history.NoID, Body: reply}}), refused: refused}.encode())
	return nil
}

func replyGone(why string) *history.Failure {
	return &history.Failure{
		Type: history.FailureReplyGone, NonRetriable: true,
		Message: "an update with this message ID came before, and its reply is gone: " + why,
	}
}

// ReadUpdateByReceipt is [ReadUpdate] for an update that has left a receipt. It never returns nil without an error.
func ReadUpdateByReceipt(r Reader, a Address, request string, receipt *Receipt) (*Update, error) {
	if u, err := ReadUpdate(r, a, request, receipt.Sent); err != nil || u != nil {
		return u, err
	}
	u := &Update{FirstExecution: receipt.Execution}
	switch k, found, err := readKeptReply(r, a.keptReplyKey(request, receipt.Sent)); {
	case err != nil:
		return nil, err
	case !found:
		u.Done, u.Failure = true, replyGone("the instance was purged")
	case len(k.event) == 0: // an update without a reply is forgotten only after the end
		u.Done, u.Failure = true, &history.Failure{Type: history.FailureEnded, Message: "the orchestration ended before it replied", NonRetriable: true}
	default:
		reply, err := decodeReply(k.event)
		if err != nil {
			return nil, fmt.Errorf("read the kept reply to update %q of %s: %w", request, a, err)
		}
		u.Done, u.Refused, u.Result, u.Failure = true, k.refused, reply.Result, reply.Failure
	}
	return u, nil
}

// withdrawReceipt is the part of [WithdrawUpdate] for a message ID.
func withdrawReceipt(s Store, a Address, u *history.UpdateRequested, until time.Time) (bool, error) {
	key := a.keptReplyKey(u.Request, u.Sent)
	if k, found, err := readKeptReply(s, key); !found || len(k.event) > 0 {
		return false, err
	}
	if receipt, err := ReadReceipt(s, a, u.Request, u.Sent, u.Sent, until); receipt == nil || receipt.Started {
		return false, err
	}
	for day := dayOf(u.Sent); day <= dayOf(until); day++ {
		s.Delete(append(receiptsOfDay(a.Partition, day), a.receiptName(u.Request)...))
	}
	s.Delete(key)
	return true, nil
}

// purgeReplies deletes the kept replies of an instance. It looks once into each day that has any.
func purgeReplies(s Store, a Address) error {
	from, end := TableRange(a.Partition, TableReplies)
	for {
		var first []byte
		err := s.Scan(from, end, func(key, _ []byte) bool {
			first = bytes.Clone(key)
			return false
		})
		if err != nil || first == nil {
			return err
		}
		day := binary.BigEndian.Uint32(first[tableHeader:])
		if err := deleteAll(s, a.repliesKey(day), prefixEnd(a.repliesKey(day))); err != nil {
			return err
		}
		from = repliesOfDay(a.Partition, day+1)
	}
}

func (c *checker) checkReplies(r Reader) error {
	from, to := TableRange(c.partition, TableReplies)
	return Scan(r, from, to, func(key, value []byte) (bool, error) {
		_, err := describeKeptReply(key, value)
		return true, err
	})
}

func describeKeptReply(key, value []byte) (string, error) {
	if len(key) < tableHeader+dayBytes {
		return "", errShortKey
	}
	a, rest, err := parseAddress(binary.BigEndian.Uint32(key), key[tableHeader+dayBytes:])
	if err != nil {
		return "", err
	}
	k, err := decodeKeptReply(value)
	if len(rest) < timeBytes {
		return fmt.Sprintf("replies %s bytes=%d", a, k.bytes), err
	}
	if err == nil && len(k.event) > 0 {
		_, err = decodeReply(k.event)
	}
	return fmt.Sprintf("replies %s %s %s done=%t refused=%t", a, clockText(timeOfKey(rest)), rest[timeBytes:], len(k.event) > 0, k.refused), err
}
