//go:build long

package testcluster

import (
	"testing"

	"github.com/reprise-run/reprise/api"
)

func TestLeadersThatWillMoveHaveNotSettled(t *testing.T) {
	ledBy := func(leaders ...string) (d api.Cluster) {
		voters := []api.Replica{{Voter: true}, {Voter: true}, {Voter: true}}
		for i, preferred := range []string{"n1", "n2", "n3"} {
			d.Partitions = append(d.Partitions, api.Partition{ID: uint32(i + 1), Leader: leaders[i], Preferred: preferred, Replicas: voters})
		}
		return d
	}
	if !settled(ledBy("n1", "n2", "n3"), 3) {
		t.Error("the preferred leaders do not count as settled")
	}
	if settled(ledBy("n1", "n3", "n2"), 3) {
		t.Error("the leaders count as settled, although two of them are about to swap their partitions")
	}
}
