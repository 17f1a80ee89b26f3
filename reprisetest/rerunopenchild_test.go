//go:build long

package reprisetest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// With a kept failure, the parent would give up a child that goes on acting.
func TestRerunKeepsNoFailureOfAChildThatRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, startInNode, func(o *reprise.Orchestration) (string, error) {
			child := bureauChild.Start(o, "slow", reprise.ChildID("child"))
			_, err := bureauSend.Call(o, "a")
			if _, failure := child.Await(o); failure != nil || err != nil {
				return "given up", err
			}
			return "done", nil
		})
		succeeds(t, d.start())
		time.Sleep(time.Minute) // simulated
		d.effects = nil
		d.refuses("send keep-failure bureau.child deliver bureau.child", "still runs", "Running")
		d.is(d.rewind("send run-again bureau.child deliver bureau.child"), "Running", "send(a)")
		d.after(time.Hour, "done", "")
	})
}

// The old child has the wrong summary. Beside a new one, both would pay.
func TestRerunIgnoresNoChildThatRuns(t *testing.T) {
	review := reprise.NewOrchestrator[string, string]("review")
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
			reprise.Bind(r, review, func(o *reprise.Orchestration, summary string) (string, error) {
				if _, err := approval(o); err != nil {
					return "", err
				}
				return bureauPay.Call(o, summary)
			})
			return startInNode(t, r, opts...)
		}, func(o *reprise.Orchestration) (string, error) {
			summary, err := bureauAsk.Call(o, "q")
			if err != nil {
				return "", err
			}
			return review.Call(o, summary, reprise.ChildID(history.InstanceID("review-"+summary)))
		})
		d.is(d.start(), "Running", "ask(q)")
		d.refuses("ask deliver review ignore review", `"review-1" still runs`, "Running")
		d.is(d.rewind("ask deliver review"), "parked", "ask(q)")
		d.refuses(" ignore review", `"review-1" still runs`, "parked")
		d.is(d.Client().Terminate(t.Context(), "review-1", nil), "parked", "")
		d.is(d.rewind(" ignore review"), "Running", "")
		d.is(client.Raise(t.Context(), d.Client(), "review-2", bureauApprove, "ok"), "3", "pay(2)")
	})
}

// The plan has no line for the last child.
func TestRerunIgnoresNoUnlistedChildThatRuns(t *testing.T) {
	review := reprise.NewOrchestrator[string, string]("review")
	synctest.Test(t, func(t *testing.T) {
		d := newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
			reprise.Bind(r, review, func(o *reprise.Orchestration, summary string) (string, error) {
				if strings.HasSuffix(summary, "last") {
					return approval(o)
				}
				return "ok", nil
			})
			return startInNode(t, r, opts...)
		}, func(o *reprise.Orchestration) (string, error) {
			summary, err := bureauAsk.Call(o, "q")
			for i := 0; i <= history.MaxPlannedSteps && err == nil; i++ {
				_, err = review.Call(o, summary)
			}
			if err != nil {
				return "", err
			}
			return review.Call(o, summary+" last", reprise.ChildID("last"))
		})
		d.is(d.start(), "Running", "ask(q)")
		d.is(d.rewind("ask deliver review"), "parked", "ask(q)")
		d.refuses(" ignore review", `"last" still runs`, "parked")
	})
}
