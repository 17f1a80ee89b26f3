package engine

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// relay runs coroutines that wait for each other's flags and for activities. It returns the order in which they went on,
// and how often their conditions were asked.
func relay(t *testing.T, n int, seed uint64, sleep bool) (order []int, asked int) {
	type flag struct {
		set  bool
		bell Bell
	}
	turns := rand.New(rand.NewPCG(seed, 0)).Perm(n)
	x := New(func(h *Handle) (history.Payload, *history.Failure) {
		c, flags, ended := code{Handle: h}, make([]flag, n+3), 0
		var never Bell
		for i, turn := range turns {
			h.Go(func() {
				ready := func() bool { asked++; return turn < 3 || flags[turn].set }
				if sleep {
					h.WaitForBells(&flags[turn].bell, &Bell{}, ready)
				} else {
					h.Wait(ready)
				}
				if order = append(order, i); i%2 == 0 {
					c.await(c.activity("a"))
				}
				flags[turn+3].set = true
				flags[turn+3].bell.Ring()
				ended++
			})
		}
		h.Go(func() { h.WaitForBells(&never, &Bell{}, func() bool { return false }) })
		h.Wait(func() bool { return ended == n })
		return nil, nil
	}, Identity{})
	defer unload(x)
	runWith(t, x, &history.ExecutionStarted{})
	for i := range (n + 1) / 2 {
		runWith(t, x, &history.TaskCompleted{TaskID: int32(i)})
	}
	if !x.Ended() || len(order) != n {
		t.Fatalf("%d of %d coroutines went on; ended: %v", len(order), n, x.Ended())
	}
	return order, asked
}

func TestSleepKeepsTheOrderOfCoroutines(t *testing.T) {
	for seed := range uint64(50) {
		want, _ := relay(t, 30, seed, false)
		if got, _ := relay(t, 30, seed, true); !slices.Equal(got, want) {
			t.Errorf("seed %d: order %v, want %v", seed, got, want)
		}
	}
}

func TestSleepersCostNothing(t *testing.T) {
	const n = 2000
	if _, asked := relay(t, n, 1, true); asked > 5*n {
		t.Errorf("the conditions of %d coroutines were asked %d times", n, asked)
	}
}
