package entryfiles

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/batchbuf"
)

const (
	// fileBytes is the size after which the next file begins.
	fileBytes = 16 << 20
	// cachedBytes is how much of a file stays in the page cache, before the newest write. Older entries are rarely read.
	cachedBytes = 2 << 20

	nameFormat                       = "%d-%d.entries" // group and number
	category   vfs.DiskWriteCategory = "log-entries"
)

// ErrLost says that a place does not have the data that was written there.
var ErrLost = errors.New("the data is missing or damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Files are the files of all groups in one directory. It keeps none of them open. It is safe for concurrent use, but
// only one goroutine at a time may call DropBefore, EraseBefore or Link.
type Files struct {
	fs  vfs.FS
	dir string

	mu     sync.Mutex // guards the fields below
	next   uint64     // number of the next file
	groups map[uint32]*series
}

// series are the files of one group.
type series struct {
	numbers []uint64 // ascending, never empty
	// end is where the last write ends, or where it begins while it runs. With offset 0, the next write begins a file.
	end     Place
	writing bool
}

// Open finds the files in a directory, and changes nothing.
func Open(fs vfs.FS, dir string) (*Files, error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, fmt.Errorf("list the files of log entries: %w", err)
	}
	f := &Files{fs: fs, dir: dir, next: 1, groups: make(map[uint32]*series)}
	for _, name := range names {
		var group uint32
		var number uint64
		if n, _ := fmt.Sscanf(name, nameFormat, &group, &number); n == 2 && name == fmt.Sprintf(nameFormat, group, number) {
			f.add(group, number)
		}
	}
	for _, s := range f.groups {
		slices.Sort(s.numbers)
		s.end = Place{File: f.next}
	}
	return f, nil
}

func (f *Files) add(group uint32, number uint64) *series {
	if f.groups[group] == nil {
		f.groups[group] = new(series)
	}
	s := f.groups[group]
	s.numbers, f.next = append(s.numbers, number), max(f.next, number+1)
	return s
}

// SyncNewest makes durable what a process has written before it died. If its fsync has failed, this one succeeds, and
// the data may be only in the page cache. So the cache is emptied, and the check of the last write reads the disk.
func (f *Files) SyncNewest() error {
	for _, group := range f.Groups() {
		file, err := f.fs.OpenReadWrite(f.path(group, slices.Max(f.numbers(group))), category)
		if err == nil {
			err = file.SyncData()
			Uncache(file, math.MaxInt64)
			err = errors.Join(err, file.Close(), f.syncDir(f.dir))
		}
		if err != nil {
			return fmt.Errorf("sync the entries of group %d: %w", group, err)
		}
	}
	return nil
}

// Append writes the data of entries, and starts their fsync. wait returns when that has ended. Call it once: after the
// places are stored, and before the group's next Append. After an error, the group must not write again.
func (f *Files) Append(group uint32, entries [][]byte) (places []Place, wait func() error, err error) {
	s, begin := f.beginWrite(group)
	file, err := f.fs.OpenReadWrite(f.path(group, begin.File), category)
	if err != nil {
		return nil, nil, err
	}
	end := begin
	for i, data := range entries {
		if _, err := file.WriteAt(data, int64(end.Offset)); err != nil {
			return nil, nil, errors.Join(err, file.Close())
		}
		places = append(places, Place{end.File, end.Offset, uint32(len(data)), crc32.Checksum(data, castagnoli), uint32(i)})
		end.Offset += uint32(len(data))
	}
	synced := make(chan error, 1)
	go func() {
		err := file.SyncData()
		if err == nil && begin.Offset == 0 {
			err = f.syncDir(f.dir)
		}
		Uncache(file, int64(begin.Offset)-cachedBytes)
		synced <- errors.Join(err, file.Close())
	}()
	return places, func() error {
		err := <-synced
		f.mu.Lock()
		defer f.mu.Unlock()
		s.end, s.writing = end, false
		return err
	}, nil
}

func (f *Files) beginWrite(group uint32) (*series, Place) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.groups[group]
	if s == nil || s.end.Offset == 0 || s.end.Offset >= fileBytes {
		begin := Place{File: f.next}
		s = f.add(group, begin.File)
		s.end = begin
	}
	s.writing = true
	return s, s.end
}

// Read calls use with the data at a place, which is only valid during the call. It may return [ErrLost].
func (f *Files) Read(group uint32, p Place, use func(data []byte)) error {
	path := f.path(group, p.File)
	file, err := f.fs.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("open %s: %w", path, ErrLost)
	}
	if err != nil {
		return err
	}
	data := batchbuf.Take(int(p.Size))[:p.Size]
	defer batchbuf.Give(data)
	n, err := file.ReadAt(data, int64(p.Offset))
	if errors.Is(err, io.EOF) {
		err = nil
	}
	if err == nil && (n < len(data) || crc32.Checksum(data, castagnoli) != p.Sum) {
		err = ErrLost
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("read %d bytes at %d of %s: %w", p.Size, p.Offset, path, err)
	}
	use(data)
	return nil
}

// Path returns the file of a place.
func (f *Files) Path(group uint32, p Place) string { return f.path(group, p.File) }

// Has reports whether a group has the file of a place.
func (f *Files) Has(group uint32, p Place) bool { return slices.Contains(f.numbers(group), p.File) }

// ContinueAfter makes a group that does not write now use only files after that of a place.
func (f *Files) ContinueAfter(group uint32, p Place) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.next = max(f.next, p.File+1)
	if s := f.groups[group]; s != nil {
		s.end = Place{File: f.next}
	}
}

// Groups returns the groups that have files.
func (f *Files) Groups() []uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Keys(f.groups))
}

// Bytes returns the size of a group's files.
func (f *Files) Bytes(group uint32) (sum int64, err error) {
	for _, number := range f.numbers(group) {
		info, err := f.fs.Stat(f.path(group, number))
		if err == nil {
			sum += info.Size()
		} else if !errors.Is(err, os.ErrNotExist) { // dropped meanwhile
			return 0, err
		}
	}
	return sum, nil
}

// End returns a place after all data of a group whose places are stored, and before all other data.
func (f *Files) End(group uint32) Place {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s := f.groups[group]; s != nil {
		return s.end
	}
	return Place{}
}

// DropBefore deletes the files of a group that end before a place, or at it. A file that stays keeps no other.
func (f *Files) DropBefore(group uint32, p Place) (failed error) {
	f.mu.Lock()
	if s := f.groups[group]; s != nil && !s.writing && s.end == p && p.Offset > 0 {
		p = Place{File: p.File + 1}
		s.end = p
	}
	f.mu.Unlock()
	for _, number := range f.numbers(group) {
		if number >= p.File {
			break
		}
		if err := f.fs.Remove(f.path(group, number)); err != nil && !errors.Is(err, os.ErrNotExist) {
			failed = err
			continue
		}
		f.mu.Lock()
		s := f.groups[group]
		if s.numbers = slices.DeleteFunc(s.numbers, func(n uint64) bool { return n == number }); len(s.numbers) == 0 {
			delete(f.groups, group)
		}
		f.mu.Unlock()
	}
	return failed
}

// EraseBefore is like [Files.DropBefore], and overwrites what the file of the place has before it.
func (f *Files) EraseBefore(group uint32, p Place) error {
	if err := f.DropBefore(group, p); err != nil || p.Offset == 0 || !f.Has(group, p) {
		return err
	}
	file, err := f.fs.OpenReadWrite(f.path(group, p.File), category)
	if err != nil {
		return err
	}
	zeros := make([]byte, 256<<10)
	for at := 0; at < int(p.Offset) && err == nil; at += len(zeros) {
		_, err = file.WriteAt(zeros[:min(len(zeros), int(p.Offset)-at)], int64(at))
	}
	return errors.Join(err, file.SyncData(), file.Close())
}

// Link gives another directory the files of a group that does not write now. Its later writes go to new files,
// and [Files.End] is after these, so that they are deleted and not overwritten.
func (f *Files) Link(group uint32, dir string) error {
	f.ContinueAfter(group, Place{})
	for _, number := range f.numbers(group) {
		path := f.path(group, number)
		if err := vfs.LinkOrCopy(f.fs, path, f.fs.PathJoin(dir, f.fs.PathBase(path))); err != nil {
			return err
		}
	}
	return f.syncDir(dir)
}

func (f *Files) numbers(group uint32) []uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s := f.groups[group]; s != nil {
		return slices.Clone(s.numbers)
	}
	return nil
}

func (f *Files) path(group uint32, number uint64) string {
	return f.fs.PathJoin(f.dir, fmt.Sprintf(nameFormat, group, number))
}

func (f *Files) syncDir(dir string) error {
	d, err := f.fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
