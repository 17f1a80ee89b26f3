//go:build long

package nodetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestWhyNamesTheReleaseForWhichACallWaits(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bindsNothing = true
		w.start("a", 1)
		w.ready()
		s := newCashier(w)
		s.deploy("1", "a", 4).stop()
		s.deploy("2", "a", 4).stop()
		caller := s.deploy("2", "a", 4, s.bindCheckout)
		s.order(1, "checkout")
		pass(time.Second)
		caller.stop()
		s.deploy("1", "a", 4)
		pass(2 * time.Minute)

		a, err := w.nodes["a"].Why(w.within(time.Minute), s.orders[0])
		if err != nil {
			t.Fatal(err)
		}
		c, advice := a.Chain[0].Cause, fmt.Sprint(a.Advice)
		if c.Code != "activity-release-away" || c.Subject != "2" || !strings.Contains(a.String(), "release 2, which knows its input") ||
			!strings.Contains(advice, "Start that release") || strings.Contains(advice, "Timeout") {
			t.Errorf("why: %+v: %s %s", c, a.String(), advice)
		}
		o, err := w.nodes["a"].Overview(w.within(time.Minute), history.DefaultTaskHub)
		if err != nil || len(o.Troubles) != 1 || o.Troubles[0].Code != c.Code || o.Troubles[0].Subject != "2" ||
			o.Troubles[0].Title != `activity "charge" waits for a release that knows its input` {
			t.Errorf("troubles: %+v, %v", o.Troubles, err)
		}

		pass(4 * time.Minute) // now release 1 gets the call, and refuses it
		a, err = w.nodes["a"].Why(w.within(time.Minute), s.orders[0])
		if err != nil || a.Chain[0].Cause.Code != "unknown-field" || strings.Contains(a.String()+a.Chain[0].Cause.String(), history.FailureNoKey) {
			t.Errorf("why: %s, %v", a.String(), err)
		}
		o, err = w.nodes["a"].Overview(w.within(time.Minute), history.DefaultTaskHub)
		if err != nil || len(o.Troubles) != 1 || strings.Contains(o.Troubles[0].Detail, history.FailureNoKey) {
			t.Errorf("troubles: %+v, %v", o.Troubles, err)
		}
		s.deploy("2", "a", 4)
		s.wantLedger("2>2")
	})
}
