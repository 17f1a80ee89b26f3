package lastwords

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestNextProcessReadsTheNotes(t *testing.T) {
	for path, fsys := range map[string]vfs.FS{"running": vfs.NewMem(), filepath.Join(t.TempDir(), "running"): vfs.Default} {
		open := func(want string) *File {
			t.Helper()
			f, previous, err := Open(fsys, path)
			if got := fmt.Sprintf("%s", previous); err != nil || got != want {
				t.Fatalf("Open: %s, %v; want %s", got, err, want)
			}
			return f
		}
		write := func(f *File, text string) Note {
			t.Helper()
			n, err := f.Write([]byte(text))
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		f := open("[]")
		first, _, torn := write(f, "the first one"), write(f, "b"), write(f, "torn")
		if _, err := f.Write(make([]byte, MaxNoteBytes+1)); !errors.Is(err, ErrNoRoom) {
			t.Errorf("a large note: %v", err)
		}
		_, err := f.file.WriteAt([]byte("x"), int64(torn.slot)*slotBytes+headerBytes)
		if err := errors.Join(err, f.Erase(first), f.Erase(Note{})); err != nil {
			t.Fatal(err)
		}
		write(f, "c")
		if err := f.file.Close(); err != nil { // as the end of the process does
			t.Fatal(err)
		}
		f = open("[c b]")
		write(f, "d")
		if err := errors.Join(f.Close(), open("[]").Close()); err != nil {
			t.Fatal(err)
		}
	}
}
