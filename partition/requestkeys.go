package partition

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/partition/internal/rows"
)

// What is remembered of requests has keys that begin with the minute in which the request was first
// sent. So everything older than a minute is one range. Then comes the instance, so that a purge finds
// what is remembered of requests to one instance: it looks once into each minute.
//
// Before format level 3, the keys began with the exact time. These times have the highest bit set, and
// minutes do not, so both forms can be in a table.

// KeyForm says how the keys of what is remembered of requests begin.
type KeyForm uint8

const (
	// ByTime is the form before format level 3. A purge does not find such rows; they are deleted when
	// they are too old.
	ByTime KeyForm = iota
	// ByMinute is the form of keys that a purge can find.
	ByMinute
)

// keyForm returns the form for requests to an instance. Instances are listed from format level 3 on.
func (r *Record) keyForm() KeyForm {
	if r.Listing == NotListed && r.Entity == nil {
		return ByTime
	}
	return ByMinute
}

// minuteBytes is the length of a minute in a key, timeBytes that of a time.
const (
	minuteBytes = 4
	timeBytes   = 8
)

// appendMinute appends the minute of a time, counted from 1970. Requests from before 1970 are refused,
// and those from after the year 6000 too.
func appendMinute(key []byte, t time.Time) []byte {
	return binary.BigEndian.AppendUint32(key, uint32(min(max(t.Unix()/60, 0), 1<<31-1)))
}

// requestKey is the key of what is remembered of a request to an instance, with room for extra more
// bytes.
func requestKey(a Address, t Table, form KeyForm, sent time.Time, request string, extra int) []byte {
	key := rows.TableKey(a.Partition, t, minuteBytes+timeBytes+len(rows.Path(a))+len(request)+extra)
	if form == ByTime {
		key = append(rows.AppendTime(key, sent), rows.Path(a)...)
	} else {
		key = append(appendMinute(key, sent), rows.Path(a)...)
		key = rows.AppendTime(key, sent)
	}
	return append(key, request...)
}

// parseRequestKey reads a key that requestKey made. rest begins with the request.
func parseRequestKey(key []byte) (a Address, sent time.Time, rest []byte, err error) {
	if len(key) < rows.TableHeader+timeBytes {
		return a, sent, nil, rows.ErrShortKey
	}
	partition, b := binary.BigEndian.Uint32(key), key[rows.TableHeader:]
	if b[0]&0x80 != 0 {
		a, rest, err = rows.CutAddress(partition, b[timeBytes:])
		return a, rows.TimeOfKey(b), rest, err
	}
	a, rest, err = rows.CutAddress(partition, b[minuteBytes:])
	if err == nil && len(rest) < timeBytes {
		err = fmt.Errorf("%w: it has no time behind the instance", rows.ErrShortKey)
	}
	if err != nil {
		return a, sent, nil, err
	}
	return a, rows.TimeOfKey(rest), rest[timeBytes:], nil
}

// olderRequests returns the ranges of keys of requests that were first sent before a time. Those of the
// last minute are left out.
func olderRequests(partition uint32, t Table, before time.Time) (ranges [2][2][]byte) {
	from, _ := TableRange(partition, t)
	byTime := append(bytes.Clone(from), 0x80)
	return [2][2][]byte{
		{from, appendMinute(bytes.Clone(from), before)},
		{byTime, rows.AppendTime(bytes.Clone(from), before)},
	}
}

// forgetRequestsTo deletes what a table remembers of requests to an instance that were first sent since a
// time. It returns when the newest of them was first sent; zero: there were none.
func forgetRequestsTo(s Store, a Address, t Table, since time.Time) (newest time.Time, err error) {
	table, _ := TableRange(a.Partition, t)
	for minute := appendMinute(bytes.Clone(table), since); ; minute = rows.PrefixEnd(minute) {
		if p, ok := s.(*planner); ok {
			minute, err = p.batch.usedMinute(s, minute)
		} else {
			minute, err = usedMinute(s, minute)
		}
		if minute == nil || err != nil {
			return newest, err
		}
		from, found := slices.Concat(minute, []byte(rows.Path(a))), false
		err = Scan(s, from, rows.PrefixEnd(from), func(key, _ []byte) (bool, error) {
			_, sent, _, err := parseRequestKey(key)
			newest, found = sent, true
			return true, err
		})
		if found && err == nil {
			err = rows.DeleteAll(s, from, rows.PrefixEnd(from))
		}
		if err != nil {
			return newest, err
		}
	}
}

// usedMinute returns the prefix of the first minute that has rows, from a key on; nil: its table has none.
// It passes all deleted rows on its way, which are many during retention.
func usedMinute(r Reader, from []byte) (minute []byte, err error) {
	err = r.Scan(from, append(bytes.Clone(from[:rows.TableHeader]), 0x80), func(key, _ []byte) bool {
		minute = bytes.Clone(key[:rows.TableHeader+minuteBytes])
		return false
	})
	return minute, err
}
