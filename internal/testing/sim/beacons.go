//go:build long

package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// beacons are counters that only grow. No read may return less than an earlier one (G10). This finds every
// stale read, and unlike the operations on an ID, it costs nothing to check.
type beacons [4]struct{ shown atomic.Int64 }

// beacon returns a random beacon: its index, and the entity that counts.
func (c *client) beacon() (int, api.InstanceRef) {
	i := c.rng.IntN(len(c.beacons))
	return i, api.InstanceRef{Hub: "sim", ID: counter.Key(fmt.Sprintf("beacon-%d", i)).ID()}
}

// raiseBeacon adds to a beacon.
func (c *client) raiseBeacon() {
	_, ref := c.beacon()
	add := api.SignalRequest{Entity: ref, Operation: count.Name(), Input: history.Payload("1"), Identity: c.identity()}
	_, _ = c.ask(&add.Identity, func(ctx context.Context, node caller) error { return node.Signal(ctx, add) })
}

// readBeacon reads a beacon, and complains if it went back.
func (c *client) readBeacon() {
	i, ref := c.beacon()
	shown := &c.beacons[i].shown
	least := shown.Load()
	var e api.Entity
	err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
		e, err = node.Entity(ctx, api.EntityStatusRequest{Entity: ref, State: true})
		return err
	})
	var now int64
	if err == nil && e.Exists {
		err = json.Unmarshal(e.State, &now)
	}
	if err != nil {
		return
	}
	if now < least {
		c.complain("G10: %s was %d, and a later read returned %d", ref.ID, least, now)
	}
	for most := least; now > most && !shown.CompareAndSwap(most, now); {
		most = shown.Load()
	}
}
