package limiters

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A limiter's row in [rows.TableLimiters] has the address of [history.LimiterOwner] as its key. In [rows.TableLimiterKeys], the
// limiter's key and a zero byte follow.

// Address returns the address under which the rows of a limiter stand.
func Address(partition uint32, hub history.TaskHub, name string) rows.Address {
	return rows.NewAddress(partition, hub, history.LimiterOwner(name))
}

// Name returns the name of the limiter at an address.
func Name(a rows.Address) string {
	return strings.TrimPrefix(string(a.ID), string(history.LimiterOwner("")))
}

func limiterKeyKey(a rows.Address, key string) []byte {
	return append(append(rows.Key(a, rows.TableLimiterKeys, len(key)+1), key...), 0)
}

// Read returns a limiter. If it has no row, its Version is 0.
func Read(r rows.Reader, a rows.Address) (l Limiter, err error) {
	value, err := r.Get(rows.Key(a, rows.TableLimiters, 0))
	if err == nil && value != nil {
		l, err = decodeLimiter(value)
	}
	if err != nil {
		return l, fmt.Errorf("read %s: %w", a, err)
	}
	return l, nil
}

// Write writes the row of a limiter.
func Write(s rows.Store, a rows.Address, l Limiter) {
	c := pack.NewRecord(96, pack.Count(12, l.replaced[0] != 0, l.replaced[1] != 0, l.replaced[2] != 0, l.replaced[3] != 0, !l.redeclared.IsZero()))
	l.fields(c)
	s.Set(rows.Key(a, rows.TableLimiters, 0), c.W.Bytes())
}

// Delete deletes a limiter with its keys.
func Delete(s rows.Store, a rows.Address) error {
	s.Delete(rows.Key(a, rows.TableLimiters, 0))
	from := rows.Key(a, rows.TableLimiterKeys, 0)
	return rows.DeleteAll(s, from, rows.PrefixEnd(from))
}

// Scan calls fn with the limiters of the wanted task hubs, in no useful order, until it returns false.
func Scan(r rows.Reader, partition uint32, wanted func(history.TaskHub) bool, fn func(rows.Address, Limiter) bool) error {
	from, to := rows.TableRange(partition, rows.TableLimiters)
	return rows.Scan(r, from, to, func(key, value []byte) (bool, error) {
		a, _, err := rows.ParseAddress(key)
		if err != nil || !wanted(a.Hub) {
			return true, err
		}
		l, err := decodeLimiter(value)
		return err == nil && fn(a, l), err
	})
}

// ReadKey returns a key of a limiter, and whether it has a row.
func ReadKey(r rows.Reader, a rows.Address, key string) (k Key, found bool, err error) {
	value, err := r.Get(limiterKeyKey(a, key))
	if err == nil && value != nil {
		k, err = decodeLimiterKey(value)
	}
	if err != nil {
		return k, false, fmt.Errorf("read key %q of %s: %w", key, a, err)
	}
	return k, value != nil, nil
}

// WriteKey writes the row of a key. Its limiter must have one.
func WriteKey(s rows.Store, a rows.Address, key string, k Key) {
	c := pack.NewRecord(64+12*(len(k.calls)+len(k.units)), 12)
	k.fields(c)
	s.Set(limiterKeyKey(a, key), c.W.Bytes())
}

// DeleteKey deletes the row of a key.
func DeleteKey(s rows.Store, a rows.Address, key string) { s.Delete(limiterKeyKey(a, key)) }

// KeysRange returns the bounds of the rows of a limiter's keys, from one key on.
func KeysRange(a rows.Address, first string) (from, to []byte) {
	return limiterKeyKey(a, first), rows.PrefixEnd(rows.Key(a, rows.TableLimiterKeys, 0))
}

// ParseKey reads a row of [rows.TableLimiterKeys]. With a nil value it reads the key alone.
func ParseKey(rowKey, value []byte) (a rows.Address, key string, k Key, err error) {
	a, rest, err := rows.ParseAddress(rowKey)
	if err == nil {
		key, _, err = rows.CutText(rest)
	}
	if err == nil && value != nil {
		k, err = decodeLimiterKey(value)
	}
	return a, key, k, err
}

func decodeLimiter(value []byte) (l Limiter, err error) {
	c := pack.OpenRecord(value)
	l.fields(c)
	return l, c.Close()
}

func decodeLimiterKey(value []byte) (k Key, err error) {
	c := pack.OpenRecord(value)
	k.fields(c)
	return k, c.Close()
}

func (l *Limiter) fields(c *pack.Codec) {
	pack.Number(c, &l.Version)
	quotaFields(c, &l.Declared.Calls)
	quotaFields(c, &l.Declared.Units)
	pack.Number(c, &l.Declared.Burst)
	c.Time(&l.DeclaredAt)
	rateSettingsFields(c, &l.Set)
	optionalFields(c, &l.hold, 3, holdFields)
	pack.Number(c, &l.opened)
	for i := range l.replaced {
		pack.Number(c, &l.replaced[i])
	}
	c.Time(&l.redeclared)
}

func (k *Key) fields(c *pack.Codec) {
	rateSettingsFields(c, &k.Set)
	optionalFields(c, &k.hold, 3, holdFields)
	pack.Number(c, &k.opened)
	c.Time(&k.slot)
	k.calls.field(c)
	k.units.field(c)
	for _, s := range []*span{&k.callsSpan, &k.unitsSpan} {
		pack.Number(c, &s.length)
		c.Time(&s.until)
	}
}

func quotaFields(c *pack.Codec, q *history.Quota) {
	pack.Number(c, &q.Amount)
	pack.Number(c, &q.Window)
}

func rateSettingsFields(c *pack.Codec, s *history.RateSettings) {
	optionalFields(c, &s.Calls, 2, quotaFields)
	optionalFields(c, &s.Units, 2, quotaFields)
	optionalFields(c, &s.Burst, 1, pack.Number[int64])
}

func holdFields(c *pack.Codec, h *history.Hold) {
	c.Time(&h.Until)
	pack.Text(c, &h.Instance)
	pack.Text(c, &h.Reason)
}

// optionalFields is an array with the fields of a value, or nil.
func optionalFields[T any](c *pack.Codec, v **T, fields int, list func(*pack.Codec, *T)) {
	rows.NestedField(c, *v != nil, fields, func() { list(c, rows.OrNew(v)) })
}

// field is an array with two numbers for each bucket: the time since the bucket before, and the amount.
func (w *window) field(c *pack.Codec) {
	var last int64
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.Array(2 * len(*w))
		for _, b := range *w {
			c.W.Int(b.at - last)
			c.W.Int(b.amount)
			last = b.at
		}
	default:
		n := c.R.Array()
		if n%2 != 0 {
			c.R.Fail("a bucket has no amount")
		}
		for ; n > 0 && c.R.Err() == nil; n -= 2 {
			last += c.R.Int()
			*w = append(*w, bucket{last, c.R.Int()})
		}
	}
}

// Describe returns one line about the row of a limiter, for people. value may be nil.
func Describe(key, value []byte) (string, error) {
	a, _, err := rows.ParseAddress(key)
	text := fmt.Sprintf("limiters %s/%s", a.Hub, Name(a))
	if err != nil || value == nil {
		return text, err
	}
	l, err := decodeLimiter(value)
	d := l.Declared
	return text + ":" + rateSettingsText("", history.RateSettings{Calls: &d.Calls, Units: &d.Units, Burst: &d.Burst}) + rateSettingsText("set-", l.Set) + holdText(l.hold), err
}

// DescribeKey is [Describe] for the row of a key.
func DescribeKey(rowKey, value []byte) (string, error) {
	a, key, k, err := ParseKey(rowKey, value)
	text := fmt.Sprintf("limiter-keys %s/%s %q", a.Hub, Name(a), key)
	if value != nil {
		text += fmt.Sprintf(": calls=%d units=%d%s%s", k.calls.sum(), k.units.sum(), rateSettingsText("set-", k.Set), holdText(k.hold))
	}
	return text, err
}

func rateSettingsText(prefix string, s history.RateSettings) (text string) {
	if q := s.Calls; q != nil {
		text += fmt.Sprintf(" %scalls=%d/%v", prefix, q.Amount, q.Window)
	}
	if q := s.Units; q != nil {
		text += fmt.Sprintf(" %sunits=%d/%v", prefix, q.Amount, q.Window)
	}
	if s.Burst != nil {
		text += fmt.Sprintf(" %sburst=%d", prefix, *s.Burst)
	}
	return text
}

func holdText(h *history.Hold) string {
	switch {
	case h == nil:
		return ""
	case h.Until.IsZero():
		return fmt.Sprintf(" held %q", h.Reason)
	}
	return fmt.Sprintf(" held-until=%s by=%q %q", rows.ClockText(h.Until), h.Instance, h.Reason)
}

// Check verifies that each key has a limiter, and that its windows are in order. It reports violations to bad.
func Check(r rows.Reader, partition uint32, bad func(format string, args ...any)) error {
	known := make(map[rows.Address]bool)
	from, to := rows.TableRange(partition, rows.TableLimiters)
	err := rows.Scan(r, from, to, func(key, value []byte) (bool, error) {
		a, _, err := rows.ParseAddress(key)
		if err != nil {
			return false, err
		}
		l, err := decodeLimiter(value)
		if known[a] = true; err == nil && (l.Version == 0 || l.Rates(&Key{}).Validate() != nil) {
			bad("%s has no version, or invalid rates", a)
		}
		return true, err
	})
	if err != nil {
		return err
	}
	from, to = rows.TableRange(partition, rows.TableLimiterKeys)
	return rows.Scan(r, from, to, func(rowKey, value []byte) (bool, error) {
		a, key, k, err := ParseKey(rowKey, value)
		if err == nil && !known[a] {
			bad("key %q belongs to %s, which has no row", key, a)
		}
		for _, w := range []window{k.calls, k.units} {
			for i, b := range w {
				if b.amount <= 0 || i > 0 && b.at <= w[i-1].at {
					bad("key %q of %s has a bucket that is empty or out of order", key, a)
				}
			}
		}
		return true, err
	})
}
