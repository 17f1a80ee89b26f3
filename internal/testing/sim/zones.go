//go:build long

package sim

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// zoneFault is among the faults of a world with zones.
var zoneFault = fault{"cut zone", 2, (*nemesis).strikeCutZone}

// giveZones deals the zones out to the nodes, in turn.
func (w *World) giveZones(zones []string) {
	for i, n := range w.nodes {
		if len(zones) > 0 {
			n.zone = zones[i%len(zones)]
		}
	}
}

// strikeCutZone cuts the zone of the victim off. Its nodes still reach each other.
func (m *nemesis) strikeCutZone(ctx context.Context, s strike) error {
	cut := func(on bool) {
		for _, inside := range m.nodes {
			for _, outside := range m.nodes {
				if inside.zone == s.victim.zone && outside.zone != s.victim.zone {
					m.cutBoth(inside, outside, on)
				}
			}
		}
	}
	cut(true)
	pause(ctx, s.lasts)
	cut(false)
	return nil
}

// spreadTimeout is how long a calm cluster may take to move its replicas.
const spreadTimeout = 3 * time.Minute

// checkZones checks that each group has its voters in as many zones as possible.
func (l *workload) checkZones() {
	if l.world.nodes[0].zone == "" {
		return
	}
	for deadline := time.Now().Add(spreadTimeout); ; time.Sleep(time.Second) { // the cluster tells nobody when it is done
		err := l.world.spreadOverZones()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			l.complain("zones: %v", err)
			return
		}
	}
}

// spreadOverZones judges by the zones of the world, not by those that the cluster knows.
func (w *World) spreadOverZones() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	d, err := w.running(0).Describe(ctx)
	if err != nil {
		return err
	}
	zoneOf, zones := make(map[string]string), make(map[string]bool)
	for _, n := range w.nodes {
		zoneOf[string(n.name)], zones[n.zone] = n.zone, true
	}
	for _, p := range d.Partitions {
		var in []string
		for _, r := range p.Replicas {
			if r.Voter {
				in = append(in, zoneOf[r.Node])
			}
		}
		if len(in) != 3 || len(slices.Compact(slices.Sorted(slices.Values(in)))) != min(len(zones), 3) {
			return fmt.Errorf("group %d has its voters in the zones %v", p.ID, in)
		}
	}
	return nil
}
