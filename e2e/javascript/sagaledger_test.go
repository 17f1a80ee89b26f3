//go:build long

package javascript

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// undoes has the step that each undo of checkout.ts takes back.
var undoes = map[string]string{"release": "reserve", "refund": "charge", "recall": "ship"}

// ledger is what the warehouse, the bank and the carrier know of one order. It judges a run without a look at its
// history. It is safe for concurrent use.
type ledger struct {
	cents int
	// owners has the order and the action of each key. All ledgers of a task hub share it.
	owners *sync.Map

	mu         sync.Mutex // protects the rest
	approved   bool
	keys       map[string]string   // by action, since the start or the rewind
	references map[string]string   // by key
	inForce    map[string][]string // the references of each step
	journal    []string
	wrongs     []string
}

func newLedger(cents int, owners *sync.Map) *ledger {
	return &ledger{cents: cents, owners: owners, keys: map[string]string{}, references: map[string]string{}, inForce: map[string][]string{}}
}

// receive notes a call, whether it will act or not, and reports whether it is the first of its action.
func (l *ledger) receive(order, action, key, cents string) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.journal = append(l.journal, action+"?")
	earlier, repeated := l.keys[action]
	l.keys[action] = key
	call := order + " " + action
	owner, _ := l.owners.LoadOrStore(key, call)
	l.require(owner == call, "%s has the key of %s", action, owner)
	l.require(!repeated || earlier == key, "%s has two keys", action)
	l.require(cents == strconv.Itoa(l.cents), "%s is for %s cents", action, cents)
	l.require(action != "recall" || l.approved, "a shipment that cannot have begun is recalled")
	return !repeated
}

// act carries out a call, and returns its reference. The carrier ignores keys.
func (l *ledger) act(action, key string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if reference, seen := l.references[key]; seen && action != "ship" {
		return reference
	}
	l.journal = append(l.journal, action+"!")
	reference := fmt.Sprint(action, "-", len(l.journal))
	l.references[key] = reference
	if step, ok := undoes[action]; ok {
		delete(l.inForce, step)
		return reference
	}
	l.require(len(l.inForce[action]) == 0, "%s has acted twice", action)
	l.inForce[action] = append(l.inForce[action], reference)
	if action == "ship" {
		l.require(l.approved && len(l.inForce) == len(undoes), "shipped with %v, approved: %t", l.inForce, l.approved)
	}
	return reference
}

func (l *ledger) decide(approved bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.approved = approved
}

// restore puts the effect of a step back by hand, under its old reference.
func (l *ledger) restore(step string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.journal = append(l.journal, "restored:"+step)
	l.inForce[step] = []string{l.references[l.keys[step]]}
}

// rewind allows each action a new key.
func (l *ledger) rewind() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.journal = append(l.journal, "rewind")
	clear(l.keys)
}

// judge returns what the owner of the shop would object to, now that the run has ended. Only the step whose undo
// was broken may stay after a failure, and the run must name it.
func (l *ledger) judge(run client.Instance, brokenUndo string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if run.Status == history.Completed {
		var receipt struct{ Payment, Parcel string }
		err := json.Unmarshal(run.Output, &receipt)
		whole := len(l.inForce["reserve"]) == 1 && slices.Equal(l.inForce["charge"], []string{receipt.Payment}) &&
			slices.Equal(l.inForce["ship"], []string{receipt.Parcel})
		l.require(err == nil && whole, "completed with %s, but in force are %v", run.Output, l.inForce)
		return slices.Clone(l.wrongs)
	}
	for step := range l.inForce {
		named := slices.ContainsFunc(run.ToCheck, func(s history.StepToCheck) bool { return strings.Contains(s.Step, strconv.Quote(step)) })
		l.require(step == undoes[brokenUndo], "%s stays in force", step)
		l.require(step != undoes[brokenUndo] || named, "%s stays in force, but the steps to check are %v", step, run.ToCheck)
	}
	return slices.Clone(l.wrongs)
}

// String lists the calls (?) and the effects (!).
func (l *ledger) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.journal, " ")
}

func (l *ledger) require(ok bool, format string, args ...any) {
	if !ok {
		l.wrongs = append(l.wrongs, fmt.Sprintf(format, args...))
	}
}
