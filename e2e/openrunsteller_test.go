//go:build long

package e2e

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
)

// teller is the bank of TestOpenRuns. It books each key once. A step with "!" gets no answer until its wave is
// released, although it is booked. One with "x" is declined, and one with "?" is declined from its second call on.
// It is safe for concurrent use.
type teller struct {
	t     *testing.T
	gates map[string]chan struct{} // by wave; a release closes it

	mu      sync.Mutex // guards the fields below
	booked  []booking
	keys    map[booking]string
	calls   map[booking]int
	waiting map[booking]int
}

// booking is a step of a run. An undo begins with "-".
type booking struct{ run, step string }

// holds reports whether a call waits for its wave: a step with "!", or the undo of one with "~".
func (b booking) holds() bool {
	if strings.HasPrefix(b.step, "-") {
		return strings.Contains(b.step, "~")
	}
	return strings.Contains(b.step, "!")
}

func newTeller(t *testing.T, waves ...string) *teller {
	b := &teller{t: t, gates: map[string]chan struct{}{}, keys: map[booking]string{}, calls: map[booking]int{}, waiting: map[booking]int{}}
	for _, wave := range waves {
		b.gates[wave] = make(chan struct{})
	}
	return b
}

func (b *teller) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call := booking{r.FormValue("run"), r.FormValue("step")}
	accepted := b.book(call, r.FormValue("key"))
	if call.holds() {
		b.wait(call, 1)
		defer b.wait(call, -1)
		wave, _, _ := strings.Cut(call.run, "-")
		select {
		case <-b.gates[wave]:
		case <-r.Context().Done():
		}
	}
	if !accepted {
		w.WriteHeader(http.StatusPaymentRequired)
	}
}

func (b *teller) book(call booking, key string) (accepted bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for other, known := range b.keys {
		if key == "" || (other == call) != (known == key) {
			b.t.Errorf("%v has the key %q, and %v had %q", call, key, other, known)
		}
	}
	b.keys[call] = key
	b.calls[call]++
	undo := strings.HasPrefix(call.step, "-")
	if !undo && (strings.Contains(call.step, "x") || strings.Contains(call.step, "?") && b.calls[call] > 1) {
		return false
	}
	if b.calls[call] == 1 {
		b.booked = append(b.booked, call)
	}
	return true
}

func (b *teller) wait(call booking, change int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting[call] += change
}

// holding returns the runs that wait for an answer.
func (b *teller) holding() (runs []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for call, n := range b.waiting {
		if n > 0 {
			runs = append(runs, call.run)
		}
	}
	return runs
}

func (b *teller) callsOf(run, step string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.calls[booking{run, step}]
}

// statement returns the booked steps of some runs, in their order.
func (b *teller) statement(runs ...string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var steps []string
	for _, call := range b.booked {
		if slices.Contains(runs, call.run) {
			steps = append(steps, call.step)
		}
	}
	return strings.Join(steps, " ")
}
