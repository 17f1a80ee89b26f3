package leader

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
)

// What comes while the partition takes part in a cut is handled right after that, also if nothing
// else happens then.
func TestInputsDuringCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.lead()
		synctest.Wait()
		s.log.hold(true)
		s.cut(1)
		synctest.Wait()
		started := make(chan error, 1)
		go func() {
			_, err := s.leader.Start(context.Background(), api.StartRequest{Instance: ref("a"), Name: "echo", Execution: "x-a"})
			started <- err
		}()
		synctest.Wait()
		s.log.hold(false)
		synctest.Wait() // simulated time stands still
		select {
		case err := <-started:
			if err != nil {
				t.Error(err)
			}
		default:
			t.Error("the start still waits")
		}
	})
}
