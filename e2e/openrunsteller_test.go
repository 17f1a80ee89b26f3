//go:build long

package e2e

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
)

// teller is the bank of the open runs. It books each key once. A step with "!" gets no answer until its wave is
// released, although it is booked. One with "x" is declined, one with "%" is declined at its first call, and one with
// "?" from its second call on. It is safe for concurrent use.
type teller struct {
	t     *testing.T
	gates map[string]chan struct{} // by wave; a release closes it

	mu      sync.Mutex // guards the fields below
	booked  []booking
	keys    map[booking]string  // of the calls that no opposite has followed
	spent   map[string]bool     // the keys that are booked
	callers map[string][]string // by run: the releases of the workers that have called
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

// isDeclined reports whether the bank declines the nth call.
func (b booking) isDeclined(n int) bool {
	has := func(sign string) bool { return strings.Contains(b.step, sign) }
	return !strings.HasPrefix(b.step, "-") && (has("x") || has("%") && n == 1 || has("?") && n > 1)
}

// opposite returns the undo of a step, or the step of an undo.
func (b booking) opposite() booking {
	if step, undo := strings.CutPrefix(b.step, "-"); undo {
		return booking{b.run, step}
	}
	return booking{b.run, "-" + b.step}
}

func newTeller(t *testing.T, waves ...string) *teller {
	b := &teller{
		t: t, gates: map[string]chan struct{}{}, keys: map[booking]string{}, spent: map[string]bool{},
		calls: map[booking]int{}, waiting: map[booking]int{}, callers: map[string][]string{},
	}
	for _, wave := range waves {
		b.gates[wave] = make(chan struct{})
	}
	return b
}

func (b *teller) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call := booking{r.FormValue("run"), r.FormValue("step")}
	accepted := b.book(call, r.FormValue("key"), r.FormValue("release"))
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

func (b *teller) book(call booking, key, release string) (accepted bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if key == "" || b.spent[key] && b.keys[call] != key {
		b.t.Errorf("%v has the key %q, which is empty or used up", call, key)
	}
	for other, known := range b.keys {
		if (other == call) != (known == key) {
			b.t.Errorf("%v has the key %q, and %v had %q", call, key, other, known)
		}
	}
	b.keys[call] = key
	b.calls[call]++
	if !slices.Contains(b.callers[call.run], release) {
		b.callers[call.run] = append(b.callers[call.run], release)
	}
	if call.isDeclined(b.calls[call]) {
		return false
	}
	if !b.spent[key] {
		b.spent[key], b.booked = true, append(b.booked, call)
		delete(b.keys, call.opposite()) // a rewind may redo that, with a new key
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

// releasesOf returns the releases that have called for a run, in the order of their first calls.
func (b *teller) releasesOf(run string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.callers[run])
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
