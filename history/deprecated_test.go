package history

import "testing"

func TestLeavesOpen(t *testing.T) {
	declined := &Failure{Message: "declined"}
	unclear := &Failure{Inner: []*Failure{declined, {Type: UnclearFailures[0].Type}}}
	if declined.LeavesOpen() || !unclear.LeavesOpen() {
		t.Errorf("a clear failure: %v; one with an unclear cause: %v", declined.LeavesOpen(), unclear.LeavesOpen())
	}
}
