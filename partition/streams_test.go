package partition

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
)

// writingInstance is an instance with pending activities that write to streams.
type writingInstance struct {
	t *testing.T
	*mapStore
	r *Record
}

func newWritingInstance(t *testing.T, activities int32) *writingInstance {
	started := &history.ExecutionStarted{Name: "agent", ExecutionID: "x1"}
	in := &writingInstance{t, newMapStore(), NewRecord(started, at(0))}
	in.r.Listing = ToBeListed
	var ep history.Episode
	for id := range activities {
		ep.Decided = append(ep.Decided, history.Event{ID: id, Body: &history.TaskScheduled{Name: "ask"}})
	}
	apply(t, in, in.r, Turn{Began: at(0), Messages: []*InboxMessage{{Event: event(started)}}, Episode: ep})
	return in
}

func (in *writingInstance) activity(taskID int32) *Activity {
	row, err := DecodeActivity(in.rows[string(anAddress.ActivityKey(taskID))])
	if err != nil {
		in.t.Fatal(err)
	}
	return row
}

func fenceOf(taskID int32) history.Fence { return history.Fence{Epoch: 3, N: uint64(taskID) + 1} }

func (in *writingInstance) write(taskID int32, progress history.Payload, streams ...history.StreamWrite) WriteOutcome {
	outcome, err := WriteStreams(in, anAddress, in.r, StreamWrites{
		TaskID: taskID, Activity: in.activity(taskID), Fence: fenceOf(taskID), Limit: history.MaxStreamBytes,
		Written: history.Written{Streams: streams, Progress: progress},
	})
	if err != nil {
		in.t.Fatal(err)
	}
	return outcome
}

func (in *writingInstance) retract(taskID int32) {
	if err := RetractWrites(in, anAddress, in.r, taskID, in.activity(taskID)); err != nil {
		in.t.Fatal(err)
	}
}

func (in *writingInstance) publish(published ...history.Published) {
	apply(in.t, in, in.r, Turn{Began: at(1), Episode: history.Episode{Published: published}})
}

func (in *writingInstance) read(after history.StreamCursor) StreamPage {
	page, err := ReadStream(in, anAddress, "s", after, false)
	if err != nil {
		in.t.Fatal(err)
	}
	return page
}

func (in *writingInstance) mustBeSound() {
	in.t.Helper()
	v, err := Check(in, 7)
	v = slices.DeleteFunc(v, func(x Violation) bool { return x.Address == "" && strings.Contains(x.What, "tallies") }) // only a leader counts rows
	if err != nil || len(v) > 0 {
		in.t.Fatalf("%v %v", v, err)
	}
}

func itemsOf(stream string, first, keep int64, items ...string) history.StreamWrite {
	w := history.StreamWrite{Stream: stream, First: first, Keep: keep}
	for _, item := range items {
		w.Items = append(w.Items, history.Payload(item))
	}
	return w
}

// withStreams has every kind of row: activity 0 is an open writer, 1 was retracted, and 2 refused.
func withStreams(t *testing.T) *writingInstance {
	in := newWritingInstance(t, 3)
	in.publish(history.Published{Stream: "s", Value: history.Payload(`"begun"`)})
	in.write(0, history.Payload("1"), itemsOf("s", 0, 1, `"a"`, `"b"`))
	in.write(1, nil, itemsOf("s", 0, 0, `"c"`))
	in.retract(1)
	in.write(2, nil, itemsOf("s", -1, 0, `"d"`))
	in.mustBeSound()
	return in
}

// TestGoldenStreams fixes the stored form of streams, and their cursors.
func TestGoldenStreams(t *testing.T) {
	in := withStreams(t)
	datadriven.RunTest(t, "testdata/streams.golden.txt", func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range slices.Sorted(maps.Keys(in.rows)) {
			if slices.Contains([]Table{TableInstances, TableActivities, TableStreams, TableStreamItems, TableStreamWriters}, TableOf(key)) {
				text += fmt.Sprintf("%x\n%x\n%s\n", key, in.rows[key], Describe([]byte(key), in.rows[key]))
			}
		}
		for _, item := range in.read("").Items {
			text += fmt.Sprintf("%s %s\n", item.Cursor, item.Value)
		}
		return text
	})
}

func TestCheckFindsDamagedStreams(t *testing.T) {
	row := func(position int64) []byte { return streamKey(anAddress, TableStreamItems, "s", position) }
	for finds, breakIt := range map[string]func(*writingInstance){
		"row 1 is missing":               func(in *writingInstance) { in.Delete(row(1)) },
		"task 2 has a retraction: false": func(in *writingInstance) { in.Delete(row(3)) },
		"row 2 does not fit its stamp": func(in *writingInstance) {
			in.Set(row(2), (&streamRow{Task: 2, Items: []history.Payload{{1}}}).encode())
		},
		"task 1 has items, and is no writer": func(in *writingInstance) { in.Delete(streamKey(anAddress, TableStreamWriters, "s", 1)) },
		"its own row says <nil>":             func(in *writingInstance) { in.Delete(streamPrefix(anAddress, TableStreams, "s")) },
		"belongs to no pending activity":     func(in *writingInstance) { in.Delete(anAddress.ActivityKey(0)) },
		"its streams add up to": func(in *writingInstance) {
			in.r.Streams.Open++
			writeStreamUse(in, anAddress, in.r)
		},
		"has failed, and its items are not retracted": func(in *writingInstance) {
			ScheduleRetry(in, anAddress, 0, in.activity(0), at(5), &history.Failure{}, fenceOf(0))
		},
	} {
		in := withStreams(t)
		breakIt(in)
		v, err := Check(in, 7)
		if err != nil || !slices.ContainsFunc(v, func(x Violation) bool { return strings.Contains(x.What, finds) }) {
			t.Errorf("found %v, %v; want %q", v, err, finds)
		}
	}
}

// Pages are bounded, also in what they skip, and a reader can go on behind each item.
func TestStreamPages(t *testing.T) {
	in := newWritingInstance(t, 2)
	large := strings.Repeat("x", history.MaxStreamItemBytes)
	for i := range int64(6) {
		in.write(0, nil, itemsOf("s", i, 0, large))
	}
	want := []string{large}
	for i := range 4000 {
		want = append(want, fmt.Sprint(i))
	}
	in.write(1, nil, itemsOf("s", 0, 0, want...))
	in.retract(0)
	in.mustBeSound()

	page := in.read("")
	if len(page.Items) > 0 || !page.More {
		t.Fatalf("the first page has %d items, more: %t; want only a part of the retracted ones skipped", len(page.Items), page.More)
	}
	var got []history.StreamItem
	for page.More {
		page = in.read(page.Next)
		if n := len(page.Items); n > streamPageBytes/pageItemBytes || n > 1 && len(page.Items[0].Value) > streamPageBytes {
			t.Errorf("a page has %d items", n)
		}
		got = append(got, page.Items...)
	}
	got = slices.DeleteFunc(got, func(item history.StreamItem) bool { return item.Retract })
	if !slices.EqualFunc(got, want, func(item history.StreamItem, value string) bool { return string(item.Value) == value }) {
		t.Fatalf("got %d items, not the %d that were written", len(got), len(want))
	}
	for i := 0; i < len(got)-1; i += 97 {
		if next := in.read(got[i].Cursor).Items[0]; !reflect.DeepEqual(next, got[i+1]) {
			t.Errorf("behind item %d comes %+v", i, next)
		}
	}
}

func TestCursorsBehindARestoreAreRefused(t *testing.T) {
	in := withStreams(t)
	record := *in.r
	restored, before := &writingInstance{t, in.clone(), &record}, in.read("").Next
	in.write(0, nil, itemsOf("s", 2, 0, "lost"))
	after := in.read(before).Next
	for range 2 {
		if _, err := ReadStream(restored, anAddress, "s", after, false); !errors.Is(err, history.ErrCursor) {
			t.Errorf("got %v", err)
		}
		restored.publish(history.Published{Stream: "s"})
	}
	if page := restored.read(before); len(page.Items) != 2 {
		t.Errorf("a cursor from before the backup reads %+v", page)
	}
}

// A tail gives what the store gives, or nothing.
func TestTailsAgreeWithTheStore(t *testing.T) {
	in := newWritingInstance(t, 2)
	var tail StreamTail
	var cursors []history.StreamCursor
	position, served := int64(0), 0
	for i := range int64(40) {
		switch {
		case i == 20:
			in.retract(1)
		case i%5 == 0:
			in.publish(history.Published{Stream: "s", Value: bytes.Repeat([]byte("p"), int(i)*600)})
		case i < 20 && i%5 == 1:
			in.write(1, nil, itemsOf("s", i/5, 0, "other"))
		default:
			stored, _ := readStreamWriter(in, anAddress, "s", 2) // at first, there is none
			in.write(0, nil, itemsOf("s", stored.Stored, 0, "a", "b"))
		}
		key := string(streamKey(anAddress, TableStreamItems, "s", position))
		var err error
		if tail, _, err = tail.With(in, key, in.rows[key]); err != nil || tail.Bytes() > tailBytes {
			t.Fatalf("step %d: a tail of %d bytes, %v", i, tail.Bytes(), err)
		}
		position++
		for _, item := range in.read(append([]history.StreamCursor{""}, cursors...)[len(cursors)]).Items {
			cursors = append(cursors, item.Cursor)
		}
		for _, cursor := range cursors {
			if page, ok := tail.Read(cursor); ok {
				if served++; !reflect.DeepEqual(page, in.read(cursor)) {
					t.Fatalf("step %d: the tail has %+v, the store %+v", i, page, in.read(cursor))
				}
			}
		}
	}
	if served < 100 {
		t.Errorf("the tail has served only %d reads", served)
	}
}

func TestStreamsOfAnInstanceAreLimited(t *testing.T) {
	in := newWritingInstance(t, 2)
	var published []history.Published
	for i := range history.MaxStreams + 1 {
		published = append(published, history.Published{Stream: fmt.Sprint("s", i)})
	}
	if why, err := WhyNotPublished(in, anAddress, in.r, published, history.MaxStreamBytes); err != nil || !strings.Contains(why, `"s64" is one too many`) {
		t.Errorf("got %q, %v", why, err)
	}
	in.publish(published[:history.MaxStreams]...)
	if outcome := in.write(0, nil, itemsOf("s0", 0, 0, "a"), itemsOf("new", 0, 0, "b")); outcome != Refused || in.r.Streams.Open > 0 {
		t.Errorf("outcome %d, with %d open writers", outcome, in.r.Streams.Open)
	}
	if outcome := in.write(1, nil, itemsOf("s0", 0, 0, "a"), itemsOf("s0", 0, 0, "b")); outcome != Refused {
		t.Errorf("the same stream twice: outcome %d", outcome)
	}
	for _, p := range []history.Published{{}, {Stream: "a\x00b"}, {Stream: "s", Value: make(history.Payload, history.MaxStreamItemBytes+1)}} {
		if err := Validate(in.r, history.Episode{Published: []history.Published{p}}); !errors.Is(err, ErrUnsupported) {
			t.Errorf("%d bytes to stream %q: %v", len(p.Value), p.Stream, err)
		}
	}
	in.mustBeSound()
}

// A checkpoint from before the first write to a stream is older than one that keeps items there.
func TestOvertakenCheckpointsAreIgnored(t *testing.T) {
	in := newWritingInstance(t, 1)
	in.write(0, history.Payload("new"), itemsOf("s", 0, 1, "a"), itemsOf("t", 0, 1, "b"))
	in.write(0, history.Payload("old"), itemsOf("s", 0, 1, "a"))
	if progress, err := ReadProgress(in, anAddress, 0); string(progress) != "new" || err != nil {
		t.Errorf("got %s, %v", progress, err)
	}
}

// Streams count in the size of their task hub, and a long one is deleted with few writes.
func TestLongStreamsCountAndGo(t *testing.T) {
	in := newWritingInstance(t, 1)
	size := func() int64 {
		tally, err := DecodeTally(in.rows[string(TallyKey(listKey(anAddress, in.r, in.r.Listing)))])
		if err != nil {
			t.Fatal(err)
		}
		return tally.Bytes
	}
	for i := range int64(300) {
		in.write(0, nil, itemsOf("s", i, 0, strings.Repeat("x", 1000)))
	}
	if in.mustBeSound(); size() < 300_000-sizeStep {
		t.Errorf("the task hub has %d bytes", size())
	}
	apply(t, in, in.r, Turn{Began: at(1), Episode: history.Episode{Decided: []history.Event{{ID: 1, Body: &history.ExecutionCompleted{Status: history.Completed}}}}})
	in.mustBeSound()
	in.take()
	if err := DeleteInstance(in, anAddress, in.r); err != nil || len(in.trace) > 20 {
		t.Errorf("%d writes, %v", len(in.trace), err)
	}
	for key, value := range in.rows {
		if TableOf(key) != TableTallies {
			t.Errorf("%s is left", Describe([]byte(key), value))
		}
	}
}

func FuzzStreamRows(f *testing.F) {
	f.Add((&streamRow{Stamp: 9, Task: 1, Items: []history.Payload{nil, {}, {1}}}).encode())
	f.Add((&streamWriter{Activity: "ask", Began: 1, Stored: 3, Final: 2, Open: true}).encode())
	f.Add((&streamHead{1, 2, 3, 4, 5, 6, 7}).encode())
	f.Add([]byte(streamPlace{40, 2, 1 << 60}.cursor(true)))
	f.Fuzz(func(t *testing.T, data []byte) {
		if row, err := decodeStreamRow(data); err == nil {
			if again, err := decodeStreamRow(row.encode()); err != nil || !reflect.DeepEqual(row, again) {
				t.Errorf("%+v reads back as %+v, %v", row, again, err)
			}
		}
		if w, err := decodeStreamWriter(data); err == nil {
			if again, err := decodeStreamWriter(w.encode()); err != nil || w != again {
				t.Errorf("%+v reads back as %+v, %v", w, again, err)
			}
		}
		if h, err := decodeStreamHead(data); err == nil {
			if again, err := decodeStreamHead(h.encode()); err != nil || h != again {
				t.Errorf("%+v reads back as %+v, %v", h, again, err)
			}
		}
		if p, err := parseCursor(history.StreamCursor(data)); err == nil && len(data) > 0 && (p.position < 0 || p.read < 1) {
			t.Errorf("%q means %+v", data, p)
		}
	})
}

// A stored result and the progress of a pending activity go through two ends and rewinds, and then a purge.
func TestResultsAndProgressLeaveSoundRows(t *testing.T) {
	in := newWritingInstance(t, 2)
	sound := func(err error, items int) {
		t.Helper()
		got := slices.DeleteFunc(in.read("").Items, func(it history.StreamItem) bool { return it.Retract })
		if err != nil || len(got) != items {
			t.Fatalf("%v, %v; want %d items", got, err, items)
		}
		in.mustBeSound()
	}
	in.write(0, nil, itemsOf("s", 0, 0, `"a"`))
	row := in.activity(1)
	row.Resumes = true
	RecordHeartbeat(in, anAddress, 1, row, history.Payload("7"), at(1))
	result := &InboxMessage{Event: event(&history.TaskCompleted{})}
	result.Event.Extra = in.activity(0).ResultNote(fenceOf(0))
	sound(StoreMessages(in, anAddress, in.r, []*InboxMessage{result}), 1)
	fails := history.Episode{Decided: []history.Event{{ID: 2, Body: &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Message: "no"}}}}}
	apply(t, in, in.r, Turn{Began: at(2), Waiting: []*InboxMessage{result}, Episode: fails})
	for items := range 2 {
		_, err := Rewind(in, anAddress, in.r, RewindOptions{}, at(3))
		sound(err, items)
		for turns := 0; turns < 3 && in.r.Stored > 0; turns++ { // until the guard lets the activity run
			inbox, err := ReadInbox(in, anAddress)
			must(t, err)
			apply(t, in, in.r, Turn{Began: at(4), Messages: inbox})
		}
		if progress, err := ReadProgress(in, anAddress, 1); string(progress) != "7" {
			t.Fatalf("the progress is %q, %v", progress, err)
		}
		apply(t, in, in.r, Turn{Began: at(4), Episode: fails})
		sound(nil, 1)
	}
	sound(DeleteInstance(in, anAddress, in.r), 0)
	if progress, err := ReadProgress(in, anAddress, 1); progress != nil || err != nil {
		t.Errorf("a purge has left the progress %q, %v", progress, err)
	}
}

// A result by hand has a note, too, but that names no writer.
func TestResultFromOutsideRetractsTheItemsOfTheAttempt(t *testing.T) {
	in := newWritingInstance(t, 1)
	in.write(0, nil, itemsOf("s", 0, 0, `"a"`))
	byHand := history.Event{Body: &history.TaskCompleted{}, Extra: history.Note{FromOutside: true}.Extra()}
	if err := endActivity(in, anAddress, in.r, 0, &InboxMessage{Event: byHand}); err != nil || in.r.Streams.Open != 0 {
		t.Errorf("%d writers are open, %v", in.r.Streams.Open, err)
	}
}
