package raftlog

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/raftlog/internal/scrub"
)

// findDamagedFiles reads all tables and values, because people destroy the other copies after a recovery.
func (s *Stopped) findDamagedFiles() error {
	h, ctx := s.host, context.Background()
	for _, store := range []scrub.Store{h.scrubber.store(ctx, "log", h.log.db), h.scrubber.store(ctx, "state", h.state)} {
		store.Pace = func(int) error { return nil }
		tables, err := store.Tables()
		if err != nil {
			return fmt.Errorf("list the tables of %s: %w", store.Dir, err)
		}
		for _, number := range tables {
			if err := store.Check(ctx, number); scrub.IsDamage(err) {
				s.noteDamaged(store.Path(number))
			} else if err != nil {
				return fmt.Errorf("read %s: %w", store.Path(number), err)
			}
		}
	}
	logged, err := h.log.loggedValues()
	if err != nil {
		return err
	}
	for _, id := range h.values.All() {
		if err := h.checkValueFile(id, logged[id], func(int) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

func (s *Stopped) noteDamaged(path string) {
	if !slices.Contains(s.damagedFiles, path) {
		s.damagedFiles = append(s.damagedFiles, path)
	}
}
