package rows

import (
	"bytes"
	"testing"
	"time"
)

var anAddress = NewAddress(7, "default", "order-1")

func TestKeyOfAnInstance(t *testing.T) {
	key := NumberedKey(anAddress, TableCalls, 9)
	if a, n, err := ParseNumberedKey(key); a != anAddress || n != 9 || TableOf(key) != TableCalls || err != nil {
		t.Errorf("%q reads back as %v, %d, %v", key, a, n, err)
	}
	for n := range key {
		if _, _, err := ParseNumberedKey(key[:n]); err == nil {
			t.Errorf("%q is taken for a whole key", key[:n])
		}
	}
	key[TableHeader+1]++
	if _, _, err := ParseAddress(key); err == nil {
		t.Error("a key with a wrong slot is accepted")
	}
}

func TestTimersSortByTime(t *testing.T) {
	times := []time.Time{time.Unix(-100, 0), time.Unix(-1, 0), time.Unix(0, 1), time.Unix(17e8, 0), time.Unix(17e8, 1), time.Unix(27e8, 0), time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}
	var last []byte
	for _, due := range times {
		key := Timer{Due: due, Address: anAddress, Kind: UserTimer}.Key()
		if bytes.Compare(last, key) >= 0 {
			t.Errorf("the key of %s does not sort behind the one before", due)
		}
		last = key
	}
}
