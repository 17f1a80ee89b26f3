//go:build long

package sim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Some faults leave every process alive, so no election helps by itself: a cut link, or a node that
// cannot lead. While only one of them lasts, all orchestrations must still end soon (G19). The nemesis
// checks that with probes.
//
// A slow disk is missing here: Pebble holds a mutex during some fsyncs, and simulated time stands still
// while a goroutine waits for a mutex. The storms of package e2e have it.

// failingLog is the log of a leader that cannot go on.
type failingLog struct {
	leader.Log
	failing *atomic.Bool
}

var errFailing = errors.New("sim: this node cannot process the partition")

func (l failingLog) Propose(batch []byte) (uint64, error) {
	if l.failing.Load() {
		return 0, errFailing
	}
	return l.Log.Propose(batch)
}

const (
	// noticeTime is how long the cluster may take to notice that something is wrong with a
	// node or a link, and to move what is affected.
	noticeTime = 20 * time.Second
	// probeTime is how long an orchestration may take after that.
	probeTime = 10 * time.Second
	// probes is the number of orchestrations in a probe. Together they reach every partition
	// from every other one.
	probes = 12
)

func (m *nemesis) strikeCutLink(ctx context.Context, s strike) error {
	return m.ail(ctx, "cut link", func(on bool) { m.cutBoth(s.victim, s.other, on) })
}

func (m *nemesis) strikeFailingLeader(ctx context.Context, s strike) error {
	return m.ail(ctx, "failing leader", s.victim.failing.Store)
}

// ail lets one thing go wrong, and checks that everything goes on meanwhile.
func (m *nemesis) ail(ctx context.Context, fault string, wrong func(on bool)) error {
	if err := m.calm(); err != nil {
		return err
	}
	if !pause(ctx, 2*noticeTime) { // until the replicas have caught up and are led where they shall be
		return errQuiet
	}
	wrong(true)
	defer wrong(false)
	if pause(ctx, noticeTime) {
		m.probe(ctx, fault)
	}
	return nil
}

var reach = reprise.NewOrchestrator[int, int]("sim.reach")

// runReach counts itself and its descendants. Its children are on random partitions.
func runReach(o *reprise.Orchestration, depth int) (int, error) {
	if _, err := work.Call(o, job{Token: 1}); err != nil || depth == 0 {
		return 1, err
	}
	counts, err := reprise.All(o, reach.Start(o, depth-1), reach.Start(o, depth-1))
	if err != nil {
		return 0, err
	}
	return 1 + counts[0] + counts[1], nil
}

// probe starts orchestrations on all partitions, and complains if one does not end in time.
func (l *workload) probe(ctx context.Context, fault string) {
	var all sync.WaitGroup
	began := time.Now()
	for i := range probes {
		all.Go(func() {
			c := l.client(2000+i, uint64(began.UnixNano()))
			c.ahead, c.patience, c.turn = 0, probeTime, probeTime/4
			err := c.reachAll()
			if errors.Is(err, api.ErrRequestExpired) {
				err = c.reachAll() // the partition's clock is ahead, and the first try was not answered
			}
			if err != nil && ctx.Err() == nil {
				l.complain("G19: %s: an orchestration did not end within %v: %v", fault, probeTime, err)
			}
		})
	}
	all.Wait()
}

func (c *client) reachAll() error {
	identity := c.identity()
	identity.ID = fmt.Sprintf("reach-%s-%d", identity.ID, identity.Sent.UnixNano())
	ref := api.InstanceRef{Hub: "sim", ID: history.InstanceID(identity.ID)}
	execution := c.newExecution()
	err, _ := c.ask(&identity, func(ctx context.Context, node caller) error {
		execution = tried(execution)
		_, err := node.StartInstance(ctx, api.StartRequest{Instance: ref, Execution: execution, Name: reach.Name(), Input: []byte("2"), Identity: identity})
		return err
	})
	if err != nil {
		return fmt.Errorf("start %s: %w", ref.ID, err)
	}
	var got api.Instance
	err, _ = c.ask(nil, func(ctx context.Context, node caller) (err error) {
		got, err = node.Wait(ctx, api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
		return err
	})
	if err != nil || string(got.Output) != "7" {
		status := got
		_, _ = c.ask(nil, func(ctx context.Context, node caller) (err error) {
			status, err = node.Status(ctx, api.StatusRequest{Instance: ref})
			return err
		})
		return fmt.Errorf("%s: %w; status %v, output %s, parked %q, waits for %q", ref.ID, err, status.Status, got.Output, status.Parked, status.Waiting)
	}
	return nil
}
