package workerwire

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

// A worker of release 0.6 may begin a run that has a seed. It must not continue one that has taken it.
func TestOldWorkersReadNoRunWithDerivedKeys(t *testing.T) {
	seed := history.Seed{1}.Extra()
	offered, taken := history.Event{Body: &history.ExecutionStarted{}, Extra: seed}, history.Event{Body: history.EditionRecord(2), Extra: seed}
	if !CanRead("0.6", offered) || !CanRead("0.6", history.Event{Body: taken.Body}) || CanRead("0.6", taken) || !CanRead("0.7", taken) {
		t.Error("only the record that the seed is taken must keep an old worker away")
	}
}

func TestOldWorkerReadsNoPayloadAboveItsLimit(t *testing.T) {
	sent := func(size int32) history.Event { return history.Event{Body: &history.TaskScheduled{}, Omitted: size} }
	if large := sent(history.OldPayloadBytes + 1); !CanRead("0.6", sent(history.OldPayloadBytes)) || CanRead("0.6", large) || !CanRead("0.7", large) {
		t.Error("release 0.6 must read payloads of up to 16 MiB, and later ones all")
	}
}
