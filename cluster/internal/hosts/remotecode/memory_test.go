package remotecode

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/memory"
)

func TestBusyNodeDoesNotRefuseOthersForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, request := &Executor{Replays: memory.NewPool(12 << 20)}, make([]byte, largeRequestBytes)
		e.Replays.Add(e.Replays.Size()) // its own jobs follow each other without a gap
		for range overdraftAfter / time.Second {
			if _, err := e.take(request); !errors.Is(err, api.ErrOverloaded) {
				t.Fatalf("an early try: %v", err)
			}
			time.Sleep(time.Second) // the leader rests
		}
		give, err := e.take(request)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := e.take(request); !errors.Is(err, api.ErrOverloaded) {
			t.Errorf("a second request beyond the pool: %v", err)
		}
		if give(); e.Replays.Used() != e.Replays.Size() {
			t.Errorf("%d bytes were not given back", e.Replays.Used()-e.Replays.Size())
		}
	})
}
