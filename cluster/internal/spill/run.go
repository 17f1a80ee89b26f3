package spill

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/klauspost/compress/s2"
)

// blockBytes is how much is compressed at once. An open file takes a few times that in memory.
const blockBytes = 64 << 10

// run is a file with rows in the order of their keys. Each row is the lengths of key and value, and then both.
type run struct {
	path string
	rows uint64
}

type runWriter struct {
	run
	file       vfs.File
	compressed *s2.Writer
	head       []byte // lengths and key of the newest row
	last       []byte // its key, in head
}

func (d *Dir) create() (*runWriter, error) {
	d.mu.Lock()
	d.files++
	path := d.fs.PathJoin(d.path, strconv.Itoa(d.files))
	d.mu.Unlock()
	file, err := d.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, diskError(err)
	}
	return &runWriter{run: run{path: path}, file: file, compressed: s2.NewWriter(copying{file, new([]byte)}, s2.WriterConcurrency(1), s2.WriterBlockSize(blockBytes))}, nil
}

// copying protects what is written: a [vfs.File] may change it, and an [io.Writer] must not.
type copying struct {
	file vfs.File
	room *[]byte
}

func (c copying) Write(b []byte) (int, error) {
	*c.room = append((*c.room)[:0], b...)
	return c.file.Write(*c.room)
}

func (w *runWriter) add(key, value []byte) error {
	if bytes.Compare(key, w.last) < 0 {
		return fmt.Errorf("row %x comes after %x", key, w.last)
	}
	w.head = binary.AppendUvarint(binary.AppendUvarint(w.head[:0], uint64(len(key))), uint64(len(value)))
	w.head = append(w.head, key...)
	w.last = w.head[len(w.head)-len(key):]
	w.rows++
	_, err := w.compressed.Write(w.head)
	if err == nil {
		_, err = w.compressed.Write(value)
	}
	return diskError(err)
}

func (w *runWriter) close() error { return diskError(cmp.Or(w.compressed.Close(), w.file.Close())) }

type runReader struct {
	run        // rows counts those that are left
	file       vfs.File
	from       *bufio.Reader
	key, value []byte // of the present row, in one array
}

func (d *Dir) open(r run) (*runReader, error) {
	file, err := d.fs.Open(r.path)
	if err != nil {
		return nil, diskError(err)
	}
	return &runReader{run: r, file: file, from: bufio.NewReader(s2.NewReader(file, s2.ReaderMaxBlockSize(blockBytes)))}, nil
}

// next reads a row, and reports whether there was one. It counts the rows, so a file that was cut off is an error.
func (r *runReader) next() (bool, error) {
	if r.rows == 0 {
		return false, nil
	}
	r.rows--
	var value uint64
	key, err := binary.ReadUvarint(r.from)
	if err == nil {
		value, err = binary.ReadUvarint(r.from)
	}
	if err == nil {
		both := slices.Grow(r.key[:0], int(key+value))[:key+value]
		r.key, r.value = both[:key], both[key:]
		_, err = io.ReadFull(r.from, both)
	}
	if err != nil {
		return false, diskError(fmt.Errorf("read %s: %w", r.path, err))
	}
	return true, nil
}
