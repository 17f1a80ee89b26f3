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
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

func keepReplyOf(t *testing.T, s Store, a Address, id string, sent time.Time, size int) *Update {
	t.Helper()
	request := history.MessageRequest(history.KindUpdateRequested, "u", id)
	err1 := keepFirstReply(s, a, &history.UpdateCompleted{Request: request, Sent: sent, Result: make([]byte, size)}, false)
	u, err2 := ReadUpdateByReceipt(s, a, request, &Receipt{Sent: sent})
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return u
}

func TestKeptRepliesAreBounded(t *testing.T) {
	s, tomorrow, other := newMapStore(), at(1).Add(24*time.Hour), NewAddress(anAddress.Partition, "default", "other")
	s.Set(repliesKey(anAddress, dayOf(at(1))), keptReply{bytes: maxInstanceReplyBytes}.encode())
	s.Set(repliesOfDay(other.Partition, dayOf(at(1))), keptReply{bytes: maxPartitionReplyBytes - 1000}.encode())
	for i, c := range []struct {
		of   Address
		sent time.Time
		size int
		kept bool
	}{
		{anAddress, at(1), smallReplyBytes + 1, false},
		{anAddress, at(1), smallReplyBytes, true},
		{anAddress, tomorrow, rows.UnsplitBytes, true},
		{anAddress, tomorrow, rows.UnsplitBytes + 1, true},
		{other, at(1), 600, true},
		{other, at(1), 600, false},
	} {
		if u := keepReplyOf(t, s, c.of, fmt.Sprint(i), c.sent, c.size); (len(u.Result) == c.size) != c.kept || (u.Failure == nil) != c.kept {
			t.Errorf("%v: got %d bytes, %v", c, len(u.Result), u.Failure)
		}
	}
	if err := (&checker{partition: other.Partition}).checkReplies(s); err != nil {
		t.Error(err)
	}
	if err := PurgeReplies(s, anAddress); err != nil || len(s.rows) != 5 {
		t.Errorf("the purge has left %d rows, want those of the other instance and of the days; %v", len(s.rows), err)
	}
	if u := keepReplyOf(t, s, other, "after", at(1), 600); u.Failure != nil {
		t.Errorf("the purge has made no room: %v", u.Failure)
	}
	if err := ForgetReceipts(s, other.Partition, tomorrow.Add(24*time.Hour)); err != nil || len(s.rows) != 0 {
		t.Errorf("%d old rows are left; %v", len(s.rows), err)
	}
}

func TestDealReplies(t *testing.T) {
	s := newMapStore()
	for p := range uint32(2) {
		keepReplyOf(t, s, NewAddress(p+1, "default", idIn("a", p+1, 2)), "m", at(1), rows.UnsplitBytes+1)
	}
	dealt := mustDeal(t, s, 2, 1)
	u := keepReplyOf(t, dealt, NewAddress(1, "default", idIn("a", 2, 2)), "m", at(1), 0)
	if all, _, err := readKeptReply(dealt, repliesOfDay(1, dayOf(at(1)))); err != nil || len(u.Result) != rows.UnsplitBytes+1 || all.bytes != 2*len(u.Result) {
		t.Errorf("the reply has %d bytes, and the day %d; %v", len(u.Result), all.bytes, err)
	}
}

// TestGoldenReplies also fixes how a message ID becomes the ID of a request.
func TestGoldenReplies(t *testing.T) {
	s := newMapStore()
	keepReplyOf(t, s, anAddress, "counted", at(1), smallReplyBytes+1)
	keepReplyOf(t, s, anAddress, "pieces", at(3), rows.UnsplitBytes+1)
	if err := ExpectReply(s, anAddress, history.MessageRequest(history.KindUpdateRequested, "u", "open"), at(2)); err != nil {
		t.Fatal(err)
	}
	s.Set(keptReplyKey(anAddress, "§seen", at(4)), keptReply{seen: true}.encode())
	datadriven.RunTest(t, "testdata/replies.golden.txt", func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range slices.Sorted(maps.Keys(s.rows)) {
			text += fmt.Sprintf("%x\n%.320x\n%s\n", key, s.rows[key], Describe([]byte(key), s.rows[key]))
		}
		return text
	})
}

// A rewind writes a row for each of them, in one entry.
func TestReopenedUpdatesAreBounded(t *testing.T) {
	events := make([]history.Event, maxRewound+1)
	for i := range events {
		events[i].Body = &history.UpdateRequested{Request: "§"}
	}
	for n, want := range map[int]error{maxRewound: nil, maxRewound + 1: history.ErrNotRewindable} {
		w := rewinding{Plan: &rewind.Plan{Past: &rewind.Past{Rows: [][]history.Event{events[:n]}}, Way: rewind.Way{Cut: 1}}}
		if err := w.check(nil); !errors.Is(err, want) {
			t.Errorf("%d open updates: got %v, want %v", n, err, want)
		}
	}
}

func TestRewindTiesSeenUpdatesToTheirRun(t *testing.T) {
	for _, cut := range []int64{-1, 0, 1} { // no rewind, one to before the update, and one that keeps it
		rewound := cut >= 0
		s, u := newMapStore(), &history.UpdateRequested{Request: history.MessageRequest(history.KindUpdateRequested, "u", "m"), Sent: at(1)}
		SetReceipt(s, anAddress, u.Request, u.Sent, Receipt{Sent: u.Sent})
		err := ExpectReply(s, anAddress, u.Request, u.Sent)
		if rewound && err == nil {
			err = (&rewinding{Store: s, a: anAddress, Plan: &rewind.Plan{Way: rewind.Way{Cut: cut}, Past: &rewind.Past{Rows: [][]history.Event{{{Body: u}}}}}}).markSeenUpdates()
		}
		free, other := WithdrawUpdate(s, anAddress, u, at(2))
		if err = errors.Join(err, other); err != nil || free == rewound {
			t.Errorf("cut %d: free for another run: %t, %v", cut, free, err)
		}
	}
}

// Code replies to all its updates when it ends. An end without the code leaves them open.
func TestRewindTiesUpdatesWithoutAMessageID(t *testing.T) {
	for _, rewound := range []bool{false, true} {
		s, u := newMapStore(), &history.UpdateRequested{Request: "r", Sent: at(1)}
		SetAnswer(s, anAddress, ByMinute, u.Request, u.Sent, Answer{})
		w := &rewinding{Store: s, a: anAddress, Plan: &rewind.Plan{Past: &rewind.Past{Rows: [][]history.Event{{{Body: u}}}}}}
		var err error
		if w.movable, err = w.movableUpdates(s); rewound && err == nil {
			err = w.markSeenUpdates()
		}
		free, other := WithdrawUpdate(s, anAddress, u, at(2))
		if err = errors.Join(err, other); err != nil || free == rewound {
			t.Errorf("rewound: %t; free for another run: %t, %v", rewound, free, err)
		}
	}
}
