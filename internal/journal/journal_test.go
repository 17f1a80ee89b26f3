package journal

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/valuefiles"
)

// replica applies one entry in each batch. The hash of an entry is its index. Package raftlog tests real ones.
type replica struct {
	t     *testing.T
	db    *pebble.DB
	w     *Writer
	index uint64
}

func newReplica(t *testing.T) *replica {
	db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem()})
	r := &replica{t: t, db: db}
	r.must(err)
	t.Cleanup(func() { r.must(db.Close()) })
	r.restart()
	return r
}

func (r *replica) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *replica) restart() {
	w, err := NewWriter(r.db, 7)
	r.must(err)
	r.w, w.limit = w, 1000
}

// apply takes key=value, from-to and keys to delete. Without any, it is a mark. It returns the new position.
func (r *replica) apply(writes ...string) []byte {
	b := r.db.NewBatch()
	for _, write := range writes {
		if key, value, ok := strings.Cut(write, "="); ok {
			r.must(b.Set([]byte(key), []byte(value), nil))
		} else if from, to, ok := strings.Cut(write, "-"); ok {
			r.must(b.DeleteRange([]byte(from), []byte(to), nil))
		} else {
			r.must(b.Delete([]byte(write), nil))
		}
	}
	r.index++
	r.w.Entry(r.index-1, r.index, len(writes) == 0)
	r.must(errors.Join(r.w.Note(b, r.index), b.Commit(pebble.NoSync), b.Close()))
	return Position(r.index, r.index)
}

func (r *replica) expect(since []byte, want string) {
	r.t.Helper()
	for _, memory := range []int{1, 200, 1 << 20} {
		it, err := (*valuefiles.Files)(nil).NewIter(r.db, nil)
		r.must(err)
		got, reader := "", Reader{State: it, Group: 7, Since: since, Now: Position(r.index, r.index), Memory: memory}
		err = reader.Each(nil, func(key, end, value []byte) bool {
			if got += " " + string(key); len(end) > 0 {
				got += "-" + string(end)
			}
			if value != nil {
				got += "=" + string(value)
			}
			return true
		})
		if errors.Is(err, ErrGap) {
			got, err = got+"gap", nil
		}
		if r.must(errors.Join(err, it.Close())); strings.TrimSpace(got) != want {
			r.t.Errorf("with %d bytes: %q, want %q", memory, got, want)
		}
	}
}

func (r *replica) stored() (rows string) {
	it, err := r.db.NewIter(&pebble.IterOptions{LowerBound: kindKey(0)})
	r.must(err)
	for it.First(); it.Valid(); it.Next() {
		rows += fmt.Sprintf("%x %x\n", it.Key(), it.Value())
	}
	r.must(it.Close())
	return rows
}

func TestChanges(t *testing.T) {
	r := newReplica(t)
	r.apply()
	since := r.apply("a=1", "b=1", "d=1", "z=1")
	r.expect(since, "")
	r.apply("b", "c-f", "x=")
	r.restart()
	r.apply("c-d", "c=2", "e=2", "zz")
	r.expect(since, "b c-f=2 e=2 x= zz")
}

func TestGaps(t *testing.T) {
	r := newReplica(t)
	early := r.apply("a=1")
	r.apply("b=1")
	since := r.apply()
	r.apply("c=1")
	for _, wrong := range [][]byte{early, Position(3, 99), Position(99, 3), {1}} {
		r.expect(wrong, "gap")
	}
	r.index += 5 // a snapshot
	r.expect(since, "gap")
	later := r.apply("d=1")
	r.apply("e=1")
	r.expect(since, "gap")
	r.expect(later, "e=1")
	r.must(Forget(r.db))
	r.restart()
	last := r.apply("f=1")
	r.apply("g=1")
	r.expect(later, "gap")
	r.expect(last, "g=1")
}

// A journal drops its oldest part when it is full, and ends when no more backups come. Restarts do not hide its size.
func TestOverflow(t *testing.T) {
	r := newReplica(t)
	fill := func() {
		for range 12 {
			r.apply("a=1")
			r.restart()
		}
	}
	first := r.apply()
	fill()
	second := r.apply()
	r.expect(first, "a=1")
	fill()
	r.expect(first, "gap")
	r.expect(second, "a=1")
	fill()
	if r.expect(second, "gap"); r.stored() != "" {
		t.Errorf("rows are left:\n%s", r.stored())
	}
}

func TestStoredForm(t *testing.T) {
	r := newReplica(t)
	r.apply("before=the first mark")
	r.apply()
	r.apply("ab=1", "ac-b")
	const want = `fffffffc0100000007 00000000000000020000000000000000
fffffffc020000000700000000000000020000000000000031 1000000000000000010000000000000002
fffffffc02000000070000000000000003000000000000006c 100000000000000002000000000000000300026162000101630162
`
	if got := r.stored(); got != want {
		t.Errorf("the rows are\n%s", got)
	}
}

// A day's journal and little memory must not lead to hundreds of passes.
func TestTooManyChangesToSort(t *testing.T) {
	r := newReplica(t)
	r.w.limit = maxBytes
	since := r.apply()
	for i := range smallBytes>>16 + 1 {
		r.apply(fmt.Sprint(i, strings.Repeat("k", 1<<16)))
	}
	for memory, want := range map[int]error{1 << 20: ErrGap, 2 << 20: nil} {
		it, err := (*valuefiles.Files)(nil).NewIter(r.db, nil)
		r.must(err)
		reader := Reader{State: it, Group: 7, Since: since, Now: Position(r.index, r.index), Memory: memory}
		if err := reader.Each(nil, func(_, _, _ []byte) bool { return false }); !errors.Is(err, want) {
			t.Errorf("with %d bytes: %v, want %v", memory, err, want)
		}
		r.must(it.Close())
	}
}
