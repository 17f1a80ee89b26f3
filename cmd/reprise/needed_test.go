//go:build long

package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestHintDoesNotDoubtANodeThatHasAnswered(t *testing.T) {
	answered := fmt.Errorf("%w; last answer from n1:4001: %v: the partition has no leader", client.ErrUnavailable, cluster.ErrUnavailable)
	if got := unreachableHint(answered); !strings.Contains(got, `"reprise cluster"`) {
		t.Errorf("after an answer: %q", got)
	}
	alone := fmt.Errorf("%w: %v: node does not belong to a cluster yet", client.ErrUnavailable, cluster.ErrUnavailable)
	if got := unreachableHint(alone); !strings.Contains(got, `"reprise cluster create"`) {
		t.Errorf("without a cluster: %q", got)
	}
	if got := unreachableHint(client.ErrUnavailable); !strings.Contains(got, "Is a node running") {
		t.Errorf("without an answer: %q", got)
	}
}

func TestHintNamesAnIssuerThatIsDown(t *testing.T) {
	serve(t)
	c := orPanic(client.Dial([]string{os.Getenv("REPRISE_ADDRESS")}, client.WithGivenAddressesOnly(), client.WithPatience(2*time.Second)))
	defer c.Close()
	err := c.RemoveNode(t.Context(), "unchecked", false)
	if got := unreachableHint(err); cli.ExitCode(err) != cli.ExitUnreachable || !strings.Contains(got, "cannot reach the provider") {
		t.Errorf("%v: %q", err, got)
	}
}
