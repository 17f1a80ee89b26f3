package valuefiles

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// entryPatience is how long values wait for their entry. After that, the leader may have to send them again.
const entryPatience = time.Minute

// uses says who needs a file.
type uses struct {
	size int64
	pins int
	// synced has the offsets of the values that this process has written since the file was last sealed. Only these can be
	// claimed: after a restart, a read cannot tell whether a value is on the disk or only in its cache.
	synced    map[uint32]struct{}
	unclaimed time.Time // of the last write, if no claim has followed
	lastIndex uint64    // of the newest entry that refers to the file
	sealed    bool      // nothing was written since [Files.Seal]

	created, examined time.Time
	examinedAt        uint64 // the applied index then
	// begin and end are, by the clock of [Files], when the file was created, and when the state ceased to refer to it.
	// The end is 0 until then.
	begin, end uint64
}

func (u *uses) wrote(blocks []Block) {
	if u.synced == nil {
		u.synced = make(map[uint32]struct{})
	}
	for _, b := range blocks {
		u.synced[b.Offset], u.size = struct{}{}, max(u.size, int64(b.Offset)+int64(b.Size))
	}
	u.unclaimed = time.Now()
}

func (u *uses) forgetLog() { u.synced, u.lastIndex, u.unclaimed = nil, 0, time.Time{} }

// Pin keeps a file until unpin is called. It creates the file if there is none.
func (f *Files) Pin(id File) (unpin func(), err error) {
	if unpin = f.PinExisting(id); unpin != nil {
		return unpin, nil
	}
	f.naming <- struct{}{}
	defer func() { <-f.naming }()
	if unpin = f.PinExisting(id); unpin != nil {
		return unpin, nil
	}
	if err := f.create(id); err != nil {
		return nil, err
	}
	return f.PinExisting(id), nil
}

// PinExisting is like Pin, but returns nil if there is no such file. It does not wait for the disk.
func (f *Files) PinExisting(id File) (unpin func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	u := f.files[id]
	if u == nil {
		return nil
	}
	u.pins, u.sealed, u.end, u.examined = u.pins+1, false, 0, time.Time{}
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		u.pins--
	}
}

// Claim reports whether a value is durable. If so, it stays until the log begins behind an index.
func (f *Files) Claim(group uint32, r Ref, index uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	u := f.files[File{group, r.Number}]
	if u == nil {
		return false
	}
	_, synced := u.synced[r.Offset]
	if synced {
		u.lastIndex, u.unclaimed = max(u.lastIndex, index), time.Time{}
	}
	return synced
}

// ResetClaims tells which files the log of a starting replica needs: the index of the newest entry, by their number.
func (f *Files) ResetClaims(group uint32, lastIndex map[uint64]uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, u := range f.files {
		if id.Group == group {
			u.forgetLog()
			u.lastIndex, u.sealed, u.examined = lastIndex[id.Number], false, time.Time{}
		}
	}
}

// Progress is how far a replica is.
type Progress struct {
	First   uint64 // no earlier entry is in its log, not even after a crash
	Applied uint64
}

// Candidate is a file that only rows may need.
type Candidate struct {
	File
	Size int64
	// Known is set if it was examined before.
	Known bool

	urgency float64
}

// Seal returns the files of these groups that only rows may need, with the best bets for garbage first. Their values can
// no longer be claimed. Unless all is set, it leaves out files whose values may still get an entry, and those whose state
// has not changed since [Files.Examined]. One goroutine at a time may go from Seal to [Files.End].
func (f *Files) Seal(groups map[uint32]Progress, all bool) (found []Candidate) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, u := range f.files {
		p, known := groups[id.Group], !u.examined.IsZero()
		if u.pins > 0 || u.lastIndex >= p.First || u.end > 0 {
			continue
		}
		if !all && (time.Since(u.unclaimed) < entryPatience || known && u.examinedAt == p.Applied) {
			continue
		}
		u.synced, u.sealed = nil, true
		// Most values die young, so a file is examined more rarely as it ages.
		urgency := time.Since(u.examined).Seconds() / (time.Since(u.created).Abs().Seconds() + 1)
		found = append(found, Candidate{id, u.size, known, urgency})
	}
	slices.SortFunc(found, func(a, b Candidate) int {
		return cmp.Or(cmp.Compare(b.urgency, a.urgency), cmp.Compare(a.Number, b.Number))
	})
	return found
}

// Unsettled reports whether a file of these groups is pinned, although no entry of the log refers to it.
func (f *Files) Unsettled(groups map[uint32]Progress) bool {
	return len(f.where(func(id File, u *uses) bool { return u.pins > 0 && u.lastIndex < groups[id.Group].First })) > 0
}

// Examined notes that a file was worth keeping when the entries up to an index were applied.
func (f *Files) Examined(id File, applied uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if u := f.files[id]; u != nil && u.sealed {
		u.examined, u.examinedAt = time.Now(), applied
	}
}

// End notes that the durable state no longer refers to a sealed file. If that was written since, it stays.
func (f *Files) End(id File) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if u := f.files[id]; u != nil && u.sealed {
		u.end = f.clock.Add(1)
	}
}

// DeleteEnded deletes the files that have ended, and returns how many must stay because of a reader.
func (f *Files) DeleteEnded() (kept int, err error) {
	for _, id := range f.where(func(_ File, u *uses) bool { return u.end > 0 }) {
		deleted, failed := f.deleteEnded(id)
		if err = errors.Join(err, failed); !deleted {
			kept++
		}
	}
	return kept, err
}

func (f *Files) deleteEnded(id File) (deleted bool, _ error) {
	f.naming <- struct{}{}
	defer func() { <-f.naming }()
	f.mu.Lock()
	u := f.files[id]
	if u == nil || u.end == 0 || u.pins > 0 || f.isRead(u) {
		f.mu.Unlock()
		return false, nil
	}
	delete(f.files, id)
	f.mu.Unlock()
	if err := f.fs.Remove(f.Path(id)); err != nil && !errors.Is(err, os.ErrNotExist) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.files[id] = u
		return false, fmt.Errorf("delete old values: %w", err)
	}
	return true, nil
}

// isRead reports whether a reader may see a reference to a file that has ended. Call it with mu held.
func (f *Files) isRead(u *uses) bool {
	for r := range f.readers {
		if r.before < u.end && u.begin <= r.after.Load() {
			return true
		}
	}
	return false
}
