package client

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// TestNoLeader: calls that may take long also give up while the partition has no leader. Each
// attempt lasts as long as the node looks for one, but that is no sign of life.
func TestNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		none := func(ctx context.Context) error {
			time.Sleep(leaderTimeout)
			return refused(ctx, "no-leader")
		}
		c := connect(t, []*fakeNode{{
			fakeAsked: fakeAsked{query: func(ctx context.Context, _ *reprisev1.QueryInstanceRequest) (*reprisev1.QueryInstanceResponse, error) {
				return nil, none(ctx)
			}},
			wait: func(ctx context.Context) (*durabletask.OrchestrationState, error) { return nil, none(ctx) },
		}})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_, queried := Query(ctx, c, "i", progress, 1)
		_, waited := c.Wait(ctx, "i")
		for _, err := range []error{queried, waited} {
			if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "refused") {
				t.Errorf("%v", err)
			}
		}
	})
}

// TestLeaderComesBack: a wait that has lasted for long keeps its patience for the moment when the
// leader is lost.
func TestLeaderComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		c := connect(t, []*fakeNode{{wait: func(ctx context.Context) (*durabletask.OrchestrationState, error) {
			if calls++; calls > 1 {
				return endedState(history.Completed, "42"), nil
			}
			time.Sleep(2 * time.Second) // it has reached the leader, and loses it
			return nil, refused(ctx, "no-leader")
		}}}, WithPatience(time.Second))
		if in, err := c.Wait(t.Context(), "i"); err != nil || in.Status != history.Completed {
			t.Errorf("%v, %v", in.Status, err)
		}
	})
}

// TestLeaderIsLostAgain: the time with a leader between two short outages does not use up the patience of a wait.
func TestLeaderIsLostAgain(t *testing.T) {
	for _, between := range []time.Duration{3 * time.Second, 12 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			outages := 0
			c := connect(t, []*fakeNode{{wait: func(ctx context.Context) (*durabletask.OrchestrationState, error) {
				if outages == 5 {
					return endedState(history.Completed, "42"), nil
				}
				outages++
				time.Sleep(between + leaderTimeout) // simulated; a leader serves the wait, then the node looks for the next
				return nil, refused(ctx, "no-leader")
			}}})
			if in, err := c.Wait(t.Context(), "i"); err != nil || in.Status != history.Completed {
				t.Errorf("with %v between outages: %v after %d of them, %v", between, in.Status, outages, err)
			}
		})
	}
}
