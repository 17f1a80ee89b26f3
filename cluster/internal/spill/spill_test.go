package spill

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// fill adds rows to three groups, and returns them as "key=value". The bounds are so low that a merge takes several passes.
func fill(fs vfs.FS) (d *Dir, want [3][]string, err error) {
	if d, err = New(fs, "/rows"); err != nil {
		return nil, want, err
	}
	d.sortBytes, d.fanIn = 2000, 3
	rng := rand.New(rand.NewPCG(1, 2))
	for range 2 {
		w := d.NewWriter()
		for i := 0; i < 200 && err == nil; i++ {
			group, add, key := rng.IntN(3), w.Append, fmt.Sprintf("%03d", i)
			if rng.IntN(2) == 0 {
				add, key = w.Insert, fmt.Sprintf("%03d", rng.IntN(200))
			}
			value := strings.Repeat(string(rune('a'+i%26)), []int{0, 1, 30, 3 * blockBytes}[min(i%150, 2)+i/199])
			want[group] = append(want[group], key+"="+value)
			err = add(uint32(group), []byte(key), []byte(value))
		}
		err = errors.Join(err, w.Close())
	}
	return d, want, err
}

func ignore(_, _ []byte) error { return nil }

func TestMerge(t *testing.T) {
	fs := vfs.NewMem()
	d, want, err := fill(fs)
	if err != nil || d.Rows() != 400 {
		t.Fatal(d.Rows(), err)
	}
	for group := range want {
		if len(d.runs[uint32(group)]) <= 2*d.fanIn {
			t.Errorf("group %d has too few files for this test", group)
		}
		var got []string
		var last []byte
		err := d.Merge(t.Context(), uint32(group), func(key, value []byte) error {
			if bytes.Compare(key, last) < 0 {
				t.Errorf("%s comes after %s", key, last)
			}
			last, got = bytes.Clone(key), append(got, string(key)+"="+string(value))
			return nil
		})
		if err != nil || !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want[group]))) {
			t.Errorf("group %d has %d rows that are not the %d added ones: %v", group, len(got), len(want[group]), err)
		}
	}
	if left, err := fs.List("/rows"); err != nil || len(left) > 0 {
		t.Errorf("files are left: %v, %v", left, err)
	}
}

func TestRefusals(t *testing.T) {
	d, _, err := fill(vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	w := d.NewWriter()
	if w.Append(9, []byte("b"), nil) != nil || w.Append(9, []byte("a"), nil) == nil || w.Close() != nil {
		t.Error("want an error only for the row that is out of order")
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := d.Merge(ended, 0, ignore); !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled merge: %v", err)
	}
}

func TestChangedFile(t *testing.T) {
	for what, change := range map[string]func([]byte) []byte{
		"empty":   func([]byte) []byte { return nil },
		"short":   func(b []byte) []byte { return b[:len(b)-1] },
		"flipped": func(b []byte) []byte { b[len(b)-1] ^= 1; return b },
	} {
		fs := vfs.NewMem()
		d, _, err := fill(fs)
		if err != nil {
			t.Fatal(err)
		}
		path := d.runs[0][0].path
		data, err := fs.UnsafeGetFileDataBuffer(path)
		if err != nil {
			t.Fatal(err)
		}
		f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
		if err == nil {
			_, err = f.Write(change(bytes.Clone(data)))
		}
		if err != nil || f.Close() != nil {
			t.Fatal(err)
		}
		if err := d.Merge(t.Context(), 0, ignore); !errors.Is(err, ErrDisk) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// Whichever operation of the disk fails, the caller hears of it.
func TestFailingDisk(t *testing.T) {
	broken := errors.New("broken")
	for n := 1; ; n += 7 {
		left := n
		d, _, err := fill(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(errorfs.Op) error {
			if left--; left == 0 {
				return broken
			}
			return nil
		})))
		if err == nil {
			err = d.Merge(t.Context(), 0, ignore)
		}
		if left > 0 && err == nil {
			return
		}
		if !errors.Is(err, broken) || !errors.Is(err, ErrDisk) {
			t.Fatalf("operation %d fails: %v", n, err)
		}
	}
}
