//go:build long

package outcomes

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
)

// receipt is the result of a step: its path, "#", and a number. No two effects have the same.
type receipt string

// request is a call that has reached a service.
type request struct {
	call
	undo     bool
	key      string
	instance reprise.InstanceID
	host     string
	release  release
	number   int // among the requests for its step, from 1
	attempt  int // as the cluster counts them
	life     int // the number of repairs before it
	from, to time.Time
	err      error
	canceled bool // its context had ended when it returned
}

// stepOfRun is a step in one instance. The attempts of a child have the same paths.
type stepOfRun struct {
	instance reprise.InstanceID
	path     string
}

func (q *request) receipt(part int) receipt {
	return receipt(fmt.Sprint(q.Path, "#", q.number, "/", part))
}

func (q request) succeeded() bool { return q.err == nil || errors.Is(q.err, reprise.ErrPending) }

// effect is something that a service or an entity has done.
type effect struct {
	request
	part     int // 0 for the effect whose receipt the step returns
	receipt  receipt
	at       time.Time
	void     bool // it was undone
	voided   int  // in this life
	voidedAt time.Time
}

// ledger is what the services have written down about one program. It is safe for concurrent use.
type ledger struct {
	mu       sync.Mutex // guards all fields
	life     int
	requests []*request
	effects  []effect
	undos    []string // their keys
	undoing  []undoStart
	// owners has for each instance those that may undo its effects, too: its parent and its forks.
	owners map[reprise.InstanceID][]reprise.InstanceID
}

func (l *ledger) begin(q request) *request {
	l.mu.Lock()
	defer l.mu.Unlock()
	q.number, q.life, q.from = 1, l.life, time.Now()
	for _, earlier := range l.requests {
		if earlier.Path == q.Path && earlier.undo == q.undo {
			q.number++
		}
	}
	l.requests = append(l.requests, &q)
	return &q
}

func (l *ledger) end(q *request, err error, canceled bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q.to, q.err, q.canceled = time.Now(), err, canceled
}

// act has an effect. A service that honours keys answers a known key as it did before, whatever the input is.
func (l *ledger) act(q *request, part int, honoursKeys bool) receipt {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.effects, func(e effect) bool { return e.key == q.key }); i >= 0 && honoursKeys {
		return l.effects[i].receipt
	}
	l.effects = append(l.effects, effect{request: *q, part: part, receipt: q.receipt(part), at: time.Now()})
	return q.receipt(part)
}

// undoStart is a call of the function that undoes a step.
type undoStart struct {
	stepOfRun
	// operation is true for that of an entity, which has an effect only if its turn is committed.
	operation bool
}

//reprisevet:ignore no decision depends on it
func (l *ledger) beginUndo(u undoStart) (place int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.undoing = append(l.undoing, u)
	return len(l.undoing) - 1
}

// undoOrder returns the steps in the order in which their undos first began. committed has the places of the operations
// that count.
func (l *ledger) undoOrder(committed []int) (steps []stepOfRun) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for place, u := range l.undoing {
		if (!u.operation || slices.Contains(committed, place)) && !slices.Contains(steps, u.stepOfRun) {
			steps = append(steps, u.stepOfRun)
		}
	}
	return steps
}

// undo takes back the effects that a step has had so far, once for each key.
func (l *ledger) undo(q *request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.undos, q.key) {
		return
	}
	l.undos = append(l.undos, q.key)
	for i, e := range l.effects {
		if !e.void && under(e.Path, q.Path) && l.owns(q.instance, e.instance) {
			l.effects[i].void, l.effects[i].voided, l.effects[i].voidedAt = true, l.life, time.Now()
		}
	}
}

// owns must be called with mu held.
func (l *ledger) owns(owner, id reprise.InstanceID) bool {
	return owner == id || slices.ContainsFunc(l.owners[id], func(next reprise.InstanceID) bool { return l.owns(owner, next) })
}

// own notes an instance, and one of its owners unless that is empty.
func (l *ledger) own(owner, id reprise.InstanceID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.owners[id], owner) {
		l.owners[id] = append(l.owners[id], owner)
	}
}

func (l *ledger) setLife(life int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.life = life
}

// beginLife corrects setLife for a run that was still running: what has begun up to a time belongs to the life before.
func (l *ledger) beginLife(life int, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	correct := func(of *int, began time.Time) {
		if *of == life && !began.After(at) {
			*of--
		}
	}
	for _, q := range l.requests {
		correct(&q.life, q.from)
	}
	for i, e := range l.effects {
		correct(&l.effects[i].life, e.from)
		correct(&l.effects[i].voided, e.voidedAt)
	}
}

// read returns a copy of the ledger.
func (l *ledger) read() (requests []request, effects []effect, instances []reprise.InstanceID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, q := range l.requests {
		requests = append(requests, *q)
	}
	for id := range l.owners {
		instances = append(instances, id)
	}
	slices.Sort(instances)
	return requests, slices.Clone(l.effects), instances
}
