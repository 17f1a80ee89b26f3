//go:build long

package reprisetest

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

type none = reprise.None

// ledger is a fake service. It ignores a key that it knows.
type ledger struct {
	mu            sync.Mutex
	keys, entries []string
}

func (l *ledger) add(key, entry string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.keys, key) {
		l.keys, l.entries = append(l.keys, key), append(l.entries, entry)
	}
}

func (l *ledger) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.entries)
}

// keyOf returns the idempotency key if repaired, and otherwise a new key each time.
func keyOf(ctx context.Context, repaired bool) string {
	if repaired {
		return reprise.Attempt(ctx).Key
	}
	return rand.Text()
}

// bindStep declares and binds an activity that returns its input.
func bindStep(r *reprise.Registry, name string, fn func(context.Context, string), opts ...reprise.ActivityOption) reprise.Activity[string, string] {
	a := reprise.NewActivity[string, string](name, opts...)
	reprise.Bind(r, a, func(ctx context.Context, in string) (string, error) {
		fn(ctx, in)
		return in, nil
	})
	return a
}

func doNothing(context.Context, string) {}

// runOrder runs fn as an orchestration with a random ID.
func runOrder[Out any](t testing.TB, r *reprise.Registry, fn func(*reprise.Orchestration) (Out, error)) Out {
	t.Helper()
	order := reprise.NewOrchestrator[none, Out]("order")
	reprise.Bind(r, order, func(o *reprise.Orchestration, _ none) (Out, error) { return fn(o) })
	out, err := client.Execute(t.Context(), Start(t, r, Patience(time.Hour)).Client(), order, none{})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func chargeWithoutKey(opts ...reprise.ActivityOption) func(testing.TB, bool) {
	return func(t testing.TB, repaired bool) {
		r, bank := reprise.NewRegistry(), &ledger{}
		reserve := bindStep(r, "reserve", doNothing)
		charge := bindStep(r, "charge", func(ctx context.Context, item string) { bank.add(keyOf(ctx, repaired), item) }, opts...)
		runOrder(t, r, func(o *reprise.Orchestration) (string, error) {
			if _, err := reserve.Call(o, "piano"); err != nil {
				return "", err
			}
			return charge.Call(o, "piano")
		})
		if n := len(bank.all()); n != 1 {
			t.Errorf("charged %d times", n)
		}
	}
}

func takeUnknownForPaid(t testing.TB, repaired bool) {
	r, bank := reprise.NewRegistry(), &ledger{}
	charge := bindStep(r, "charge", func(_ context.Context, item string) { bank.add(rand.Text(), item) }, reprise.AtMostOnce())
	paid := runOrder(t, r, func(o *reprise.Orchestration) (bool, error) {
		_, err := charge.Call(o, "piano")
		if errors.Is(err, reprise.ErrOutcomeUnknown) {
			return !repaired, nil
		}
		return true, err
	})
	if n := len(bank.all()); n > 1 || paid && n == 0 {
		t.Errorf("paid, but charged %d times", n)
	}
}

func lookThenSend(t testing.TB, repaired bool) {
	r, mails := reprise.NewRegistry(), &ledger{}
	send := bindStep(r, "send", func(ctx context.Context, mail string) {
		if !slices.Contains(mails.all(), mail) {
			time.Sleep(time.Second)
			mails.add(keyOf(ctx, repaired), mail)
		}
	})
	runOrder(t, r, func(o *reprise.Orchestration) (string, error) { return send.Call(o, "invoice") })
	if n := len(mails.all()); n != 1 {
		t.Errorf("sent %d mails", n)
	}
}

func sleepInsteadOfAwait(t testing.TB, repaired bool) {
	r, steps := reprise.NewRegistry(), &ledger{}
	do := bindStep(r, "do", func(_ context.Context, step string) { steps.add(step, step) })
	runOrder(t, r, func(o *reprise.Orchestration) ([]string, error) {
		packed := do.Start(o, "pack")
		err := o.Sleep(59 * time.Second)
		if repaired && err == nil {
			_, err = packed.Await(o)
		}
		if err != nil {
			return nil, err
		}
		return reprise.All(o, packed, do.Start(o, "ship"))
	})
	if got := steps.all(); got[0] != "pack" {
		t.Errorf("steps: %v", got)
	}
}

func joinAsCompleted(t testing.TB, repaired bool) {
	r := reprise.NewRegistry()
	render := bindStep(r, "render", doNothing)
	pages := runOrder(t, r, func(o *reprise.Orchestration) (pages []string, err error) {
		all := []reprise.Future[string]{render.Start(o, "front"), render.Start(o, "back")}
		if repaired {
			return reprise.All(o, all...)
		}
		for _, page := range reprise.AsCompleted(o, all...) {
			pages, err = append(pages, page.Value), errors.Join(err, page.Err)
		}
		return pages, err
	})
	if pages[0] != "front" {
		t.Errorf("pages: %v", pages)
	}
}

// The mistake is in a step that only runs after another fault.
func compensateWithoutKey(t testing.TB, repaired bool) {
	r, stock := reprise.NewRegistry(), &ledger{}
	charge := bindStep(r, "charge", doNothing, reprise.AtMostOnce())
	restock := bindStep(r, "restock", func(ctx context.Context, item string) { stock.add(keyOf(ctx, repaired), item) })
	runOrder(t, r, func(o *reprise.Orchestration) (string, error) {
		if _, err := charge.Call(o, "piano"); err != nil {
			return restock.Call(o, "piano")
		}
		return "", nil
	})
	if n := len(stock.all()); n > 1 {
		t.Errorf("restocked %d times", n)
	}
}

func TestExploreFindsMistakes(t *testing.T) {
	dose.FullOnly(t, "needs many runs")
	const (
		in     = ` in orchestration "order"`
		charge = `activity "charge" with input "piano"` + in
		before = "The node crashes just before " + charge + " runs."
		lost   = " has run, and the result is lost."
	)
	for _, c := range []struct {
		name            string
		test            func(t testing.TB, repaired bool)
		failure, faults string
	}{
		{"crash after", chargeWithoutKey(), "charged 2 times", "The node crashes after " + charge + lost},
		{"crash after local", chargeWithoutKey(reprise.Local()), "charged 2 times", "The node crashes after " + charge + lost},
		{"crash before", takeUnknownForPaid, "paid, but charged 0 times", before},
		{"double run", lookThenSend, "sent 2 mails",
			`The node is cut off and replaced, so activity "send" with input "invoice"` + in + " runs twice at the same time."},
		{"delay", sleepInsteadOfAwait, "steps: [ship pack]", `The start of activity "do" with input "pack"` + in + " is delayed by 1m0s."},
		{"order", joinAsCompleted, "pages: [back front]",
			`The result of activity "render" with input "front"` + in + " arrives 1s late, so others can overtake it."},
		{"two faults", compensateWithoutKey, "restocked 2 times",
			before + "\n  2. " + `The node crashes after activity "restock" with input "piano"` + in + lost},
	} {
		t.Run(c.name, func(t *testing.T) {
			report := explore(t, *firstSeed, func(t testing.TB) { c.test(t, false) })
			wantParts(t, report, "):\n  1. "+c.faults+"\nOutput of the test:\n", c.failure)
			if report := explore(t, seedOf(t, report), func(t testing.TB) { c.test(t, true) }, Runs(*seeds)); report != "" {
				t.Errorf("the repaired program: %s", report)
			}
		})
	}
}
