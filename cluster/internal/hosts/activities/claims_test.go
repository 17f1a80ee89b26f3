package activities

import (
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/gateway"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

func TestClaimsOfATaskHubLeaveRoomForOthers(t *testing.T) {
	w := newRunner(Config{Ctx: t.Context(), Tasks: new(sync.WaitGroup), PartitionOf: func(history.Slot) uint32 { return 0 }})
	taskOf := func(hub history.TaskHub) contract.ActivityTask {
		return contract.ActivityTask{Attempt: contract.AttemptID{Hub: hub, Instance: "i"}, Name: "job", ForWorker: true, ForGoWorker: true}
	}
	wanted := func(hub history.TaskHub) (asked bool) {
		w.Adopt(&history.Worker{Hub: hub}, []contract.ActivityTask{taskOf(hub)}, func(int, gateway.Hooks) (*gateway.Lease, time.Time) {
			asked = true
			return nil, time.Time{}
		})
		return asked
	}
	w.lent.claimedBytes["a"] = maxClaimedBytes
	if wanted("a") || !wanted("b") {
		t.Errorf("claims of the full task hub are taken: %v; of another one: %v", wanted("a"), wanted("b"))
	}
	w.stopped = true // so that no result is sent
	var last *attempt
	for range maxLentResults {
		last = &attempt{task: taskOf("a"), claimed: time.Now(), limits: [2]*allowance{{}, {}}}
		w.ended(last, contract.ActivityResult{}, nil)
	}
	if w.lent.full() {
		t.Error("the results of claimed attempts fill the node")
	}
	w.forget(last)
	if w.stopped = false; !wanted("a") {
		t.Error("a forgotten attempt leaves no room for a claim")
	}
}
