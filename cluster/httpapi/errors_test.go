package httpapi

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/internal/contract"
)

// HTTP has the same word as gRPC for an error, and only a fault of the node gives 500.
func TestFailures(t *testing.T) {
	for err, want := range map[error]string{
		access.ErrIssuerDown: "503 issuer-down", cluster.ErrNoLeader: "503 no-leader", context.DeadlineExceeded: "503 timeout",
		contract.ErrUnbound: "400 unbound", contract.ErrNoHandler: "400 no-handler", cluster.ErrNoNode: "404 no-node",
		api.ErrNotForkable: "409 refused", cluster.ErrUnconfirmed: "409 unconfirmed", cluster.ErrCutGone: "410 cut-gone",
		badRequest{api.ErrNotRewindable}: "400 refused", errors.New("surprise"): "500 internal",
	} {
		if a := failure(err); fmt.Sprint(a.status, " ", a.reason) != want {
			t.Errorf("%v: got %d %s, want %s", err, a.status, a.reason, want)
		}
	}
}
