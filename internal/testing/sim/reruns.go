//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// review is the input of an orchestration that asks for a summary, charges a fee, waits for an approval, and pays. An
// operator then wants another summary. Each number is the token of an activity.
type review struct{ Ask, Fee, Pay uint64 }

// verdict is the result of a review. Its summary is the idempotency key of the step.
type verdict struct{ Summary, Approval string }

var (
	reviewing = reprise.NewOrchestrator[review, verdict]("sim.review")
	summarize = reprise.NewActivity[job, string]("sim.summarize")
	approval  = reprise.NewEvent[string]("sim.approval")
)

func bindReviews(r *reprise.Registry, w *workshop) {
	reprise.Bind(r, summarize, func(ctx context.Context, j job) (string, error) {
		_, err := w.work(ctx, j)
		return reprise.Attempt(ctx).Key, err
	})
	reprise.Bind(r, reviewing, func(o *reprise.Orchestration, in review) (v verdict, err error) {
		if v.Summary, err = summarize.Call(o, job{Token: in.Ask}); err != nil {
			return v, err
		}
		if _, err = delicate.Call(o, job{Token: in.Fee, Takes: 50 * time.Millisecond}); err != nil {
			return v, err
		}
		if v.Approval, err = approval.Await(o); err == nil {
			_, err = delicate.Call(o, job{Token: in.Pay, Takes: 50 * time.Millisecond})
		}
		return v, err
	})
}

// rerunning is a review whose start was acknowledged. Each request keeps its identity, so the check can send it again.
type rerunning struct {
	review
	ref      api.InstanceRef
	left     []func(*client) error
	identity api.RequestIdentity // of the first that is left
	got      api.Instance
}

// rerun starts a review, and rewinds it from its summary: while it waits, just after its approval, or after its end.
func (c *client) rerun() {
	if !c.hasNewestLevel.Load() {
		return
	}
	token := c.rng.Uint64() >> 12
	r := &rerunning{review: review{token, token + 1, token + 2}}
	var ok bool
	if r.ref, ok = c.startBanking("review-", reviewing.Name(), r.review); !ok {
		return
	}
	first := []func(*client) error{r.awaitFee, r.approve("old"), r.awaitEnd}
	r.left = append(first[:1+c.rng.IntN(len(first))], r.rewind, r.approve("new"), r.awaitEnd)
	_ = r.goOn(c) // checkReruns goes on if the cluster does not answer
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reruns = append(c.reruns, r)
}

func (r *rerunning) goOn(c *client) error {
	for ; len(r.left) > 0; r.left, r.identity = r.left[1:], (api.RequestIdentity{}) {
		earlier := r.identity
		if earlier.ID == "" {
			r.identity = c.identity()
		}
		if err := r.left[0](c); err != nil {
			return err
		}
		if earlier.ID != "" && earlier != r.identity { // it has got a new time, so it may have been carried out twice
			return api.ErrRequestExpired
		}
	}
	return nil
}

// awaitFee returns when the summary is recorded. The fee may not be.
func (r *rerunning) awaitFee(c *client) error {
	for end := time.Now().Add(c.patience); !c.workshop.did(r.Fee); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			return errors.New("its fee was not charged")
		}
	}
	return nil
}

func (r *rerunning) approve(which string) func(*client) error {
	return func(c *client) error {
		err, _ := c.ask(&r.identity, func(ctx context.Context, node caller) error {
			return node.Raise(ctx, api.RaiseRequest{Instance: r.ref, Name: approval.Name(), Data: history.Payload(`"` + which + `"`), Identity: r.identity})
		})
		return err
	}
}

func (r *rerunning) rewind(c *client) error {
	guard := &history.Guard{From: summarize.Name(), Decisions: []history.Decision{{Choice: history.Drop, Step: approval.Name()}}}
	err, _ := c.ask(&r.identity, func(ctx context.Context, node caller) error {
		return node.Rewind(ctx, api.RewindRequest{Instance: r.ref, Reason: "the summary is wrong", Guard: guard, Identity: r.identity})
	})
	return err
}

func (r *rerunning) awaitEnd(c *client) error {
	err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
		r.got, err = node.Wait(ctx, api.WaitRequest{Instance: r.ref, Ended: true, Payloads: true})
		return err
	})
	return err
}

// keysOf returns the idempotency keys with which an activity has acted, in their order.
func (w *workshop) keysOf(token uint64) (keys []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	known := map[string]bool{}
	for _, d := range w.deeds[token] {
		if !known[d.key] {
			keys, known[d.key] = append(keys, d.key), true
		}
	}
	return keys
}

// checkReruns checks that each review ends with its second summary and approval, and has paid with one key (G24).
func (l *workload) checkReruns() {
	c := l.client(0, 23)
	c.patience = healTime
	for _, r := range l.reruns {
		if l.enough() {
			return
		}
		err := r.goOn(c)
		if errors.Is(err, api.ErrRequestExpired) { // nobody knows whether the request was carried out
			continue
		}
		keys := l.workshop.keysOf(r.Ask)
		if err != nil || len(keys) != 2 || string(r.got.Output) != fmt.Sprintf(`{"Summary":%q,"Approval":"new"}`, keys[1]) {
			l.complain("G24: %s is %v with output %s after a rewind from its summary, which has had the keys %q; %v; %s",
				r.ref.ID, r.got.Status, r.got.Output, keys, err, c.whyOpen(r.ref))
			continue
		}
		for _, problem := range l.workshop.problems(&fragile{Good: []uint64{r.Fee, r.Pay}}) {
			l.complain("G24: %s: %s", r.ref.ID, problem)
		}
	}
}
