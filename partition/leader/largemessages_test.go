package leader

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// The inbox would take a payload through the log twice. But a sender does not wait for long.
func TestLargePayloadWaitsForItsEpisode(t *testing.T) {
	for _, c := range []struct {
		bytes, waits int // in units of StoreAfter
		stored       uint64
	}{
		{100, 1, 1},
		{100_000, 5, 0},
		{100_000, 6, 1},
		{8 << 20, maxStoreFactor - 1, 0},
		{8 << 20, maxStoreFactor, 1},
	} {
		t.Run(fmt.Sprintf("%d bytes after %d", c.bytes, c.waits), func(t *testing.T) {
			s := newStepper(t)
			start := s.start("a", "sleep:1h")
			start.command.(*startCommand).Input = history.Payload(bytes.Repeat([]byte("x"), c.bytes))
			s.step(start)
			for range c.waits {
				s.now = s.now.Add(s.loop.cfg.Limits.StoreAfter)
				s.step()
			}
			s.expect("stored messages", s.loop.stats.Stored, c.stored)
			s.step(s.episodes()...)
			for committed := uint64(0); committed < s.log.proposed; committed++ {
				s.log.commit(1)
				s.step()
			}
			s.expect("turns", s.loop.stats.Turns, uint64(1))
			if written := s.loop.stats.EntryBytes; c.stored == 0 && written > uint64(c.bytes)*11/10 {
				t.Errorf("the log got %d bytes", written)
			}
		})
	}
}
