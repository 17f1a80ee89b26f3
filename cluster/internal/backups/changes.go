package backups

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/journal"
	"github.com/reprise-run/reprise/internal/rowpage"
	"github.com/reprise-run/reprise/raftlog"
)

// Position names the state, so that a later backup can ask for the changes since.
func (s *State) Position() ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, rpc.ErrCutGone
	}
	return raftlog.PositionOf(s.Rows, raftlog.GroupID(s.Partition))
}

// Read returns the page behind a key: of the changes since a position if the journal has them, or else of all rows.
// memory is for sorting the changed keys.
func (s *State) Read(since, after []byte, memory int) (p Page, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return p, rpc.ErrCutGone
	}
	if len(since) > 0 {
		p, err = s.changesLocked(since, after, memory)
	}
	if len(since) == 0 || errors.Is(err, journal.ErrGap) {
		s.changes = journal.Reader{}
		p, err = s.rowsLocked(after)
	}
	if err != nil { // a node with a damaged file gives its leaderships away, so the next cut is on another one
		return Page{}, fmt.Errorf("%w: read partition %d for a backup: %w", rpc.ErrCutGone, s.Partition, err)
	}
	p.Sum, p.Size = sha256.Sum256(p.Rows), len(p.Rows)
	s.lastSize = p.Size
	return p, nil
}

func (s *State) changesLocked(since, after []byte, memory int) (Page, error) {
	if !bytes.Equal(s.changes.Since, since) {
		now, err := raftlog.PositionOf(s.Rows, raftlog.GroupID(s.Partition))
		if err != nil {
			return Page{}, err
		}
		s.changes = journal.Reader{State: s.Rows, Group: s.Partition, Since: bytes.Clone(since), Now: now, Memory: memory}
	}
	p := Page{Rows: make([]byte, 0, rowpage.ChangeBytes), Changes: true}
	err := s.changes.Each(after, func(key, end, value []byte) bool {
		const lengths = 16
		if p.More = p.Last != nil && len(p.Rows)+len(key)+len(end)+len(value)+lengths > rowpage.ChangeBytes; p.More {
			return false
		}
		p.Rows, p.Last = rowpage.AppendChange(p.Rows, rowpage.Change{Key: key, End: end, Value: value}), append(p.Last[:0], key...)
		return true
	})
	return p, err
}
