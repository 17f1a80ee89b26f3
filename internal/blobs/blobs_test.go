package blobs

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

const piece = history.BlobPieceBytes

// memoryStore has one blob. It refuses the last piece before the others, as a leader does.
type memoryStore struct {
	mu      sync.Mutex
	pieces  map[int]history.BlobPiece
	size    int64
	discard bool
	fail    func(number int) error
}

func (s *memoryStore) WritePiece(_ context.Context, _ history.TaskHub, p history.BlobPiece) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fail != nil && s.fail(p.Number) != nil {
		return s.fail(p.Number)
	}
	if p.Last && len(s.pieces) != p.Number {
		return errors.New("the last piece is early")
	}
	if s.discard {
		p.Data = nil
	}
	s.pieces[p.Number], s.size = p, p.Size
	return nil
}

func (s *memoryStore) ReadPiece(_ context.Context, _ history.TaskHub, _ history.BlobID, n int) (history.BlobPiece, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fail != nil && s.fail(n) != nil {
		return history.BlobPiece{}, s.fail(n)
	}
	p := s.pieces[n]
	p.Size = s.size
	return p, nil
}

func newAccess(t *testing.T, encrypts bool) (Access, *memoryStore) {
	s := &memoryStore{pieces: make(map[int]history.BlobPiece)}
	a := Access{Store: s, Hub: "orders"}
	if encrypts {
		keys, err := envelope.Parse("encrypt " + envelope.NewKey())
		if err != nil {
			t.Fatal(err)
		}
		a.Codec = &envelope.Codec{Keys: keys}
	}
	return a, s
}

func content(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	copy(b, history.EncryptedPrefix)
	return b
}

func write(t *testing.T, a Access, data []byte) string {
	t.Helper()
	name, err := a.Write(t.Context(), iotest.HalfReader(bytes.NewReader(data)))
	if err != nil {
		t.Fatal(err)
	}
	return name
}

func TestContentComesBack(t *testing.T) {
	for _, encrypts := range []bool{false, true} {
		for _, size := range []int{0, 1, 100, piece - 1, piece, piece + 1, 6*piece + 17} {
			a, s := newAccess(t, encrypts)
			want := content(size)
			r, err := a.Open(t.Context(), write(t, a, want))
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(iotest.TestReader(r, want), r.Close()); err != nil {
				t.Errorf("%d bytes: %.200v", size, err)
			}
			for _, p := range s.pieces {
				if history.Payload(p.Data).Encrypted() != encrypts || len(p.Data) > 256<<10 {
					t.Errorf("piece %d of %d bytes has %d, and begins with %.8q", p.Number, size, len(p.Data), p.Data)
				}
			}
		}
	}
}

func TestPiecesListTheBlobsInThem(t *testing.T) {
	other := history.NewBlobID(5, [14]byte{5})
	for at := piece - history.BlobIDBytes; at <= piece; at++ {
		a, s := newAccess(t, true)
		data := make([]byte, at+history.BlobIDBytes)
		copy(data[at:], other)
		write(t, a, data)
		if got := string(s.pieces[0].Names) + string(s.pieces[1].Names); got != string(other) {
			t.Errorf("an ID at %d is listed as %q", at, got)
		}
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { return len(p), nil }

func TestWriteFails(t *testing.T) {
	broken := errors.New("broken")
	for name, c := range map[string]struct {
		from    io.Reader
		atPiece int
		want    error
	}{
		"a torn upload":  {io.MultiReader(bytes.NewReader(content(2*piece+5)), iotest.ErrReader(io.ErrUnexpectedEOF)), -1, io.ErrUnexpectedEOF},
		"an early piece": {zeros{}, 2, broken},
		"the last piece": {bytes.NewReader(content(piece)), 1, broken},
		"too large":      {io.LimitReader(zeros{}, history.MaxBlobBytes+1), -1, ErrTooLarge},
	} {
		a, s := newAccess(t, false)
		s.discard, s.fail = true, func(n int) error { return map[int]error{c.atPiece: broken}[n] }
		if got, err := a.Write(t.Context(), c.from); !errors.Is(err, c.want) {
			t.Errorf("%s: %q, %v; want %v", name, got, err, c.want)
		}
		for _, p := range s.pieces {
			if p.Last {
				t.Errorf("%s: the blob was finished", name)
			}
		}
	}
}

func TestOpenFails(t *testing.T) {
	a, s := newAccess(t, true)
	name := write(t, a, content(2*piece))
	if _, err := a.Open(t.Context(), strings.TrimSuffix(name, "0")); !errors.Is(err, ErrMissing) {
		t.Errorf("with a cut name: %v", err)
	}
	if _, err := (Access{Store: s}).Open(t.Context(), name); !errors.Is(err, envelope.ErrNoKey) {
		t.Errorf("without the key: %v", err)
	}
	r, err := a.Open(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	clear(s.pieces)
	if got, err := io.ReadAll(r); !errors.Is(err, ErrMissing) || len(got) != piece {
		t.Errorf("read %d bytes of a blob that was deleted meanwhile, and %v", len(got), err)
	}
}
