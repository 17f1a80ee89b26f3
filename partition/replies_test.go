package partition

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
)

func keepReplyOf(t *testing.T, s Store, a Address, id string, sent time.Time, size int) *Update {
	t.Helper()
	request := MessageRequest(history.KindUpdateRequested, "u", id)
	err1 := keepFirstReply(s, a, &history.UpdateCompleted{Request: request, Sent: sent, Result: make([]byte, size)}, false)
	u, err2 := ReadUpdateByReceipt(s, a, request, &Receipt{Sent: sent})
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return u
}

func TestKeptRepliesAreBounded(t *testing.T) {
	s, tomorrow, other := newMapStore(), at(1).Add(24*time.Hour), NewAddress(anAddress.Partition, "default", "other")
	for i := range maxKeptDayBytes / maxKeptReplyBytes {
		keepReplyOf(t, s, anAddress, fmt.Sprint("fill", i), at(1), maxKeptReplyBytes)
	}
	for i, c := range []struct {
		of   Address
		sent time.Time
		size int
		kept bool
	}{
		{anAddress, at(1), smallReplyBytes + 1, false},
		{anAddress, at(1), smallReplyBytes, true},
		{anAddress, tomorrow, maxKeptReplyBytes, true},
		{anAddress, tomorrow, maxKeptReplyBytes + 1, false},
		{other, at(1), 1, true},
	} {
		if u := keepReplyOf(t, s, c.of, fmt.Sprint(i), c.sent, c.size); (len(u.Result) == c.size) != c.kept || (u.Failure == nil) != c.kept {
			t.Errorf("%v: got %d bytes, %v", c, len(u.Result), u.Failure)
		}
	}
	if err := purgeReplies(s, anAddress); err != nil || len(s.rows) != 1 {
		t.Errorf("the purge has left %d rows, want that of the other instance; %v", len(s.rows), err)
	}
	if err := ForgetReceipts(s, other.Partition, tomorrow); err != nil || len(s.rows) != 0 {
		t.Errorf("%d old rows are left; %v", len(s.rows), err)
	}
}

// TestGoldenReplies also fixes how a message ID becomes the ID of a request.
func TestGoldenReplies(t *testing.T) {
	s := newMapStore()
	keepReplyOf(t, s, anAddress, "counted", at(1), smallReplyBytes+1)
	if err := ExpectReply(s, anAddress, MessageRequest(history.KindUpdateRequested, "u", "open"), at(2)); err != nil {
		t.Fatal(err)
	}
	datadriven.RunTest(t, "testdata/replies.golden.txt", func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range slices.Sorted(maps.Keys(s.rows)) {
			text += fmt.Sprintf("%x\n%x\n%s\n", key, s.rows[key], Describe([]byte(key), s.rows[key]))
		}
		return text
	})
}
