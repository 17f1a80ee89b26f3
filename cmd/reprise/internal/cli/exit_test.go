package cli

import (
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/cluster"
)

func TestExitCodeTable(t *testing.T) {
	for _, c := range []struct {
		err  error
		code int
	}{
		{cluster.ErrLocked, 7}, {cluster.ErrNotWritable, 7}, {cluster.ErrNewerFormat, 7}, {cluster.ErrCorrupt, 7},
		{cluster.ErrRecoveryRefused, 5}, {cluster.ErrOtherCluster, 7}, {cluster.ErrOtherNode, 7}, {cluster.ErrConfig, 2}, {cluster.ErrPortInUse, 2},
	} {
		if got := ExitCode(fmt.Errorf("start: %w", c.err)); got != c.code {
			t.Errorf("%v: %d, want %d", c.err, got, c.code)
		}
	}
}
