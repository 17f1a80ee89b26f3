//go:build long

package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// These tests are about the work that runs beside a culprit.

func (s *supervisor) codeIsHeld(ref api.InstanceRef) bool {
	return slices.ContainsFunc(s.look(ref).Causes, func(c history.Cause) bool { return c.State == history.CodeEndsProcess })
}

// It looks at a try, because every node knows the suspect by then. The first deaths may be too quick for the news.
func TestAtMostOnceAvoidsSuspectedOrchestrators(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			supervised(t, nodes, func(t *testing.T, s *supervisor) {
				culprit := s.order("bad", 1, errand{Activity: "archive", Local: true, After: time.Second, Takes: 3 * time.Second, Fatal: true})[0]
				s.passUntil(time.Minute, "the culprit is quarantined", func() bool { return s.codeIsHeld(culprit) })
				s.pass(5 * time.Second)
				var payments []api.InstanceRef
				for i := range 16 {
					payments = append(payments, s.order(fmt.Sprint("pay", i, "-"), 2, errand{Activity: "pay", After: time.Duration(i) * time.Second, Takes: 3 * time.Second})...)
				}
				s.pass(1100 * time.Millisecond) // so that no payment is between its intent and its node at the death
				before := s.died()
				if err := s.nodes["a"].RetryNow(s.within(time.Minute), api.RetryNowRequest{Activity: api.PendingActivity{Instance: culprit, TaskID: history.NoID}}); err != nil {
					t.Fatal(err)
				}
				s.passUntil(14*time.Second, "the try ends a process", func() bool { return s.died() > before })
				s.complete(30*time.Second, payments...)
			})
		})
	}
}

// The episode takes so long that each trial of the culprit would end it. Both would be held, and tried together.
func TestSlowEpisodeIsNotBlamedForAnActivity(t *testing.T) {
	supervised(t, 1, func(t *testing.T, s *supervisor) {
		slow := s.order("slow", 1, errand{Activity: "archive", Local: true, After: time.Second, Takes: 8 * time.Second})
		culprit := s.order("bad", 1, errand{Activity: "convert", After: 2 * time.Second, Takes: time.Second, Fatal: true})[0]
		s.passUntil(time.Minute, "the culprit is quarantined", s.are(history.ActivityHeld, culprit))
		if s.complete(10*time.Second, slow...); strings.Contains(s.logged(), "quarantined code") {
			t.Errorf("the log:\n%s", s.logged())
		}
	})
}

// A culprit that leaks memory outlasts its place, so other suspects die with it, and are held with the same pause.
func TestSlowCulpritHoldsNobodyForEver(t *testing.T) {
	dose.FullOnly(t, "it lets an hour pass")
	supervised(t, 1, func(t *testing.T, s *supervisor) {
		innocent := s.order("long", 3, errand{Activity: "archive", Takes: 10 * time.Minute})
		culprit := s.order("bad", 1, errand{Activity: "convert", After: time.Second, Takes: 7 * time.Minute, Fatal: true})[0]
		began := time.Now()
		s.complete(3*time.Hour, innocent...)
		t.Logf("they complete after %v and %d deaths", time.Since(began), s.died())
		s.passUntil(time.Hour, "the culprit is quarantined", s.are(history.ActivityHeld, culprit))
	})
}

// The node that runs the code may end the pause later than the leader does.
func TestPauseEndsOnAnotherNode(t *testing.T) {
	dose.FullOnly(t, "it starts many nodes")
	withMortals(t, &mortals{size: 3, restartAfter: time.Second, withCode: []string{"c"}}, func(t *testing.T, m *mortals) {
		ref := m.provoke("start")
		m.supervise(25 * time.Second)
		m.diedAtMost(5)
		m.armed.Store(false)
		reason := m.heldCause(ref).Reason
		try, err := time.Parse(time.RFC3339, reason[strings.LastIndex(reason, " ")+1:])
		m.must(err)
		m.supervise(time.Until(try) - 300*time.Millisecond)
		m.must(m.nodes["c"].Stop(m.within(time.Minute))) // its next process looks at the pause just before the end
		m.network.Crash(peer.NodeID("c"))
		m.revive("c")
		m.supervise(20 * time.Second)
		m.hasEnded(ref)
	})
}
