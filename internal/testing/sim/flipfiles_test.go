//go:build long

package sim

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const raftDir = "/data/raft"

// fileKind is a kind of file in [raftDir].
type fileKind struct {
	pattern string
	newest  bool // the older files are not in use
	padded  bool // much of the file may be zeros that nobody reads
}

// fileKinds lacks blob files, because the stores keep all values in their tables. [checkKinds] notices if that changes.
var fileKinds = []fileKind{
	{pattern: "state/*.sst"},
	{pattern: "log/*.sst"},
	{pattern: "log/*.log", newest: true, padded: true},
	{pattern: "log/*.entries"},
	{pattern: "state/MANIFEST-*", newest: true},
	{pattern: "log/MANIFEST-*", newest: true},
	{pattern: "*/OPTIONS-*"},
	{pattern: "marks", padded: true},
	{pattern: "values/*.values", padded: true},
}

func (k fileKind) has(file string) bool {
	ok, err := path.Match(path.Join(raftDir, k.pattern), file)
	if err != nil {
		panic(err)
	}
	return ok
}

// flippedBit is a place on a disk.
type flippedBit struct {
	file              string
	offset, size, bit int
}

func (b flippedBit) String() string {
	return fmt.Sprintf("bit %d of byte %d of %d in %s", b.bit, b.offset, b.size, b.file)
}

// flip flips a random bit in a file of this kind. Nothing else may use the disk meanwhile. Error: [os.ErrNotExist].
func (k fileKind) flip(disk vfs.FS, rng *rand.Rand) (b flippedBit, err error) {
	files, err := filesWithData(disk)
	if err = errors.Join(err, checkKinds(files)); err != nil {
		return b, err
	}
	if files = slices.DeleteFunc(files, func(file string) bool { return !k.has(file) }); len(files) == 0 {
		return b, fmt.Errorf("%s: %w", k.pattern, os.ErrNotExist)
	}
	if b.file = files[rng.IntN(len(files))]; k.newest || rng.IntN(2) == 0 { // followers need the end of a log
		b.file = slices.Max(files)
	}
	f, err := disk.OpenReadWrite(b.file, vfs.WriteCategoryUnspecified)
	if err != nil {
		return b, err
	}
	defer func() { err = errors.Join(err, f.Sync(), f.Close()) }()
	data, err := io.ReadAll(f)
	if err != nil {
		return b, err
	}
	if !slices.ContainsFunc(data, func(c byte) bool { return c != 0 }) {
		return b, fmt.Errorf("data in %s: %w", b.file, os.ErrNotExist)
	}
	b.offset, b.size, b.bit = rng.IntN(len(data)), len(data), rng.IntN(8)
	for k.padded && data[b.offset] == 0 {
		b.offset = rng.IntN(len(data))
	}
	_, err = f.WriteAt([]byte{data[b.offset] ^ 1<<b.bit}, int64(b.offset))
	return b, err
}

// filesWithData returns the files of both stores, those of values, and the marks, sorted.
func filesWithData(disk vfs.FS) ([]string, error) {
	files := []string{path.Join(raftDir, "marks")}
	for _, store := range []string{"log", "state", "values"} {
		names, err := disk.List(path.Join(raftDir, store))
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			file := path.Join(raftDir, store, name)
			if info, err := disk.Stat(file); err != nil {
				return nil, err
			} else if info.Size() > 0 {
				files = append(files, file)
			}
		}
	}
	slices.Sort(files)
	return files, nil
}

// checkKinds returns an error for a file in which no seed would flip a bit.
func checkKinds(files []string) error {
	for _, file := range files {
		unused := fileKind{pattern: "state/*.log"}.has(file) // this store writes no record to its WAL
		if !unused && !slices.ContainsFunc(fileKinds, func(k fileKind) bool { return k.has(file) }) {
			return fmt.Errorf("%s is of no kind that gets flips", file)
		}
	}
	return nil
}
