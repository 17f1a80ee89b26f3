package backups

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// collectorCuts is what the number of each cut for the collector of blobs is a multiple of. Backups take the next
// number, so the two do not end each other's cuts.
const collectorCuts = 1 << 16

// NextCollectorCut returns the number for a cut of the collector.
func NextCollectorCut(newest uint64) uint64 { return (newest/collectorCuts + 1) * collectorCuts }

// searchedAtOnce is after how many bytes of rows a page of a search ends.
const searchedAtOnce = 4 << 20

// NamedBlobs is a page of the search for the names of blobs.
type NamedBlobs struct {
	Blobs []history.BlobID
	// Next is the key at which the search goes on; nil at the end.
	Next []byte
}

// SearchBlobs returns the blobs that some rows name, from a key on. That is empty for the first page.
func (s *State) SearchBlobs(from []byte) (page NamedBlobs, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return page, rpc.ErrCutGone
	}
	if len(from) == 0 {
		from = partition.MetaKey(s.Partition)
	}
	search, size := partition.BlobSearch{Found: make(map[history.BlobID]bool)}, 0
	for s.Rows.SeekGE(from); err == nil && s.Rows.Valid(); {
		key := s.Rows.Key()
		if next := search.Skip(key); next != nil {
			s.Rows.SeekGE(next)
			continue
		}
		var value []byte
		if value, err = s.Rows.Value(); err == nil {
			err = search.Add(key, value)
		}
		if size >= searchedAtOnce { // the next page begins with this row again, and that is not the first one of this page
			page.Next = bytes.Clone(key)
			break
		}
		size += len(key) + len(value)
		s.Rows.Next()
	}
	if err == nil {
		err = s.Rows.Error()
	}
	if err != nil {
		return NamedBlobs{}, fmt.Errorf("search partition %d for the names of blobs: %w", s.Partition, err)
	}
	page.Blobs = slices.Collect(maps.Keys(search.Found))
	return page, nil
}
