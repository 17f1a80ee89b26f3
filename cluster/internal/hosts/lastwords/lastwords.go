package lastwords

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The file is a row of slots. A slot has the length of its note, a checksum, and the note.
const (
	slotBytes   = 2048
	headerBytes = 8
	maxSlots    = 4096

	// MaxNoteBytes is the size of the largest note.
	MaxNoteBytes = slotBytes - headerBytes
)

// ErrNoRoom says that a note is too large, or that there are too many.
var ErrNoRoom = errors.New("no room for the note")

// File holds the notes of this process. It costs nothing while nobody writes any. It is safe for
// concurrent use.
type File struct {
	fs   vfs.FS
	path string

	mu    sync.Mutex // guards the fields below, and writes to the file
	file  vfs.File   // nil: closed
	slots int        // in the file
	free  []int
}

// Note is a note in the file.
type Note struct{ slot, bytes int }

// Open returns the notes that the previous process has left at path, and begins an empty file there. The caller
// must have locked the directory.
func Open(fsys vfs.FS, path string) (*File, [][]byte, error) {
	previous, err := read(fsys, path)
	if err != nil {
		return nil, previous, fmt.Errorf("read %s: %w", path, err)
	}
	file, err := fsys.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, previous, err
	}
	return &File{fs: fsys, path: path, file: file}, previous, nil
}

func read(fsys vfs.FS, path string) (notes [][]byte, err error) {
	f, err := fsys.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.LimitReader(f, maxSlots*slotBytes))
	for ; len(b) > headerBytes; b = b[min(slotBytes, len(b)):] {
		size, rest := binary.BigEndian.Uint32(b), b[headerBytes:]
		if size == 0 || size > uint32(min(MaxNoteBytes, len(rest))) {
			continue
		}
		if note := rest[:size:size]; crc32.ChecksumIEEE(note) == binary.BigEndian.Uint32(b[4:]) { // a power cut may tear it
			notes = append(notes, note)
		}
	}
	return notes, errors.Join(err, f.Close())
}

// Write adds a note. It costs one system call. Errors: [ErrNoRoom], [fs.ErrClosed], those of the disk.
func (f *File) Write(note []byte) (Note, error) {
	if len(note) > MaxNoteBytes {
		return Note{}, ErrNoRoom
	}
	b := make([]byte, headerBytes, headerBytes+len(note))
	binary.BigEndian.PutUint32(b, uint32(len(note)))
	binary.BigEndian.PutUint32(b[4:], crc32.ChecksumIEEE(note))
	b = append(b, note...)

	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.file == nil:
		return Note{}, fs.ErrClosed
	case len(f.free) > 0:
	case f.slots == maxSlots:
		return Note{}, ErrNoRoom
	default:
		f.free = append(f.free, f.slots)
		f.slots++
	}
	n := Note{slot: f.free[len(f.free)-1], bytes: len(b)}
	if _, err := f.file.WriteAt(b, int64(n.slot)*slotBytes); err != nil {
		return Note{}, err
	}
	f.free = f.free[:len(f.free)-1]
	return n, nil
}

// Erase overwrites a note. Call it once for each. It ignores the zero Note.
func (f *File) Erase(n Note) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil || n.bytes == 0 {
		return nil
	}
	f.free = append(f.free, n.slot)
	_, err := f.file.WriteAt(make([]byte, n.bytes), int64(n.slot)*slotBytes)
	return err
}

// Close removes the file, because no note has ended this process.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		return nil
	}
	err := f.file.Close() // first, because Windows does not remove an open file
	f.file = nil
	return errors.Join(err, f.fs.Remove(f.path))
}
