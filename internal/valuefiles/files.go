package valuefiles

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	nameFormat                       = "%d-%016x.values" // group and number
	category   vfs.DiskWriteCategory = "values"
)

// Files are the files of all groups in one directory. It keeps none of them open. It is safe for concurrent use.
// A nil Files can read a store that has no references.
type Files struct {
	fs      vfs.FS
	dir     string
	damaged func(path string, cause error)

	// naming (capacity 1) is held while a file is created or deleted.
	naming chan struct{}
	// clock orders readers against the beginning and the end of files.
	clock atomic.Uint64

	mu      sync.Mutex // guards the fields below, and each [uses]; never held while the disk works
	files   map[File]*uses
	pins    map[File]int // a file need not exist yet
	writes  map[place]*Write
	groups  map[uint32]traffic
	readers map[*reader]struct{}
}

// Open finds the files in a directory, which need not exist. It changes nothing. damaged hears of each file that lacks
// the value of a row.
func Open(fs vfs.FS, dir string, damaged func(path string, cause error)) (*Files, error) {
	names, err := fs.List(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("list the files of values: %w", err)
	}
	f := &Files{
		fs: fs, dir: dir, damaged: damaged, naming: make(chan struct{}, 1), files: make(map[File]*uses),
		pins: make(map[File]int), writes: make(map[place]*Write), groups: make(map[uint32]traffic), readers: make(map[*reader]struct{}),
	}
	for _, name := range names {
		id, ok := fileNamed(name)
		if !ok {
			continue
		}
		info, err := fs.Stat(f.Path(id))
		if err != nil {
			return nil, fmt.Errorf("measure a file of values: %w", err)
		}
		f.files[id] = &uses{size: info.Size(), created: info.ModTime()}
	}
	return f, nil
}

func fileNamed(name string) (id File, ok bool) {
	n, _ := fmt.Sscanf(name, nameFormat, &id.Group, &id.Number)
	return id, n == 2 && name == fmt.Sprintf(nameFormat, id.Group, id.Number)
}

// Path returns where a file is.
func (f *Files) Path(id File) string {
	return f.fs.PathJoin(f.dir, fmt.Sprintf(nameFormat, id.Group, id.Number))
}

// Read fills data, which has the size of a block. If the file lacks the block, the error is [pebble.ErrCorruption].
func (f *Files) Read(group uint32, r Ref, data []byte) error {
	path := f.Path(File{group, r.Number})
	file, err := f.fs.Open(path)
	if err == nil {
		var n int
		if n, err = file.ReadAt(data, int64(r.Offset)); n == len(data) && errors.Is(err, io.EOF) {
			err = nil
		}
		err = cmp.Or(err, file.Close())
	}
	switch {
	case errors.Is(err, os.ErrNotExist), errors.Is(err, io.EOF):
		err = fmt.Errorf("the value is missing: %w", pebble.ErrCorruption)
	case err == nil && !r.Fits(data):
		err = fmt.Errorf("wrong checksum: %w", pebble.ErrCorruption)
	case err == nil:
		return nil
	}
	return fmt.Errorf("read %d bytes at %d of %s: %w", r.Size, r.Offset, path, err)
}

// NoteDamaged reports a file to the function that [Open] has got.
func (f *Files) NoteDamaged(id File, cause error) { f.damaged(f.Path(id), cause) }

// All returns the files, by their number.
func (f *Files) All() []File { return f.where(func(File, *uses) bool { return true }) }

// Of returns the files of a group.
func (f *Files) Of(group uint32) []File {
	return f.where(func(id File, _ *uses) bool { return id.Group == group })
}

func (f *Files) where(is func(File, *uses) bool) (found []File) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, u := range f.files {
		if is(id, u) {
			found = append(found, id)
		}
	}
	slices.SortFunc(found, func(a, b File) int { return cmp.Compare(a.Number, b.Number) })
	return found
}

// Bytes returns the size of each group's files.
func (f *Files) Bytes() map[uint32]int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	sums := make(map[uint32]int64)
	for id, u := range f.files {
		sums[id.Group] += u.size
	}
	return sums
}

// Drop deletes the files of a group that does not run, and has no state any more. Readers keep theirs for now.
func (f *Files) Drop(group uint32) error {
	f.mu.Lock()
	delete(f.groups, group)
	for id, u := range f.files {
		if id.Group == group {
			u.forgetLog()
			u.end = f.clock.Add(1)
		}
	}
	f.mu.Unlock()
	_, err := f.DeleteEnded()
	return err
}

// Link gives another directory the files of a group that does not run.
func (f *Files) Link(group uint32, dir string) error {
	f.naming <- struct{}{}
	defer func() { <-f.naming }()
	for _, id := range f.Of(group) {
		err := vfs.LinkOrCopy(f.fs, f.Path(id), f.fs.PathJoin(dir, f.fs.PathBase(f.Path(id))))
		if err != nil && !errors.Is(err, os.ErrNotExist) { // the copy lacks what the replica has lost
			return err
		}
	}
	return f.syncDir(dir)
}

func (f *Files) syncDir(dir string) error {
	d, err := f.fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
