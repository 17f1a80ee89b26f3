package route

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// A refusal is not repeated. It says that nothing was done only if no try can have been executed.
func TestRefusalUnderLoad(t *testing.T) {
	refusal := &api.OverloadError{Reason: "turns wait", RetryAfter: time.Second}
	for name, c := range map[string]struct {
		tries []error
		sure  bool
	}{
		"at once":                       {[]error{refusal}, true},
		"by a leader, without a time":   {[]error{withRetryAfter(api.ErrOverloaded)}, true},
		"after others that do not lead": {[]error{rpc.ErrNotHere, peer.ErrBusy, refusal}, true},
		"after a lost connection":       {[]error{peer.ErrUnreachable, rpc.ErrNotHere, refusal}, false},
		"after a lost leader":           {[]error{api.ErrNotLeading, refusal}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, tries := testRouter(t, map[uint32]peer.NodeID{}), 0
			err := r.Do(t.Context(), func() (uint32, bool) { r.hints[1] = "b"; return 1, true }, nil, func(context.Context, peer.NodeID) error {
				tries++
				return c.tries[tries-1]
			})
			_, typed := errors.AsType[*api.OverloadError](err)
			if !errors.Is(err, api.ErrOverloaded) || typed != c.sure || errors.Is(err, rpc.ErrUnavailable) == c.sure ||
				strings.Contains(err.Error(), "nothing was done") != c.sure {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestRefusalsOfTheLastMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Refusals
		r.Note("a", api.ErrExists)
		for second := range 120 {
			time.Sleep(time.Second)
			r.Note("a", &api.OverloadError{Reason: fmt.Sprint(second)})
		}
		for i := range 2 * maxRefusedHubs {
			r.Note(history.TaskHub(fmt.Sprint(i)), api.ErrOverloaded)
		}
		if recent := r.Recent(); recent["a"] != (local.Refused{Count: 60, Reason: "119"}) || len(recent) != maxRefusedHubs {
			t.Errorf("%v in one of %d task hubs", recent["a"], len(recent))
		}
		time.Sleep(RefusalsShown)
		if len(r.Recent()) > 0 || r.Total() != 120+2*maxRefusedHubs {
			t.Errorf("a minute later: %d task hubs, %d in all", len(r.Recent()), r.Total())
		}
	})
}
