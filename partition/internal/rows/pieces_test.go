package rows

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/memrows"
)

func TestRowsReadBack(t *testing.T) {
	for _, size := range []int{0, UnsplitBytes, UnsplitBytes + 1, UnsplitBytes + 2*PieceBytes} {
		s, key, data := memrows.Store{}, Key(anAddress, TableHistory, 0), make([]byte, size)
		for i := range data {
			data[i] = byte(i % 251)
		}
		pieces := Set(s, bytes.Clone(key), data)
		if pieces != PiecesOf(size) || pieces != len(s) || (pieces > 1) != (size > UnsplitBytes) {
			t.Errorf("%d bytes: Set counts %d pieces, PiecesOf %d, and the store %d", size, pieces, PiecesOf(size), len(s))
		}
		if got, err := Read(s, key); got == nil || !bytes.Equal(got, data) || err != nil {
			t.Errorf("%d bytes read back as %d others, %v", size, len(got), err)
		}
		if got, err := ReadPart(s, key, size, size/3, size); !bytes.Equal(got, data[size/3:]) || err != nil {
			t.Errorf("the end of %d bytes reads back as %d others, %v", size, len(got), err)
		}
		head, rests := Parts(data)
		for n := range pieces {
			if value, _ := s.Get(PieceKey(key, n)); len(rests) != pieces || !bytes.Equal(value, slices.Concat(head, rests[n])) {
				t.Errorf("%d bytes: piece %d differs from its parts", size, n)
			}
		}
		if Delete(s, key, pieces); len(s) > 0 {
			t.Errorf("%d bytes: %d pieces are left", size, len(s))
		}
	}
}

// lostEntry is a store that keeps only what is written ahead, as after a crash.
type lostEntry struct{ Store }

func (lostEntry) Set(_, _ []byte) {}
func (lostEntry) Delete([]byte)   {}

func TestOnlyOrphansAreDeleted(t *testing.T) {
	s, data := memrows.Store{}, make([]byte, 2*UnsplitBytes)
	Set(s, NumberedKey(anAddress, TableHistory, 2), data)
	committed := maps.Clone(s)
	Set(lostEntry{s}, NumberedKey(anAddress, TableHistory, 1), data)
	if len(s) == len(committed) {
		t.Fatal("nothing was written ahead")
	}
	if err := DeleteOrphans(s, anAddress.Partition); err != nil || !maps.EqualFunc(s, committed, bytes.Equal) {
		t.Errorf("%d pieces are left, want the %d of the committed row; %v", len(s), len(committed), err)
	}
}
