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

var (
	stuck = reprise.NewOrchestrator[uint64, []uint64]("sim.stuck")
	// stubborn fails while something is broken. Its next attempt is too late for a simulation.
	stubborn = reprise.NewActivity[job, uint64]("sim.stubborn", reprise.Retry(1000, 10_000*time.Hour))
)

// runStuck starts two activities. The first one succeeds after a repair, if somebody lets it try again. The second one
// is never repaired, so it needs a result by hand.
func runStuck(o *reprise.Orchestration, token uint64) ([]uint64, error) {
	return reprise.All(o, stubborn.Start(o, job{Token: token}), stubborn.Start(o, job{Token: token + 1}))
}

// freeing is a stuck orchestration whose start was acknowledged.
type freeing struct {
	ref   api.InstanceRef
	token uint64
	// resolved: it was acknowledged that the hopeless activity has the result 7.
	resolved bool
}

// free starts a stuck orchestration, and then does by hand what it needs to end.
func (c *client) free(ctx context.Context) {
	f := &freeing{token: c.rng.Uint64() >> 12}
	c.workshop.breakAll(f.token, f.token+1)
	var ok bool
	if f.ref, ok = c.startBanking("stuck-", stuck.Name(), f.token); !ok {
		return
	}
	pause(ctx, time.Duration(c.rng.IntN(1000))*time.Millisecond)
	c.workshop.repair(f.token)
	_, _ = c.help(f, patience) // checkFreed goes on if that is not enough
	c.mu.Lock()
	c.freed = append(c.freed, f)
	c.mu.Unlock()
}

// help retries and resolves the activities of a stuck orchestration until it ends.
func (c *client) help(f *freeing, within time.Duration) (got api.Instance, err error) {
	var done bool
	for deadline := time.Now().Add(within); time.Now().Before(deadline) && !got.Status.Ended(); time.Sleep(100 * time.Millisecond) {
		var events []history.Event
		if events, err = c.history(f.ref, ""); err != nil {
			continue
		}
		first := slices.IndexFunc(events, func(e history.Event) bool { return e.Body.Kind() == history.KindTaskScheduled })
		if first < 0 {
			continue
		}
		repairable, hopeless := events[first].ID, events[first].ID+1
		retry := api.RetryNowRequest{Activity: api.PendingActivity{Instance: f.ref, TaskID: repairable}, Identity: c.identity()}
		if _, err = c.byHand(&retry.Identity, func(ctx context.Context, node caller) error { return node.RetryNow(ctx, retry) }); err != nil {
			continue
		}
		resolve := api.ResolveRequest{Activity: api.PendingActivity{Instance: f.ref, TaskID: hopeless}, Result: history.Payload("7"), Identity: c.identity()}
		done, err = c.byHand(&resolve.Identity, func(ctx context.Context, node caller) error { return node.Resolve(ctx, resolve) })
		if err != nil {
			continue
		}
		if done && f.resolved {
			c.complain("G4: activity %d of %s got a second result by hand", hopeless, f.ref.ID)
		}
		f.resolved = f.resolved || done
		err, _ = c.ask(nil, func(ctx context.Context, node caller) (err error) {
			got, err = node.Status(ctx, api.StatusRequest{Instance: f.ref, Payloads: true})
			return err
		})
		if err != nil {
			return got, err
		}
	}
	return got, err
}

// byHand sends a request about an activity. done is false if the activity is not in the right state.
func (c *client) byHand(identity *api.RequestIdentity, try func(context.Context, caller) error) (done bool, err error) {
	err, _ = c.ask(identity, func(ctx context.Context, node caller) error {
		err := try(ctx, node)
		done = err == nil
		if errors.Is(err, api.ErrStale) {
			return nil
		}
		return err
	})
	return done, err
}

// checkFreed checks that each stuck orchestration completes with the results of both activities (G1, G4).
func (l *workload) checkFreed() {
	c := l.client(0, 7)
	for _, f := range l.freed {
		if l.enough() {
			return
		}
		got, err := c.help(f, healTime)
		if want := fmt.Sprintf("[%d,7]", resultOf(f.token)); err != nil || got.Status != history.Completed || string(got.Output) != want {
			l.complain("G4: %s, which was freed by hand, is %v with output %s, want Completed with %s; %v, failure %+v, waits for %q",
				f.ref.ID, got.Status, got.Output, want, err, got.Failure, got.Waiting)
		}
	}
}
