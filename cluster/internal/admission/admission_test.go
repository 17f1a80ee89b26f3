package admission

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// slowHub is a task hub whose counts end when the test says so.
type slowHub struct {
	admitted
	limits                history.HubLimits
	answers               chan api.HubCount
	counts, taken, denied atomic.Int32
}

// start sends some starts at a time, and returns when each has an answer or waits.
func (h *slowHub) start(at time.Time, starts int) {
	for range starts {
		go func() {
			refusal := h.admit(at, h.limits, func() (api.HubCount, error) {
				h.counts.Add(1)
				return <-h.answers, nil
			})
			if refusal == nil {
				h.taken.Add(1)
			} else {
				h.denied.Add(1)
			}
		}()
	}
	synctest.Wait()
}

func (h *slowHub) answer(c api.HubCount) {
	h.answers <- c
	synctest.Wait()
}

func (h *slowHub) want(t *testing.T, counts, taken, denied int32) {
	t.Helper()
	if got, want := [3]int32{h.counts.Load(), h.taken.Load(), h.denied.Load()}, [3]int32{counts, taken, denied}; got != want {
		t.Errorf("counts, admitted and refused starts are %v, want %v", got, want)
	}
}

func TestStartsDuringACount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &slowHub{limits: history.HubLimits{OpenInstances: 10, StoredBytes: 1000}, answers: make(chan api.HubCount)}
		now := time.Now()
		h.start(now, 3) // all wait for the first count
		h.want(t, 1, 0, 0)
		h.answer(api.HubCount{Open: 2})
		h.want(t, 1, 3, 0)

		now = now.Add(bytesFor)
		h.start(now, 9) // one counts, five fit the last count, and three wait for the new one
		h.want(t, 2, 8, 0)
		h.answer(api.HubCount{Open: 3}) // with those five, there is room for two
		h.want(t, 2, 10, 2)
	})
}

func TestAnOldCountAdmitsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &slowHub{limits: history.HubLimits{StoredBytes: 1000}, answers: make(chan api.HubCount)}
		h.start(time.Now(), 1)
		h.answer(api.HubCount{})
		h.start(time.Now().Add(time.Hour), 5)
		h.answer(api.HubCount{Bytes: 1000})
		h.want(t, 2, 1, 5)
	})
}

// The start that counts is decided after later ones. It must not turn the clock of the rate back.
func TestACountAddsNothingToTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &slowHub{limits: history.HubLimits{StoredBytes: 1000, StartsPerSecond: 4}, answers: make(chan api.HubCount)}
		h.start(time.Now(), 1)
		h.answer(api.HubCount{})
		h.start(time.Now().Add(bytesFor), 1)
		later := time.Now().Add(bytesFor + 900*time.Millisecond)
		h.start(later, 1)
		h.answer(api.HubCount{})
		h.start(later, 5)
		h.want(t, 2, 5, 3)
	})
}
