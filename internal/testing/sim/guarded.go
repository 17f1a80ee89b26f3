//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// purchase is the input of an orchestration whose first card fails. It pays with the second, fails to ship, and
// apologizes. Its rewind needs two decisions. Each number is the token of an activity.
type purchase struct {
	First, Second, Ship, Sorry uint64
	InChild, Local             bool
}

var (
	buy       = reprise.NewOrchestrator[purchase, uint64]("sim.buy")
	firstCard = reprise.NewActivity[job, uint64]("sim.first_card")
	apology   = reprise.NewActivity[job, uint64]("sim.apology")

	keepFirstCard = history.Decision{Choice: history.KeepFailure, Step: firstCard.Name()}
	ignoreApology = history.Decision{Choice: history.Ignore, Step: apology.Name()}
)

func bindPurchases(r *reprise.Registry, w *workshop) {
	reprise.Bind(r, buy, runPurchase)
	reprise.Bind(r, firstCard, w.work)
	reprise.Bind(r, apology, w.work)
}

func runPurchase(o *reprise.Orchestration, p purchase) (uint64, error) {
	if p.InChild {
		p.InChild = false
		return buy.Call(o, p, reprise.ChildID(childOf(o.InstanceID())))
	}
	var opts []reprise.ActivityOption
	if p.Local {
		opts = append(opts, reprise.Local())
	}
	paid, declined := firstCard.Call(o, job{Token: p.First}, opts...)
	if declined != nil {
		var err error
		if paid, err = delicate.Call(o, job{Token: p.Second}); err != nil {
			return 0, err
		}
	}
	if _, err := delicate.Call(o, job{Token: p.Ship}); err != nil {
		_, unsent := apology.Call(o, job{Token: p.Sorry})
		return 0, errors.Join(declined, err, unsent) // so a rewind goes back to the first card
	}
	return paid, nil
}

// purchasing is a purchase whose start was acknowledged.
type purchasing struct {
	purchase
	ref   api.InstanceRef
	guard *history.Guard // of the first rewind
}

func (c *client) purchase() {
	token := c.rng.Uint64() >> 12
	p := purchasing{purchase: purchase{token, token + 1, token + 2, token + 3, c.rng.IntN(3) == 0, c.rng.IntN(3) == 0}}
	if p.guard = runAgain(delicate.Name()).With(keepFirstCard); c.rng.IntN(2) == 0 { // otherwise it parks for the apology
		p.guard = p.guard.With(ignoreApology)
	}
	c.workshop.breakAll(p.First, p.Ship)
	var ok bool
	if p.ref, ok = c.startBanking("purchase-", buy.Name(), p.purchase); !ok {
		return
	}
	c.mu.Lock()
	c.purchases = append(c.purchases, p)
	c.mu.Unlock()
	_, _ = c.seeThrough(p, patience) // checkPurchases goes on if the cluster does not answer
}

// seeThrough rewinds a purchase and decides for it, until it completes or the time is over.
func (c *client) seeThrough(p purchasing, limit time.Duration) (got api.Instance, err error) {
	for end := time.Now().Add(limit); err == nil && time.Now().Before(end); time.Sleep(300 * time.Millisecond) {
		err, _ = c.ask(nil, func(ctx context.Context, node caller) (err error) {
			got, err = node.Status(ctx, api.StatusRequest{Instance: p.ref, Payloads: true})
			return err
		})
		switch {
		case err != nil || got.Status == history.Completed:
			return got, err
		case got.Status == history.Failed:
			c.workshop.repair(p.First)
			c.workshop.repair(p.Ship)
			err = c.rewindGuarded(p.ref, p.guard)
		default:
			err = c.decide(p)
		}
	}
	return got, err
}

// decide makes one decision for a purchase, if it has parked.
func (c *client) decide(p purchasing) error {
	if p.InChild {
		p.ref.ID = childOf(p.ref.ID)
	}
	var preview history.Preview
	err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
		preview, err = node.Preview(ctx, p.ref, history.Change{Action: history.Rewind})
		return err
	})
	if errors.Is(err, api.ErrNotFound) { // the child has not begun
		return nil
	}
	if err != nil || preview.Plan == nil || preview.Plan.Stage != history.PlanParked {
		return err
	}
	c.explain(p.ref)
	d := ignoreApology
	if slices.ContainsFunc(preview.Plan.Steps, func(s history.PlannedStep) bool { return s.Name == d.Step && slices.Contains(s.Choices, d.Choice) }) {
		c.decided.Add(1)
		return c.rewindGuarded(p.ref, &history.Guard{Decisions: []history.Decision{d}})
	}
	return fmt.Errorf("it has parked, and offers none of the expected choices: %+v", preview.Plan)
}

func (c *client) rewindGuarded(ref api.InstanceRef, g *history.Guard) error {
	req := api.RewindRequest{Instance: ref, Reason: "it is repaired", Guard: g, Identity: c.identity()}
	err, _ := c.ask(&req.Identity, func(ctx context.Context, node caller) error { return node.Rewind(ctx, req) })
	return err
}

// checkPurchases checks that each purchase completes, and that only its second card has paid, with one key (G24).
func (l *workload) checkPurchases() {
	c := l.client(0, 17)
	for _, p := range l.purchases {
		if l.enough() {
			return
		}
		got, err := c.seeThrough(p, healTime)
		if want := fmt.Sprint(resultOf(p.Second)); err != nil || string(got.Output) != want {
			l.complain("G24: %s %+v is %v with output %s after a guarded rewind, want %s; %v, parked %q, waits for %q",
				p.ref.ID, p.purchase, got.Status, got.Output, want, err, got.Parked, got.Waiting)
		}
		if l.workshop.did(p.First) {
			l.complain("G24: %s has paid with both cards", p.ref.ID)
		}
		for _, problem := range l.workshop.problems(&fragile{Good: []uint64{p.Second, p.Ship, p.Sorry}}) {
			l.complain("G24: %s: %s", p.ref.ID, problem)
		}
	}
}
