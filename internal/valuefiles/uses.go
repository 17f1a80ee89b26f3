package valuefiles

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

const (
	// entryPatience is how long values wait for their entry. After that, the leader may have to send them again.
	entryPatience = time.Minute
	// slowestEntry is how long they wait while further values come. The largest entry needs that at 14 KB/s.
	slowestEntry = time.Hour
)

// uses says who needs a file.
type uses struct {
	size int64
	// synced has the offsets of the values that this process has written since the file was last sealed. Only these can be
	// claimed: after a restart, a read cannot tell whether a value is on the disk or only in its cache.
	synced    map[uint32]bool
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
		u.synced = make(map[uint32]bool)
	}
	for _, b := range blocks {
		u.synced[b.Offset], u.size = true, max(u.size, int64(b.Offset)+int64(b.Size))
	}
	u.unclaimed, u.examined, u.sealed, u.end = time.Now(), time.Time{}, false, 0
}

func (u *uses) forgetLog() { u.synced, u.lastIndex, u.unclaimed = nil, 0, time.Time{} }

// traffic says when a group has last written and claimed a value.
type traffic struct{ wrote, claimed time.Time }

// awaitsEntry reports whether values of a file may still get their entry. On a slow link, that comes long after its first
// value. So the time counts from the group's last write, unless another entry has come since.
func (t traffic) awaitsEntry(u *uses) bool {
	waited := time.Since(u.unclaimed)
	return waited < entryPatience || waited < slowestEntry && u.unclaimed.After(t.claimed) && time.Since(t.wrote) < entryPatience
}

// Pin keeps a file, and lets its values be claimed, until unpin is called. The file need not exist yet.
func (f *Files) Pin(id File) (unpin func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pins[id]++
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.unpin(id)
	}
}

func (f *Files) unpin(id File) {
	if f.pins[id]--; f.pins[id] == 0 {
		delete(f.pins, id)
	}
}

// CanClaim reports whether a value is durable, or is being written. In a pinned file, it stays so.
func (f *Files) CanClaim(group uint32, r Ref) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := placeOf(group, r)
	return f.isSynced(p) || f.writes[p] != nil
}

func (f *Files) isSynced(p place) bool {
	u := f.files[p.File]
	return u != nil && u.synced[p.offset]
}

// Claim waits for the write of a value, and reports whether that is durable. If so, it stays until the log begins
// behind an index.
func (f *Files) Claim(group uint32, r Ref, index uint64) bool {
	p := placeOf(group, r)
	f.mu.Lock()
	defer f.mu.Unlock()
	for !f.isSynced(p) {
		w := f.writes[p]
		if w == nil {
			return false
		}
		f.mu.Unlock()
		<-w.done
		f.mu.Lock()
	}
	u := f.files[p.File]
	u.lastIndex, u.unclaimed = max(u.lastIndex, index), time.Time{}
	f.groups[group] = traffic{wrote: f.groups[group].wrote, claimed: time.Now()}
	return true
}

// EndClaims notes that a log has lost its entries after an index, durably.
func (f *Files) EndClaims(group uint32, last uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, u := range f.files {
		if id.Group == group {
			u.lastIndex = min(u.lastIndex, last)
		}
	}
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
		if f.pins[id] > 0 || u.lastIndex >= p.First || u.end > 0 {
			continue
		}
		if !all && (f.groups[id.Group].awaitsEntry(u) || known && u.examinedAt == p.Applied) {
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
	return len(f.where(func(id File, u *uses) bool { return f.pins[id] > 0 && u.lastIndex < groups[id.Group].First })) > 0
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
	if u == nil || u.end == 0 || f.pins[id] > 0 || f.isRead(u) {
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
