//go:build long

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster/rpc"
)

func TestHintDoesNotDoubtANodeThatHasAnswered(t *testing.T) {
	answered := fmt.Errorf("%w; last answer from n1:4001: %v: the partition has no leader", client.ErrUnavailable, rpc.ErrUnavailable)
	if got := unreachableHint(answered); !strings.Contains(got, `"reprise cluster"`) {
		t.Errorf("after an answer: %q", got)
	}
	if got := unreachableHint(client.ErrUnavailable); !strings.Contains(got, "Is a node running") {
		t.Errorf("without an answer: %q", got)
	}
}
