package partition

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The key of a receipt continues with a day, the slot of the instance, and a hash of task hub, instance and
// request. So all old receipts are one range, and a purge need not find them: they name no instance.

// Receipt is the answer to a request that may be repeated for days.
type Receipt struct {
	Sent time.Time // when the request was first sent
	Answer
	Sum  []byte // the [EventSum] of an event with a message ID
	lost int64  // how many repetitions a loss lets through; see undelivered.go
}

const (
	dayBytes         = 4
	receiptHashBytes = 16
)

// dayOf returns the day of a time, counted from 1970.
func dayOf(t time.Time) uint32 { return uint32(min(max(t.Unix()/(24*60*60), 0), 1<<31-1)) }

func receiptsOfDay(partition, day uint32) []byte {
	return binary.BigEndian.AppendUint32(rows.TableKey(partition, TableReceipts, dayBytes+2+receiptHashBytes), day)
}

// receiptName returns the end of a receipt's key.
func receiptName(a Address, request string) []byte {
	hash := sha256.Sum256([]byte(rows.Path(a) + request))
	return append([]byte(rows.Path(a)[:2]), hash[:receiptHashBytes]...)
}

// SetReceipt stores the receipt for a request at the time now.
func SetReceipt(s Store, a Address, request string, now time.Time, r Receipt) {
	s.Set(append(receiptsOfDay(a.Partition, max(dayOf(now), dayOf(r.Sent))), receiptName(a, request)...), r.encode())
}

// DeleteReceipts deletes the receipts of a request in the days from since to until.
func DeleteReceipts(s Store, a Address, request string, since, until time.Time) {
	deleteReceipts(s, a, &history.UpdateRequested{Request: request, Sent: since}, until)
}

// RenewReceipt gives a receipt, which is in one of the days from since to until, the time of a later copy of its request.
func RenewReceipt(s Store, a Address, request string, r Receipt, sent, now, since, until time.Time) {
	DeleteReceipts(s, a, request, since, until)
	r.Sent = sent
	SetReceipt(s, a, request, now, r)
}

// ReadReceipt returns the receipt that answers a request, or nil. It looks into the days from since to until.
//
// A success answers each copy of the request. A refusal answers those that were not first sent later. So a copy
// that was delayed cannot contradict the refusal, but the sender can try again.
func ReadReceipt(r Reader, a Address, request string, sent, since, until time.Time) (found *Receipt, err error) {
	name := receiptName(a, request)
	for day := dayOf(since); day <= dayOf(until); day++ {
		value, err := r.Get(append(receiptsOfDay(a.Partition, day), name...))
		if err != nil {
			return nil, err
		}
		if value == nil {
			continue
		}
		receipt, err := decodeReceipt(value)
		switch {
		case err != nil:
			return nil, fmt.Errorf("read receipt for request %q: %w", request, err)
		case receipt.Code == 0:
			return receipt, nil
		case !sent.After(receipt.Sent):
			found = receipt
		}
	}
	return found, nil
}

// ForgetReceipts deletes the receipts and replies of the days that ended before a time. The same entry must write a partition
// clock from which requests of that time are refused.
func ForgetReceipts(s Store, partition uint32, before time.Time) error {
	if err := rows.DeleteAll(s, repliesOfDay(partition, 0), repliesOfDay(partition, dayOf(before))); err != nil {
		return err
	}
	return rows.DeleteAll(s, receiptsOfDay(partition, 0), receiptsOfDay(partition, dayOf(before)))
}

func (x *Receipt) encode() []byte {
	c := pack.NewRecord(72, pack.Count(4, len(x.Sum) > 0, x.lost > 0))
	x.fields(c)
	return c.W.Bytes()
}

func decodeReceipt(value []byte) (*Receipt, error) {
	r := &Receipt{}
	c := pack.OpenRecord(value)
	r.fields(c)
	return r, c.Close()
}

func (x *Receipt) fields(c *pack.Codec) {
	c.Time(&x.Sent)
	pack.Number(c, &x.Code)
	pack.Text(c, &x.Execution)
	c.Bool(&x.Started)
	pack.Binary(c, &x.Sum)
	pack.Number(c, &x.lost)
}

// parseReceiptKey returns the day of a receipt, and what [receiptName] has returned.
func parseReceiptKey(key []byte) (day uint32, name []byte, err error) {
	if want := rows.TableHeader + dayBytes + 2 + receiptHashBytes; len(key) != want {
		return 0, nil, fmt.Errorf("key has %d bytes, not %d", len(key), want)
	}
	return binary.BigEndian.Uint32(key[rows.TableHeader:]), key[rows.TableHeader+dayBytes:], nil
}

// checkReceipts verifies the receipts. A request may succeed again when its first receipt is out of sight.
func (c *checker) checkReceipts(r Reader) error {
	const daysInSight = uint32(history.ReceiptAge / (24 * time.Hour))
	succeeded := make(map[string]uint32) // the day, by name
	from, to := TableRange(c.partition, TableReceipts)
	return Scan(r, from, to, func(key, value []byte) (bool, error) {
		day, name, err := parseReceiptKey(key)
		if err != nil {
			return false, fmt.Errorf("read receipt %x: %w", key, err)
		}
		receipt, err := decodeReceipt(value)
		if err != nil {
			return false, fmt.Errorf("read receipt %x: %w", key, err)
		}
		if day < dayOf(receipt.Sent) {
			c.bad("%s is stored under a day before its request was sent", Describe(key, nil))
		}
		if before, ok := succeeded[string(name)]; ok && day-before < daysInSight {
			c.bad("%s answers a request that had succeeded before", Describe(key, nil))
		}
		if receipt.Code == 0 {
			succeeded[string(name)] = day
		}
		return true, nil
	})
}

func describeReceipt(key, value []byte) (string, error) {
	day, name, err := parseReceiptKey(key)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("receipts %s %x", time.Unix(int64(day)*24*60*60, 0).UTC().Format(time.DateOnly), name[2:])
	if value == nil {
		return text, nil
	}
	r, err := decodeReceipt(value)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s: code=%d execution=%s started=%t", text, r.Code, r.Execution, r.Started), nil
}
