package activities

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// A message with results can be sent, whatever it is that they carry.
func TestResultsFitIntoAMessage(t *testing.T) {
	large := make(history.Payload, history.MaxPayloadBytes)
	for name, result := range map[string]contract.ActivityResult{
		"outputs":  {Result: large},
		"failures": {Failure: &history.Failure{Message: "declined", Data: large}},
		"progress": {Pending: true, Progress: large[:history.MaxProgressBytes]},
	} {
		p := &workPartition{}
		for range 2 * resultBatch {
			p.waiting = append(p.waiting, &attempt{result: &result})
		}
		batch, _ := takeBatch(&p.waiting)
		if len(batch) == 0 || len(batch)+len(p.waiting) != 2*resultBatch {
			t.Fatalf("%s: took %d and left %d of %d", name, len(batch), len(p.waiting), 2*resultBatch)
		}
		b, err := msgpack.Marshal(result)
		if err != nil {
			t.Fatal(err)
		}
		total := len(batch) * len(b)
		if allowed := resultBatchBytes + history.MaxPayloadBytes + 1<<20; total > allowed || total > peer.MaxMessageBytes {
			t.Errorf("%s: a message of %d results has %d bytes", name, len(batch), total)
		}
	}
}

// stalledLeaders has a leader that answers nothing, like one whose entry is not committed yet.
type stalledLeaders struct {
	Leaders
	here *leader.Leader
}

func (s stalledLeaders) Here(uint32) (*leader.Leader, uint64) { return s.here, 4 }

type idleLog struct{ leader.Log }

func (idleLog) Epoch() uint64        { return 4 }
func (idleLog) State() pebble.Reader { return nil }

func TestResultsDoNotWaitForEachOtherOnTheNodeOfTheLeader(t *testing.T) {
	stalled := leader.New(leader.Config{Partition: 1, Log: idleLog{}})
	_, w := New(Config{Self: "a", Ctx: t.Context(), Leaders: stalledLeaders{here: stalled}})
	p := w.see(1, 4, "a")
	for i := range int32(2 * resultMessages) {
		w.ended(&attempt{task: contract.ActivityTask{Attempt: attemptOf(i, 4)}, limits: [2]*allowance{{}, {}}}, contract.ActivityResult{}, nil)
	}
	if len(p.waiting) > 0 {
		t.Errorf("%d results wait until the leader has committed earlier ones", len(p.waiting))
	}
}
