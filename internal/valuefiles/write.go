package valuefiles

import (
	"errors"
	"fmt"
	"time"
)

// place is where a block begins.
type place struct {
	File
	offset uint32
}

func placeOf(group uint32, r Ref) place { return place{File{group, r.Number}, r.Offset} }

// Write is a write of blocks that has begun. Call either Finish or Abort.
type Write struct {
	files  *Files
	group  uint32
	blocks []Block
	done   chan struct{}
}

// Begin announces that blocks will be written, and does not wait. They may be there already.
func (f *Files) Begin(group uint32, blocks []Block) *Write {
	w := &Write{f, group, blocks, make(chan struct{})}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range blocks {
		p := placeOf(group, b.Ref)
		f.writes[p] = w
		f.pins[p.File]++
	}
	return w
}

// Finish writes the blocks to their places, and returns when they are durable.
func (w *Write) Finish() error {
	defer w.Abort()
	for rest := w.blocks; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Number == rest[0].Number {
			n++
		}
		id := File{w.group, rest[0].Number}
		if err := w.files.write(id, rest[:n]); err != nil {
			return fmt.Errorf("write values to %s: %w", w.files.Path(id), err)
		}
		rest = rest[n:]
	}
	return nil
}

// Abort ends the write.
func (w *Write) Abort() {
	f := w.files
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range w.blocks {
		p := placeOf(w.group, b.Ref)
		if f.unpin(p.File); f.writes[p] == w {
			delete(f.writes, p)
		}
	}
	close(w.done)
}

// write writes to a file that is pinned.
func (f *Files) write(id File, blocks []Block) error {
	if err := f.Create(id); err != nil {
		return err
	}
	file, err := f.fs.OpenReadWrite(f.Path(id), category)
	if err != nil {
		return err
	}
	for _, b := range blocks {
		if _, err := file.WriteAt(b.Data, int64(b.Offset)); err != nil {
			return errors.Join(err, file.Close())
		}
	}
	if err := errors.Join(file.SyncData(), file.Close()); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.files[id].wrote(blocks)
	f.groups[id.Group] = traffic{wrote: time.Now(), claimed: f.groups[id.Group].claimed}
	return nil
}

// Create makes an empty file durably, unless it exists.
func (f *Files) Create(id File) error {
	if f.Has(id) {
		return nil
	}
	f.naming <- struct{}{}
	defer func() { <-f.naming }()
	if f.Has(id) {
		return nil
	}
	file, err := f.fs.OpenReadWrite(f.Path(id), category)
	if err != nil {
		return err
	}
	if err := errors.Join(file.Close(), f.syncDir(f.dir)); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.files[id] = &uses{created: time.Now(), begin: f.clock.Add(1)}
	return nil
}

// Has reports whether a file was found or created, and was not deleted here since.
func (f *Files) Has(id File) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.files[id] != nil
}
