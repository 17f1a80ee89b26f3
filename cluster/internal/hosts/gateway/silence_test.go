package gateway

import (
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/contract"
)

func TestAWorkerThatIsSilentInALargeMessageGetsNoAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := smallGateway(t)
		frozen := connectDeafWorker(t, g, "frozen")
		ping := func(body []byte) {
			if err := frozen.Send(&reprisev1.WorkFrames{Frames: []*reprisev1.WorkFrame{{Method: "ping", Body: body}}}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		var id int32
		told := 0
		take := func() bool {
			id++
			lease, _ := g.Take(leaseTask(id, "a", 1), Hooks{Ended: func(contract.ActivityResult, <-chan struct{}) {}}, "n1", func() { told++ })
			synctest.Wait()
			return lease != nil
		}
		ping(binary.AppendUvarint(nil, 4<<20))
		if time.Sleep(4 * time.Second); !take() { // all times are simulated
			t.Error("a short silence keeps an attempt away")
		}
		time.Sleep(3 * time.Second) // now the silence is too long for new work
		healthy := connectLeaseWorker(t, g, "h", "healthy")
		taken := 0
		for take() {
			taken++
		}
		if taken == 0 || taken != len(healthy.heard) || len(g.Workers()) != 2 {
			t.Fatalf("of %d attempts, the healthy worker got %d; %d workers are connected", taken, len(healthy.heard), len(g.Workers()))
		}
		if ping(nil); told != 1 || !take() {
			t.Errorf("after the message has arrived, the leader was told %d times, or is refused", told)
		}
	})
}
