package activities

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

type onlyNodeA struct{ Peers }

func (onlyNodeA) Processes() map[peer.NodeID]uint64 { return map[peer.NodeID]uint64{"a": 0} }

// The dispatcher hears that an attempt is unclaimed before the survey reports it. Its node still has it then, because
// another result of the same message waits for the end of that survey. No second message will come.
func TestSurveyedAttemptThatIsUnclaimedIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tasks sync.WaitGroup
		stalled := leader.New(leader.Config{Partition: 1, Log: idleLog{}})
		d, w := New(Config{Self: "a", Ctx: t.Context(), Tasks: &tasks, Peers: onlyNodeA{}, Leaders: stalledLeaders{here: stalled}})
		finished, unclaimed := attemptOf(1, 3), attemptOf(2, 3)
		for _, r := range []contract.ActivityResult{{Attempt: finished}, {Attempt: unclaimed, Lost: true, Unclaimed: true}} {
			w.attempts[r.Attempt] = &attempt{task: contract.ActivityTask{Attempt: r.Attempt, ForWorker: true, ForGoWorker: true}, result: &r}
			w.see(1, 3, "b").add(w.attempts[r.Attempt])
		}
		d.Survey(t.Context(), 1, 4)
		tasks.Wait()
		if d.Node(finished) != "a" || d.Node(unclaimed) != "" {
			t.Errorf("the finished attempt is at %q, and the unclaimed one at %q", d.Node(finished), d.Node(unclaimed))
		}
	})
}
