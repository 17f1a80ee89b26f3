//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/replay"
)

// The windows of the limiters are longer than a failover. Operators change only the second one.
var (
	steadyLimiter = reprise.NewLimiter("sim.steady", reprise.AtMost(5, 10*time.Second), reprise.Burst(4), reprise.Units(100, 8*time.Second))
	tunedLimiter  = reprise.NewLimiter("sim.tuned", reprise.AtMost(3, 4*time.Second))
	simLimiters   = []reprise.Limiter{steadyLimiter, tunedLimiter}
	limiterKeys   = []string{"", "k"}
)

const (
	// mostTunedCalls is the highest amount that operators give to [tunedLimiter].
	mostTunedCalls = 5
	// limiterClients is how many orchestrations use limiters at a time.
	limiterClients = 3
)

// providerCall is the input of an activity that uses a limiter.
type providerCall struct {
	Limiter     int // in simLimiters
	Key         string
	Cost, Spent int64
	Priority    int32
	FairnessKey string
	AtMostOnce  bool
	Takes       time.Duration
	// If Wait is set, the first attempt fails and asks for it: with Hold for the whole key, otherwise for itself.
	Wait time.Duration
	Hold bool
}

var (
	callProvider = reprise.NewActivity[providerCall, reprise.None]("sim.provider")
	consume      = reprise.NewOrchestrator[[]providerCall, reprise.None]("sim.consume")
)

// bindLimiters binds the code that uses limiters. effect is called for each attempt that reaches its end.
func bindLimiters(r *reprise.Registry, effect func(ctx context.Context, done bool)) {
	reprise.Bind(r, consume, runConsume)
	reprise.Bind(r, callProvider, func(ctx context.Context, p providerCall) (none reprise.None, err error) {
		if pause(ctx, p.Takes); ctx.Err() != nil {
			return none, context.Cause(ctx)
		}
		reprise.Spent(ctx, p.Spent)
		switch {
		case p.Wait == 0 || reprise.Attempt(ctx).Number > 1:
		case p.Hold:
			err = reprise.HoldAll(errFlaky, p.Wait)
		default:
			err = reprise.RetryAfter(errFlaky, p.Wait)
		}
		effect(ctx, err == nil)
		return none, err
	})
}

func runConsume(o *reprise.Orchestration, calls []providerCall) (none reprise.None, err error) {
	var futures []reprise.Future[reprise.None]
	for _, p := range calls {
		var attempts reprise.ActivityOption = reprise.Retry(4, 200*time.Millisecond)
		if p.AtMostOnce {
			attempts = reprise.AtMostOnce()
		}
		futures = append(futures, callProvider.Start(o, p, attempts, reprise.Uses(simLimiters[p.Limiter]), reprise.LimiterKey(p.Key),
			reprise.Cost(p.Cost), reprise.Priority(p.Priority), reprise.FairnessKey(p.FairnessKey)))
	}
	for i, f := range futures {
		if _, err := f.Await(o); err != nil && !(calls[i].AtMostOnce && errors.Is(err, reprise.ErrOutcomeUnknown)) {
			return none, err
		}
	}
	return none, nil
}

// limiterManager has the method of a node that changes limiters.
type limiterManager interface {
	ChangeLimiter(context.Context, history.TaskHub, history.LimiterChange, api.RequestIdentity) (history.LimiterState, error)
}

// useLimiters starts one orchestration after the other whose activities use limiters, and terminates some while they
// wait. [permitWatch] checks what happens.
func (c *client) useLimiters(ctx context.Context) {
	for pause(ctx, time.Duration(c.rng.IntN(1000))*time.Millisecond) {
		ref, _ := c.startIn("sim", "consume-", consume.Name(), c.providerCalls())
		if c.rng.IntN(5) == 0 && pause(ctx, time.Duration(c.rng.IntN(3000))*time.Millisecond) {
			who := c.identity()
			_, _ = c.ask(&who, func(ctx context.Context, node caller) error { // each outcome is allowed
				return node.Terminate(ctx, api.TerminateRequest{Instance: ref, Identity: who})
			})
		}
		for waits := true; waits && ctx.Err() == nil; { // so no backlog grows
			err, _ := c.ask(nil, func(ctx context.Context, node caller) error {
				_, err := node.Wait(ctx, api.WaitRequest{Instance: ref, Ended: true})
				return err
			})
			waits = errors.Is(err, context.DeadlineExceeded)
		}
	}
}

// providerCalls returns random calls for one key, often more than it allows at once.
func (c *client) providerCalls() []providerCall {
	limiter, key := c.rng.IntN(len(simLimiters)), limiterKeys[c.rng.IntN(4)/3]
	calls := make([]providerCall, 1+c.rng.IntN(6))
	for i := range calls {
		p := providerCall{
			Limiter: limiter, Key: key, Cost: c.rng.Int64N(50), Spent: c.rng.Int64N(40), Takes: time.Duration(c.rng.IntN(300)) * time.Millisecond,
			Priority: c.rng.Int32N(2), FairnessKey: fmt.Sprint("f", c.rng.IntN(2)),
		}
		switch n := c.rng.IntN(10); n {
		case 0:
			p.AtMostOnce = true
		case 1, 2:
			p.Wait, p.Hold = time.Duration(1+c.rng.IntN(6))*time.Second, n == 1
		}
		calls[i] = p
	}
	return calls
}

// tuneLimiter holds and opens [tunedLimiter] and its keys, and changes their rates.
func (c *client) tuneLimiter(ctx context.Context) {
	c.patience = 5 * time.Second
	for pause(ctx, time.Duration(c.rng.IntN(10_000))*time.Millisecond) {
		if seen := c.world.permits.problem(); seen != "" {
			c.complain("G37: %s", seen)
			return
		}
		change := history.LimiterChange{Limiter: tunedLimiter.Name(), Open: true}
		switch n := c.rng.IntN(8); n {
		case 0:
			change.Open, change.Hold, change.HoldFor = false, true, time.Duration(c.rng.IntN(2))*3*time.Second
		case 1, 2:
			change.Reset = true
		case 3, 4, 5:
			change.Set.Calls = &history.Quota{Amount: 1 + c.rng.Int64N(mostTunedCalls), Window: tunedLimiter.Rates().Calls.Window}
			change.Set.Burst = new(c.rng.Int64N(mostTunedCalls))
		}
		if c.rng.IntN(3) == 0 {
			change.Key = &limiterKeys[c.rng.IntN(len(limiterKeys))]
		}
		_ = c.changeLimiter(change) // each outcome is allowed
	}
}

// changeLimiter returns nil also if the limiter does not exist yet.
func (c *client) changeLimiter(change history.LimiterChange) error {
	who := c.identity()
	err, _ := c.ask(&who, func(ctx context.Context, node caller) error {
		_, err := node.ChangeLimiter(ctx, "sim", change, who)
		return err
	})
	if errors.Is(err, api.ErrNotFound) {
		return nil
	}
	return err
}

// checkLimiters ends the holds of operators. Then every orchestration that uses a limiter must end, and none may
// have failed (G37).
func (l *workload) checkLimiters() {
	c := l.client(871, 10)
	problem := ""
	for deadline := time.Now().Add(healTime); time.Now().Before(deadline); time.Sleep(time.Second) { // polls, in simulated time
		if problem = c.unfinishedConsumer(); problem == "" || l.world.permits.problem() != "" {
			break
		}
	}
	if seen := l.world.permits.problem(); seen != "" {
		l.complain("G37: %s", seen)
	} else if problem != "" {
		l.complain("G37: %v after the last fault: %s", healTime, problem)
	}
}

// unfinishedConsumer opens [tunedLimiter], and describes an orchestration that uses limiters and is open or has failed.
// It returns "" if there is none.
func (c *client) unfinishedConsumer() string {
	if err := c.changeLimiter(history.LimiterChange{Limiter: tunedLimiter.Name(), Open: true}); err != nil {
		return fmt.Sprintf("open limiter %s: %v", tunedLimiter.Name(), err)
	}
	filter := replay.Open(consume.Name())
	filter.Status = append(filter.Status, history.Failed)
	found, complete := c.listAll(cluster.InstancesQuery{Hub: "sim", Filter: filter, Limit: 1000})
	for id, in := range found {
		return fmt.Sprintf("%s is %v; it waits for %q, failure %+v", id, in.Status, in.Waiting, in.Failure)
	}
	if !complete {
		return "the cluster does not list the orchestrations that use limiters"
	}
	return ""
}
