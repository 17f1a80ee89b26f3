package calls

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

var chargeWork = history.Work{Hub: "shop", Kind: history.ActivityWork, Name: "charge"}

func (f *fleet) withdraw(release string, move bool) {
	f.stopping = release
	f.router.cfg.Withdrawn = func(_ history.TaskHub, r string) bool { return r == release }
	f.router.cfg.KeepsRuns = func(_ history.TaskHub, r string) bool { return r == release && !move }
	f.router.Changed()
}

func (f *fleet) wantKept(options *history.TaskOptions) {
	f.t.Helper()
	if err := f.router.Obstacle(chargeWork, options); reason.Of(err) != reason.KeptForRelease.With("v2") {
		f.t.Errorf("the obstacle is %v", err)
	}
}

func TestOnlyItsOwnWorkWaitsForAWithdrawnRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, v2 := newFleet(t, "v1", "v2"), rollout.ReleaseID("v2")
		f.types, f.input = map[string]string{"v2": `{"Cents":1,"Discount":1}`}, "\x00sealed"
		f.withdraw("v2", false)
		time.Sleep(2 * awaited) // simulated; nobody expects v2 back any more
		f.want("", "any")
		f.want("v2", "")
		f.wantKept(&history.TaskOptions{Caller: v2})
		if name := f.router.WithdrawnAs("shop", v2); name != "v2" {
			t.Errorf("a child waits for %q", name)
		}

		f.withdraw("v2", true)
		f.want("v2", "any")
		if _, until, _ := f.router.Binding(history.WorkOf("shop", "order", ""), v2); !until.IsZero() {
			t.Errorf("a child waits until %v", until)
		}
	})
}

func TestACallIsKeptAfterItsReleaseIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, options := newFleet(t, "v1", "v2"), &history.TaskOptions{Home: "v2"}
		f.releases = []string{"v1"}
		f.withdraw("v2", false)
		if f.router.IsKept(history.Work{Hub: "shop", Kind: history.ActivityWork, Name: "mail"}, nil, "v2") {
			t.Error("the activity of another service is kept")
		}
		for _, wait := range []time.Duration{0, 2 * awaited, remembered} {
			time.Sleep(wait) // simulated; the wait must not end by itself
			if f.wantKept(options); f.router.HasRoom(chargeWork, options, 1) {
				t.Errorf("it has room after %v", wait)
			}
		}
	})
}
