//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/wholenode"
)

// TestFreeze freezes a cluster under faults, takes a backup, and thaws it. Both that cluster and the restored one
// must finish all that was acknowledged (G41).
func TestFreeze(t *testing.T) {
	dose.FullOnly(t, "simulates two clusters for a minute")
	o := options(dose.Seed(1))
	t.Logf("seed %d (repeat with -sim.seed)", o.Seed)
	if o.Logger == nil {
		o.Logger = quiet
	}
	synctest.Test(t, func(t *testing.T) {
		book := newLedger()
		l := newWorkload(newWorld(o.Seed, o.Nodes, simPartitions, book.registry, o.Bug, o.Logger), o.Problems)
		saved, recorded, err := l.liveThroughFreeze(o, book)
		if err != nil || len(l.problems) > 0 || len(l.world.fatal) > 0 {
			t.Fatalf("error %v, problems %q, ends of nodes %q", err, l.problems, l.world.fatal)
		}
		t.Logf("the backup has %d acknowledged starts and %d recorded results", len(saved.acked), len(recorded))
		if len(recorded) == 0 {
			t.Fatal("the run is void")
		}
		before := map[string]int{}
		for _, key := range recorded {
			before[key] = len(book.effects[key])
		}
		for _, problem := range saved.checkRestored(o, book, l) {
			t.Error(problem)
		}
		for key, n := range before {
			if len(book.effects[key]) != n {
				t.Errorf("G41: activity %s ran again after the restore, although its result was recorded", key)
			}
		}
	})
}

// liveThroughFreeze is the life of the old cluster. It returns what [client.holdFrozen] does.
func (l *workload) liveThroughFreeze(o Options, book *ledger) (saved *backup, recorded []string, err error) {
	defer func() {
		l.world.close()
		time.Sleep(time.Minute) // until no message is under way
	}()
	if err := l.world.calm(); err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute)
	defer cancel()
	var clients sync.WaitGroup
	for i := range o.Clients {
		clients.Go(func() {
			for c := l.client(i+1, o.Seed); pause(ctx, time.Duration(c.rng.IntN(4000))*time.Millisecond); {
				c.startMixed()
				c.bank(ctx)
			}
		})
	}
	clients.Go(func() {
		defer cancel()
		for len(l.known().acked) < 30 && pause(ctx, time.Second) {
		}
		saved, recorded, err = l.client(990, o.Seed).holdFrozen(ctx, book)
	})
	failed := l.world.strikeWithoutRest(ctx)
	clients.Wait()
	if err = errors.Join(err, failed); err == nil {
		l.checkEnds()
		l.checkSenders()
		l.checkBank()
		l.checkHistories(book)
	}
	return saved, recorded, err
}

// holdFrozen freezes the cluster, checks that it stands still, and thaws it. It returns a backup from that time, and
// the keys of the activities whose results were recorded.
func (c *client) holdFrozen(ctx context.Context, book *ledger) (saved *backup, recorded []string, err error) {
	c.startSenders(ctx)
	if err := c.insist(ctx, (*wholenode.Node).FreezeCluster); err != nil {
		return nil, nil, fmt.Errorf("freeze: %w", err)
	}
	begun := book.begun.Load()
	for refused := 0; refused < 30 && pause(ctx, 500*time.Millisecond); refused++ {
		if err := c.insist(ctx, c.expectRefusal); err != nil {
			return nil, nil, fmt.Errorf("signal an entity: %w", err)
		}
	}
	saved = c.known()
	if err := c.insist(ctx, func(n *wholenode.Node, ctx context.Context) error { return saved.read(ctx, n) }); err != nil {
		return nil, nil, fmt.Errorf("back up: %w", err)
	}
	for _, a := range saved.acked {
		events, err := c.history(a.ref, a.execution)
		if err != nil && !errors.Is(err, context.DeadlineExceeded) { // faults may hide some histories
			return nil, nil, fmt.Errorf("read the history of %s: %w", a.ref.ID, err)
		}
		for _, e := range events {
			if done, ok := e.Body.(*history.TaskCompleted); ok {
				recorded = append(recorded, keyOf(a.ref, a.execution, events, done.TaskID))
			}
		}
	}
	if more := book.begun.Load() - begun; more > 0 {
		c.complain("G41: %d attempts began in a frozen cluster", more)
	}
	return saved, recorded, c.insist(ctx, (*wholenode.Node).ThawCluster)
}

// expectRefusal sends a new change to a frozen cluster. It returns an error if there is no clear answer.
func (c *client) expectRefusal(n *wholenode.Node, ctx context.Context) error {
	req := api.SignalRequest{Entity: counterOf(1000 + c.serial), Operation: count.Name(), Input: history.Payload("1"), Identity: c.identity()}
	req.Identity.Sent = time.Now()
	switch err := n.Signal(ctx, req); {
	case err == nil:
		c.complain("G41: a frozen cluster acknowledged a signal to %s", req.Entity.ID)
	case !errors.Is(err, api.ErrFrozen):
		return err
	}
	return nil
}

// insist calls random nodes until one succeeds, or ctx ends.
func (c *client) insist(ctx context.Context, call func(*wholenode.Node, context.Context) error) (err error) {
	for pause(ctx, 100*time.Millisecond) {
		if n := c.world.running(c.rng.IntN(len(c.world.nodes))); n != nil {
			attempt, cancel := context.WithTimeout(ctx, 10*time.Second)
			err = call(n, attempt)
			if cancel(); err == nil {
				return nil
			}
		}
	}
	return errors.Join(ctx.Err(), err)
}
