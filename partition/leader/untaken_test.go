package leader

import (
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
)

func TestEventsWithoutAReceiverAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t)
		defer s.close()
		s.lead()
		s.startMany("busy", "listen:9", 1)
		synctest.Wait()
		if err := s.leader.Suspend(t.Context(), api.SuspendRequest{Instance: ref("busy-0")}); err != nil {
			t.Fatal(err)
		}
		s.startMany("early", "tell:busy-0", 2)
		synctest.Wait()
		if _, err := s.leader.Terminate(t.Context(), api.TerminateRequest{Instance: ref("busy-0")}); err != nil {
			t.Fatal(err)
		}
		s.startMany("late", "tell:busy-0", 1)
		s.startMany("astray", "tell:missing", 2)
		synctest.Wait()
		if got := s.leader.Stats(); got.UntakenEvents != 2 || got.DroppedEvents != 3 {
			t.Errorf("%d events are untaken and %d dropped; want 2 and 3", got.UntakenEvents, got.DroppedEvents)
		}
	})
}
