package ordinary

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
	"github.com/reprise-run/reprise/reprisetest"
)

type (
	none     = reprise.None
	orch     = reprise.Orchestration
	registry = reprise.Registry
	id       = history.InstanceID
)

const day = 24 * time.Hour

var ErrDeclined = reprise.NewError("declined", "the card was declined")

func start(t testing.TB, r *registry, opts ...reprisetest.Option) *client.Client {
	return reprisetest.Start(t, r, opts...).Client()
}

// simulated runs a test in simulated time.
func simulated(t *testing.T, test func(t *testing.T, r *registry), opts ...reprise.RegistryOption) {
	synctest.Test(t, func(t *testing.T) {
		test(t, reprise.NewRegistry(append(opts, reprise.WithLogger(slog.New(slog.DiscardHandler)))...))
	})
}

// underOldRules is simulated for runs that an earlier release has stored.
func underOldRules(t *testing.T, test func(t *testing.T, r *registry), opts ...reprise.RegistryOption) {
	simulated(t, test, append(opts, oldrules.Option())...)
}

func underEachRules(t *testing.T, test func(t *testing.T, r *registry), opts ...reprise.RegistryOption) {
	t.Run("new rules", func(t *testing.T) { simulated(t, test, opts...) })
	t.Run("old rules", func(t *testing.T) { underOldRules(t, test, opts...) })
}

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// must ends a test whose set-up has failed. The word SETUP tells that from the fault.
func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal("SETUP:", err)
	}
}

func get[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T { t.Helper(); must(t, err); return v }
}

func errorOf[T any](_ T, err error) error { return err }

// expect compares a value with its right text.
func expect(t testing.TB, what string, got any, right string) {
	t.Helper()
	if text := fmt.Sprint(got); text != right {
		t.Errorf("%s: %s; right: %s", what, text, right)
	}
}

func run[In, Out any](t testing.TB, c *client.Client, d reprise.Orchestrator[In, Out], as id, in In, opts ...client.StartOption) client.Handle[Out] {
	t.Helper()
	return get(client.Run(t.Context(), c, d, in, append(opts, client.WithID(as))...))(t)
}

func raise[T any](t testing.TB, c *client.Client, to id, e reprise.Event[T], data T) {
	t.Helper()
	must(t, client.Raise(t.Context(), c, to, e, data))
}

func describe(c *client.Client, of id) string {
	in, err := c.Status(context.Background(), of)
	if err != nil {
		return err.Error()
	}
	text := fmt.Sprintf("%v, %d untaken", in.Status, len(in.Untaken))
	if in.Failure != nil {
		text += fmt.Sprintf(", failure %.200q", in.Failure.Message)
	}
	if len(in.Waiting) > 0 {
		text += fmt.Sprintf(", waits for %.200q", in.Waiting)
	}
	return text
}

// ledger stands for the world outside.
type ledger[T any] struct {
	mu    sync.Mutex
	lines []T
}

func (l *ledger[T]) add(v T)  { l.mu.Lock(); defer l.mu.Unlock(); l.lines = append(l.lines, v) }
func (l *ledger[T]) all() []T { l.mu.Lock(); defer l.mu.Unlock(); return slices.Clone(l.lines) }

func activity[In, Out any](r *registry, name string, fn func(context.Context, In) (Out, error), opts ...reprise.ActivityOption) reprise.Activity[In, Out] {
	a := reprise.NewActivity[In, Out](name, opts...)
	reprise.Bind(r, a, fn)
	return a
}

func orchestrator[In, Out any](r *registry, name string, fn func(*orch, In) (Out, error)) reprise.Orchestrator[In, Out] {
	d := reprise.NewOrchestrator[In, Out](name)
	reprise.Bind(r, d, fn)
	return d
}

// spend takes time, unless the context ends.
func spend(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// noting binds an activity that takes d, and then writes its input to a ledger.
func noting[T any](r *registry, name string, d time.Duration, l *ledger[T], opts ...reprise.ActivityOption) reprise.Activity[T, none] {
	return activity(r, name, func(ctx context.Context, v T) (none, error) {
		err := spend(ctx, d)
		if err == nil {
			l.add(v)
		}
		return none{}, err
	}, opts...)
}

// declining binds a payment that is declined after d.
func declining(r *registry, d time.Duration) reprise.Activity[none, none] {
	return activity(r, "pay", func(context.Context, none) (none, error) { time.Sleep(d); return none{}, ErrDeclined })
}

// agency books things and cancels them. Both are idempotent, act at once, and answer after a while.
type agency struct {
	Book, Unbook reprise.Activity[string, none]
	calls        ledger[string]
}

func newAgency(r *registry, answer time.Duration) *agency {
	a := &agency{}
	call := func(sign string) func(context.Context, string) (none, error) {
		return func(ctx context.Context, what string) (none, error) {
			a.calls.add(sign + what)
			return none{}, spend(ctx, answer)
		}
	}
	a.Book, a.Unbook = activity(r, "book", call("+")), activity(r, "unbook", call("-"))
	return a
}

// step books one thing as a step of a saga.
func (a *agency) step(o *orch, saga *reprise.Saga, what string) error {
	return errorOf(reprise.Step(o, saga, a.Book, a.Unbook, what).Await(o))
}

func (a *agency) inForce() []string {
	booked := map[string]bool{}
	for _, call := range a.calls.all() {
		if delete(booked, call[1:]); call[0] == '+' {
			booked[call[1:]] = true
		}
	}
	return slices.Sorted(maps.Keys(booked))
}

func (a *agency) expect(t testing.TB, c *client.Client, of id, right string) {
	t.Helper()
	expect(t, fmt.Sprintf("the run is %s; calls %v; in force", describe(c, of), a.calls.all()), a.inForce(), right)
}

func sorted(all []string) []string { return slices.Sorted(slices.Values(all)) }
