package partition

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

var (
	someBlob = BlobAddress{1, "orders", history.NewBlobID(7, [14]byte{7})}
	blobTime = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
)

func putPiece(t *testing.T, s Store, p history.BlobPiece) (refusal error) {
	t.Helper()
	if p.Blob = someBlob.ID; p.Data == nil {
		p.Data = []byte{1, byte(p.Number)}
	}
	if p.Last {
		p.Size = int64(p.Number)*history.BlobPieceBytes + 1
	}
	refusal, err := WriteBlobPiece(s, someBlob, p, blobTime)
	if err != nil {
		t.Fatal(err)
	}
	return refusal
}

func searchRows(t *testing.T, r Reader) []history.BlobID {
	t.Helper()
	search := BlobSearch{Found: map[history.BlobID]bool{}}
	err := Scan(r, MetaKey(1), MetaKey(2), func(key, value []byte) (bool, error) {
		if search.Skip(key) != nil {
			return true, nil
		}
		return true, search.Add(key, value)
	})
	if err != nil {
		t.Fatal(err)
	}
	return slices.Collect(maps.Keys(search.Found))
}

func TestABlobIsWholeOrMissingAndNeverChanges(t *testing.T) {
	s := rows.NewDraft(noRows{})
	for i, step := range []struct {
		piece             history.BlobPiece
		refusal, readable string
	}{
		{piece: history.BlobPiece{Number: 1}},
		{piece: history.BlobPiece{Number: 2, Last: true}, refusal: "1 pieces are stored"},
		{piece: history.BlobPiece{Number: 1}},
		{piece: history.BlobPiece{Number: 1, Last: true}, refusal: "differs"},
		{piece: history.BlobPiece{Number: 0}},
		{piece: history.BlobPiece{Number: 2, Last: true}, readable: "\x01\x01"},
		{piece: history.BlobPiece{Number: 2, Last: true}, readable: "\x01\x01"},
		{piece: history.BlobPiece{Number: 1, Data: []byte("other")}, refusal: "differs", readable: "\x01\x01"},
		{piece: history.BlobPiece{Number: 3}, refusal: "has ended", readable: "\x01\x01"},
	} {
		if err := putPiece(t, s, step.piece); (err != nil) != (step.refusal != "") || err != nil && !strings.Contains(err.Error(), step.refusal) {
			t.Errorf("step %d: the refusal is %v; want %q", i, err, step.refusal)
		}
		if p, err := ReadBlobPiece(s, someBlob, 1); string(p.Data) != step.readable || err != nil {
			t.Errorf("step %d: read %q, %v", i, p.Data, err)
		}
	}
}

func TestBlobsAreKeptForTheirClients(t *testing.T) {
	s := rows.NewDraft(noRows{})
	wantLoose := func(after time.Duration, eager bool, want int) []LooseBlob {
		t.Helper()
		page, err := ListLooseBlobs(s, 1, nil, blobTime.Add(after), eager)
		if len(page.Blobs) != want || err != nil {
			t.Fatalf("loose after %v: %v, %v; want %d", after, page.Blobs, err, want)
		}
		return page.Blobs
	}
	inner := history.NewBlobID(8, [14]byte{})
	putPiece(t, s, history.BlobPiece{Names: []byte(inner), Data: []byte(someBlob.ID)})
	wantLoose(59*time.Minute, true, 0)
	wantLoose(61*time.Minute, false, 1)
	putPiece(t, s, history.BlobPiece{Number: 1, Last: true})
	wantLoose(23*time.Hour, true, 0)
	listed := wantLoose(25*time.Hour, false, 1)[0]
	if got := searchRows(t, s); !slices.Equal(got, []history.BlobID{inner}) {
		t.Errorf("the rows of the blob name %v", got)
	}
	if err := NoteBlobNamed(s, someBlob, false, blobTime); err != nil {
		t.Fatal(err)
	}
	if gone, err := DeleteLooseBlob(s, 1, listed); gone || err != nil {
		t.Fatalf("a blob that was named after the list is deleted: %t, %v", gone, err)
	}
	wantLoose(59*time.Minute, false, 0)
	wantLoose(61*time.Minute, false, 1)
	if gone, err := DeleteLooseBlob(s, 1, wantLoose(0, true, 1)[0]); !gone || err != nil {
		t.Fatalf("deleted: %t, %v", gone, err)
	}
	if err := s.Scan(MetaKey(1), MetaKey(2), func(key, value []byte) bool { t.Errorf("left: %s", Describe(key, value)); return true }); err != nil {
		t.Fatal(err)
	}
}

func TestBlobsAreKeptUntilAFailureIsCounted(t *testing.T) {
	s, of, activity := rows.NewDraft(noRows{}), NewAddress(1, someBlob.Hub, "a"), &Activity{Execution: "ff", Attempt: 1}
	s.Set(of.ActivityKey(2), activity.Encode())
	writer := history.AttemptToken{Hub: of.Hub, Instance: of.ID, Execution: "ff", TaskID: 2, Fence: history.Fence{Epoch: 3, N: 4}}
	putPiece(t, s, history.BlobPiece{Token: writer.String(), Last: true})
	wantLoose := func(when string, want int) {
		t.Helper()
		if page, err := ListLooseBlobs(s, 1, nil, blobTime, true); len(page.Blobs) != want || err != nil {
			t.Errorf("loose %s: %v, %v", when, page.Blobs, err)
		}
	}
	RecordRuledOut(s, of, 2, activity, history.Fence{Epoch: 3, N: 5})
	wantLoose("when a later attempt was refused", 0)
	ScheduleRetry(s, of, 2, activity, blobTime, &history.Failure{Message: "jammed"}, writer.Fence)
	wantLoose("after its failure", 1)
}

// entryStore also searches its writes as those of an entry.
type entryStore struct {
	*rows.Draft
	named BlobMarker
}

// newEntryStore returns one whose marks are after cut 3.
func newEntryStore() *entryStore {
	d := rows.NewDraft(noRows{})
	return &entryStore{d, BlobMarker{Partition: 1, Cut: 3, Set: d.Set}}
}

func (s *entryStore) Set(key, value []byte)        { s.Draft.Set(key, value); s.named.Add(key, value, true) }
func (s *entryStore) WriteAhead(key, value []byte) { s.Set(key, value) }
func (s *entryStore) Delete(key []byte)            { s.Draft.Delete(key); s.named.Add(key, nil, false) }

func (s *entryStore) marks(t *testing.T) []BlobMark {
	t.Helper()
	all, err := ListBlobMarks(s, 1, BlobMark{})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Otherwise the collector would keep a blob alive by its own writes.
func TestOnlyANameGetsAMark(t *testing.T) {
	s := newEntryStore()
	putPiece(t, s, history.BlobPiece{Data: []byte(someBlob.ID), Last: true})
	DeleteBlobMark(s, 1, BlobMark{2, someBlob.ID})
	s.Delete(rows.Key(NewAddress(1, "orders", history.InstanceID(someBlob.ID)), TableInstances, 0))
	if got := s.marks(t); len(got) > 0 {
		t.Errorf("marked %v", got)
	}
}

func TestMarksFindTheirBlobsInAllTaskHubs(t *testing.T) {
	id := func(n byte) history.BlobID { return history.NewBlobID(7, [14]byte{n}) }
	s, ids := rows.NewDraft(noRows{}), []history.BlobID{id(6), id(2), id(3), id(2), id(0)}
	var want []BlobAddress
	for i, numbers := range [][]byte{{1, 2, 3, 7, 8}, {4}, {2, 5, 6}} {
		for _, n := range numbers {
			a := BlobAddress{1, history.TaskHub(fmt.Sprint("hub", i)), id(n)}
			if refusal, err := WriteBlobPiece(s, a, history.BlobPiece{Data: []byte{1}, Names: []byte(id(9)), Last: true}, blobTime); refusal != nil || err != nil {
				t.Fatal(refusal, err)
			}
			if slices.Contains(ids, a.ID) {
				want = append(want, a)
			}
		}
	}
	if got, err := FindBlobs(s, 1, ids, false); !slices.Equal(got, want) || err != nil {
		t.Errorf("found %v, %v; want %v", got, err, want)
	}
}

func TestBlobsAreFoundAndMarkedInEveryFormOfARow(t *testing.T) {
	key := func() []byte { return historyKey(NewAddress(1, "orders", "a"), "e", 0) }
	want := func(what string, write func(Store)) {
		t.Helper()
		s := newEntryStore()
		write(s)
		if got := s.marks(t); !slices.Equal(got, []BlobMark{{3, someBlob.ID}}) {
			t.Errorf("%s: marked %v", what, got)
		}
		if got := searchRows(t, s); !slices.Equal(got, []history.BlobID{someBlob.ID}) {
			t.Errorf("%s: found %v", what, got)
		}
	}
	want("packed", func(s Store) {
		rows.SetPacked(s, key(), []byte(strings.Repeat("reprise-blob-00", 9)+string(someBlob.ID)))
	})
	want("the key of an entity", func(s Store) {
		s.Set(rows.Key(NewAddress(1, "orders", history.InstanceID("@file@"+someBlob.ID.Name(1))), TableEntityStates, 0), []byte{rows.Version})
	})
	for cut := range history.BlobIDBytes + 1 {
		want("a short first piece", func(s Store) { rows.SetWithin(s, key(), []byte(someBlob.ID), cut) })
		want("a long row", func(s Store) {
			filler := bytes.Repeat([]byte("x"), 3*rows.PieceBytes-cut)
			rows.Set(s, key(), append(filler, someBlob.ID...))
		})
	}
}

// TestGoldenBlobs fixes the stored form of a blob that an attempt has written, that a request has named, and that names
// another one, with the mark of that.
func TestGoldenBlobs(t *testing.T) {
	s := newMapStore()
	writer := history.AttemptToken{Hub: someBlob.Hub, Instance: "a", Execution: "ff", TaskID: 2, Fence: history.Fence{Epoch: 3, N: 4}}.String()
	putPiece(t, s, history.BlobPiece{Token: writer, Names: []byte(history.NewBlobID(8, [14]byte{8}))})
	putPiece(t, s, history.BlobPiece{Token: writer, Number: 1, Last: true})
	if err := NoteBlobNamed(s, someBlob, true, blobTime.Add(time.Second)); err != nil {
		t.Fatal(err)
	}
	s.Set(BlobMark{1 << 16, history.NewBlobID(8, [14]byte{8})}.key(1), rows.EmptyValue)
	datadriven.RunTest(t, "testdata/blobs.golden.txt", func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range slices.Sorted(maps.Keys(s.rows)) {
			text += fmt.Sprintf("%x\n%x\n%s\n", key, s.rows[key], Describe([]byte(key), s.rows[key]))
		}
		return text
	})
}
