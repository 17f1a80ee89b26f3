package leader

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/memory"
)

func TestLargeReadsWaitAndSmallOnesPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := memory.Divide(memory.Minimum)
		rd := &readers{cfg: Config{Memory: budget}}
		read := func(pieces, bytes int) error {
			piece := make([]byte, bytes)
			return rd.readPayloads(t.Context(), func(m *rowMeter) error {
				for range pieces {
					if !m.admit(len(piece)) {
						return errNoRoomForAnswer
					}
				}
				return nil
			})
		}
		budget.Answers.Add(budget.Answers.Size()) // a slow client
		large := make(chan error, 1)
		go func() { large <- read(128, 128<<10) }()
		synctest.Wait()
		if err := read(10, 1000); err != nil || len(large) > 0 {
			t.Fatalf("the small read: %v; %d large ones have ended", err, len(large))
		}
		budget.Answers.Give(budget.Answers.Size())
		if err := <-large; err != nil || budget.Answers.Used()+budget.Reads.Used() != 0 {
			t.Errorf("the large read: %v; %d bytes are still taken", err, budget.Answers.Used()+budget.Reads.Used())
		}
	})
}

func TestLargeRequestIsRefusedWithoutMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Leader{loop: &loop{base: &base{cfg: Config{Memory: memory.Divide(memory.Minimum)}}}}
		large := &request{command: &raiseCommand{Data: make([]byte, 8<<20)}}
		if _, err := l.awaitRoom(t.Context(), large); err != nil {
			t.Fatal(err)
		}
		_, err := l.awaitRoom(t.Context(), large)
		if _, whole := errors.AsType[*api.OverloadError](err); !whole {
			t.Errorf("a second large request: %v", err)
		}
		if _, err := l.awaitRoom(t.Context(), &request{command: &raiseCommand{Data: make([]byte, 1000)}}); err != nil {
			t.Errorf("a small request: %v", err)
		}
	})
}
