//go:build long

package exploretest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/reprisetest"
)

// answerTime is how long the outside world takes to answer after it has acted.
const answerTime = 100 * time.Millisecond

// ledger is the outside world. It does each key once.
type ledger struct {
	mu            sync.Mutex // guards the fields below
	keys, effects []string
}

// Do records an effect, unless the context is done or the key is known. The context can end before the answer comes.
func (l *ledger) Do(ctx context.Context, key, effect string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	l.mu.Lock()
	if key == "" || !slices.Contains(l.keys, key) {
		l.keys, l.effects = append(l.keys, key), append(l.effects, effect)
	}
	l.mu.Unlock()
	select {
	case <-time.After(answerTime):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Effects returns all effects, in order.
func (l *ledger) Effects() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.effects)
}

// Count returns the number of effects with a prefix.
func (l *ledger) Count(prefix string) int {
	return len(slices.DeleteFunc(l.Effects(), func(e string) bool { return !strings.HasPrefix(e, prefix) }))
}

// Effect makes an activity record its name and input, and return out.
func Effect[In, Out any](x *Trial, a reprise.Activity[In, Out], out Out) {
	x.fakes = append(x.fakes, reprisetest.Fake(a, func(ctx context.Context, in In) (Out, error) {
		return out, x.Do(ctx, reprise.Attempt(ctx).Key, fmt.Sprint(a.Name(), " ", in))
	}))
}

// Sequence checks the effects by their prefixes. A run that has not completed may lack the last ones.
func (x *Trial) Sequence(completed bool, want ...string) {
	x.Helper()
	got := x.Effects()
	if !completed {
		want = want[:min(len(got), len(want))]
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		x.Errorf("effects %q, want %q; completed: %v", got, want, completed)
	}
}

// Settled checks an activity by the prefixes of its effect and of its undo, which may be empty. If it is wanted, it is
// in force once. Otherwise it is not in force, or it is named for a person.
func (x *Trial) Settled(wanted bool, activity, do, undo string) {
	x.Helper()
	inForce := false
	for _, e := range x.Effects() {
		inForce = strings.HasPrefix(e, do) || inForce && (undo == "" || !strings.HasPrefix(e, undo))
	}
	switch {
	case x.Count(do) > 1 || undo != "" && x.Count(undo) > 1:
		x.Errorf("%s was done or undone twice: %q", activity, x.Effects())
	case !wanted && inForce && undo != "" && !x.Disturbed():
		x.Errorf("%s was not undone: %q", activity, x.Effects())
	case wanted && !inForce:
		x.Errorf("%s is not in force: %q", activity, x.Effects())
	case !wanted && inForce && !x.Named(activity):
		x.Errorf("%s is in force, and nobody is told: %q", activity, x.Effects())
	}
}
