package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/reprise-run/reprise/cluster/internal/rpc"
)

// maxZoneBytes is the bound of a label's value in Kubernetes.
const maxZoneBytes = 63

// validZone says what is wrong with the name of a zone. Names of time zones are valid: REPRISE_ZONE is also the
// variable for "reprise schedule create --zone", and a node must start where it has that meaning.
func validZone(zone string) error {
	if len(zone) > maxZoneBytes {
		return fmt.Errorf("has %d bytes; at most %d are allowed", len(zone), maxZoneBytes)
	}
	for _, r := range zone {
		if !(r < unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("-_./+", r))) {
			return fmt.Errorf("has the character %q; letters, digits and - _ . / + are allowed", r)
		}
	}
	return nil
}

// SafeToStopZone is [Node.SafeToStopNodes] for all nodes of a zone. Errors: [ErrNoNode] if the zone has
// none, [ErrUnavailable].
func (n *Node) SafeToStopZone(ctx context.Context, zone string) (StopCost, error) {
	l := n.layouts.Current()
	if l == nil {
		return StopCost{}, fmt.Errorf("%w: %w", ErrUnavailable, rpc.ErrNotReady)
	}
	nodes := make(map[string][]string)
	var unsure []string
	for _, name := range l.Names() {
		if z := n.members.ZoneOf(l, name); z != "" {
			nodes[z] = append(nodes[z], string(name))
		} else if _, alive := n.members.Get(name); alive {
			unsure = append(unsure, fmt.Sprintf("%s has no zone, and may be in %s; give it a zone, or name the nodes instead", name, zone))
		}
	}
	switch {
	case len(nodes) == 0:
		return StopCost{}, fmt.Errorf("%w in zone %q; no node has a zone", ErrNoNode, zone)
	case len(nodes[zone]) == 0:
		return StopCost{}, fmt.Errorf("%w in zone %q; the zones are %s", ErrNoNode, zone, strings.Join(slices.Sorted(maps.Keys(nodes)), ", "))
	}
	cost, err := n.SafeToStopNodes(ctx, nodes[zone]...)
	if err == nil {
		cost.Partitions = append(cost.Partitions, unsure...)
	}
	return cost, err
}
