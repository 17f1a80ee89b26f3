//go:build long

package languages

import (
	"net/http"
	"slices"
	"strings"
	"sync"
)

// outcome is how a step ends. It is the status with which the ledger answers its activity.
type outcome int

const (
	succeeds outcome = http.StatusNoContent
	declines outcome = http.StatusPaymentRequired
	troubles outcome = http.StatusInternalServerError
)

// ledger is the world in which the activities of all languages have their effects. It is safe for concurrent use.
type ledger struct{ books sync.Map } // a *book for each task hub and run

// book has the effects of one run and its children. It is safe for concurrent use.
type book struct {
	held, declined, flaky []string // the names of steps

	mu      sync.Mutex              // guards the fields below
	keys    map[string]string       // of the first attempt of each step
	waiting map[string]chan outcome // the held steps that run now
	effects []string
}

// open begins the book of the runs whose IDs begin with the given one. That ends with its only dot.
func (l *ledger) open(hub, run string, s scenario) *book {
	b := &book{
		held: strings.Fields(s.hold), declined: strings.Fields(s.decline), flaky: strings.Fields(s.flaky),
		keys: map[string]string{}, waiting: map[string]chan outcome{},
	}
	if l.books.Store(hub+" "+run, b); s.ownWorker {
		l.books.Store(hub, b) // for children with generated IDs
	}
	return b
}

func (l *ledger) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	run, _, _ := strings.Cut(query.Get("run"), ".")
	found, ok := l.books.Load(query.Get("hub") + " " + run + ".")
	if !ok {
		found, ok = l.books.Load(query.Get("hub"))
	}
	if !ok {
		http.NotFound(w, r)
		return
	}
	b, step := found.(*book), query.Get("step")
	select {
	case end := <-b.begin(step, query.Get("key")):
		b.note(step, end)
		w.WriteHeader(int(end))
	case <-r.Context().Done(): // a step that is interrupted has no effect
	}
}

func (b *book) begin(step, key string) <-chan outcome {
	b.mu.Lock()
	defer b.mu.Unlock()
	end := make(chan outcome, 1)
	first, again := b.keys[step]
	if !again {
		b.keys[step] = key
	}
	switch {
	case slices.Contains(b.held, step):
		b.waiting[step] = end
	case slices.Contains(b.declined, step):
		end <- declines
	case slices.Contains(b.flaky, step) && (!again || key != first): // so a retry needs the same key
		end <- troubles
	default:
		end <- succeeds
	}
	return end
}

func (b *book) note(step string, end outcome) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if end == succeeds {
		b.effects = append(b.effects, step)
	}
}

// holds reports whether a held step has begun, and waits for [book.end].
func (b *book) holds(step string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.waiting[step] != nil
}

func (b *book) end(step string, end outcome) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting[step] <- end
	delete(b.waiting, step)
}

func (b *book) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.effects, " ")
}
