package partition

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// String returns the status, and "(standing)" if the instance stands still.
func (l Listing) String() string {
	switch {
	case l == NotListed:
		return "not-listed"
	case l == ToBeListed:
		return "to-be-listed"
	case l.Stands():
		return l.Status().String() + "(standing)"
	}
	return l.Status().String()
}

// String returns "hub name status".
func (l List) String() string { return fmt.Sprintf("%s %s %s", l.Hub, l.Name, l.Listing) }

// describeList describes a row of a list.
func describeList(key, value []byte) (string, error) {
	l, p, err := ParseListKey(key)
	text := fmt.Sprintf("listed %s %s %s", l, rows.ClockText(p.Created), p.ID)
	if err == nil && value != nil && l.Listing.Stands() {
		waits, err := decodeWaits(value)
		return fmt.Sprintf("%s waits-for=%v", text, waits), err
	}
	return text, err
}

func describeWait(key []byte) (string, error) {
	hub, w, p, err := ParseWaitKey(key)
	return fmt.Sprintf("waits %s %s %s %s", hub, w, rows.ClockText(p.Created), p.ID), err
}

func describeEnded(key []byte) (string, error) {
	hub, rest, err := rows.CutText(key[rows.TableHeader:])
	if err == nil && len(rest) < 9 {
		err = rows.ErrShortKey
	}
	if err != nil {
		return "", err
	}
	id, _, err := rows.CutText(rest[8:])
	return fmt.Sprintf("ended %s %s %s", hub, rows.ClockText(rows.TimeOfKey(rest[:8])), id), err
}

func describeTally(key, value []byte) (string, error) {
	if len(key) <= rows.TableHeader {
		return "", rows.ErrShortKey
	}
	t, err := DecodeTally(value)
	if err != nil {
		return "", err
	}
	if Table(key[rows.TableHeader]) == TableListed {
		l, _, err := parseList(key[rows.TableHeader+1:])
		text := fmt.Sprintf("tallies %s: %d", l, t.Rows)
		if t.Bytes != 0 {
			text += fmt.Sprintf(", %d bytes", t.Bytes)
		}
		return text, err
	}
	hub, rest, err := rows.CutText(key[rows.TableHeader+1:])
	if err == nil && Table(key[rows.TableHeader]) == TableEntityStates {
		return fmt.Sprintf("tallies %s entities: %d bytes", hub, t.Bytes), nil
	}
	if err == nil && Table(key[rows.TableHeader]) == rows.TableGenerations {
		return fmt.Sprintf("tallies %s used IDs: %d bytes", hub, t.Bytes), nil
	}
	if err == nil && Table(key[rows.TableHeader]) == rows.TableBlobs {
		return fmt.Sprintf("tallies %s blobs: %d bytes", hub, t.Bytes), nil
	}
	if err == nil && len(rest) < 2 {
		err = rows.ErrShortKey
	}
	if err != nil {
		return "", err
	}
	target, _, err := rows.CutText(rest[1:])
	return fmt.Sprintf("tallies %s %s: %d", hub, history.Wait{Kind: history.WaitKind(rest[0]), Target: target}, t.Rows), err
}
