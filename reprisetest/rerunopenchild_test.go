//go:build long

package reprisetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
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
