//go:build long

package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// collection is the input of an orchestration that waits for some events and returns their data, in
// the order of arrival. It continues as new after every third event, and skips those that are no numbers.
type collection struct {
	Want int
	Have []int
}

var (
	item    = reprise.NewEvent[int]("sim.item")
	collect = reprise.NewOrchestrator[collection, []int]("sim.collect")
)

func runCollect(o *reprise.Orchestration, c collection) ([]int, error) {
	for range 3 {
		if len(c.Have) == c.Want {
			return c.Have, nil
		}
		n, ok, err := item.TryReceive(o)
		if !ok {
			n, err = item.Await(o)
		}
		if err != nil {
			return nil, err
		}
		c.Have = append(c.Have, n)
	}
	return nil, collect.ContinueAsNew(o, c)
}

// collecting is a collection. Its start and all its events were acknowledged.
type collecting struct {
	ref  api.InstanceRef
	want int
}

// collect starts a collection and sends its events, each after the answer to the previous one.
func (c *client) collect(ctx context.Context) {
	want := 2 + c.rng.IntN(9)
	input, err := json.Marshal(collection{Want: want})
	if err != nil {
		panic(err)
	}
	identity := c.identity()
	req := api.StartRequest{
		Instance:  api.InstanceRef{Hub: "sim", ID: history.InstanceID("list-" + identity.ID)},
		Execution: c.newExecution(), Name: collect.Name(), Input: input, Identity: identity,
	}
	first := 0
	if want%2 == 0 {
		first, err = 2, c.startWithItems(req, 0, 0, 1, 0)
	} else {
		err, _ = c.ask(&req.Identity, func(ctx context.Context, node caller) error {
			req.Execution = tried(req.Execution)
			_, err := node.StartInstance(ctx, req)
			return err
		})
	}
	for i := first; err == nil && i < want; i++ {
		if i%4 == 1 {
			invalid := api.RaiseRequest{Instance: req.Instance, Name: item.Name(), Data: history.Payload(`"no number"`), Identity: c.identity()}
			// The collection skips this event, so it does not matter whether it has arrived.
			_, _ = c.ask(&invalid.Identity, func(ctx context.Context, node caller) error { return node.Raise(ctx, invalid) })
		}
		raise := api.RaiseRequest{Instance: req.Instance, Name: "SIM.Item", Data: history.Payload(fmt.Sprint(i)), Identity: c.identity()}
		err, _ = c.ask(&raise.Identity, func(ctx context.Context, node caller) error { return node.Raise(ctx, raise) })
		if errors.Is(err, api.ErrNotFound) {
			c.complain("G5: event %d was refused because instance %s does not exist, but its start was acknowledged", i, req.Instance.ID)
		}
		pause(ctx, time.Duration(c.rng.IntN(300))*time.Millisecond)
	}
	if err != nil {
		return // the outcome is unknown
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.collected = append(c.collected, collecting{req.Instance, want})
}

// startWithItems sends events that bring the start along. Equal ones have the same message ID.
func (c *client) startWithItems(start api.StartRequest, items ...int) (err error) {
	for _, n := range items {
		req := api.SendRequest{Start: start, Name: item.Name(), Data: history.Payload(fmt.Sprint(n))}
		if req.Start.Identity, err = c.identity().OfMessage(history.KindEventRaised, req.Name, fmt.Sprint(n)); err != nil {
			panic(err)
		}
		err, _ = c.ask(&req.Start.Identity, func(ctx context.Context, node caller) error {
			req.Start.Execution = tried(req.Start.Execution)
			a, err := node.Send(ctx, req)
			if err == nil && a.Run.Started != (n == 0) {
				c.complain("G5: event %d for %s got the answer %+v", n, start.Instance.ID, a.Run)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkCollections checks that each collection got every event once, in the order in which they were
// acknowledged (G5).
func (l *workload) checkCollections() {
	c := l.client(0, 2)
	for _, w := range l.collected {
		if l.enough() {
			return
		}
		got, err := c.awaitEnd(w.ref)
		var items []int
		if err == nil && got.Status == history.Completed {
			err = json.Unmarshal(got.Output, &items)
		}
		right := err == nil && len(items) == w.want
		for i, n := range items {
			right = right && n == i
		}
		if !right {
			l.complain("G5: %s is %v with the events %v, want 0 to %d in order; %v, waits for %q", w.ref.ID, got.Status, items, w.want-1, err, got.Waiting)
		}
	}
}
