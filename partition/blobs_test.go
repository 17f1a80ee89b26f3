package partition

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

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
	if err := NoteBlobNamed(s, someBlob, blobTime); err != nil {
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

func TestTheSearchFindsBlobsInEveryFormOfARow(t *testing.T) {
	key := func() []byte { return historyKey(NewAddress(1, "orders", "a"), "e", 0) }
	want := func(what string, write func(Store)) {
		t.Helper()
		s := rows.NewDraft(noRows{})
		write(s)
		if got := searchRows(t, s); !slices.Equal(got, []history.BlobID{someBlob.ID}) {
			t.Errorf("%s: found %v", what, got)
		}
	}
	want("packed", func(s Store) {
		rows.SetPacked(s, key(), []byte(strings.Repeat("reprise-blob-00", 9)+string(someBlob.ID)))
	})
	for cut := range history.BlobIDBytes + 1 {
		want("a short first piece", func(s Store) { rows.SetWithin(s, key(), []byte(someBlob.ID), cut) })
		want("a long row", func(s Store) {
			filler := bytes.Repeat([]byte("x"), 3*rows.PieceBytes-cut)
			rows.Set(s, key(), append(filler, someBlob.ID...))
		})
	}
}
