package leader

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// A turn takes the outcome of activity 0, cancels activity 1, and ends with the largest fan-out. Only
// activity 2 has not failed. There is no store, because nothing may be read.
func TestAbandonedAttemptsAreBounded(t *testing.T) {
	ac := &activities{base: &base{}}
	in := &loadedInstance{record: &partition.Record{OpenWork: partition.OpenWork{Activities: maxPendingDecisions}}, attempts: map[int32]*attempt{}}
	at := time.Unix(1e9, 0)
	row := &partition.Activity{Attempts: []history.Attempt{{Number: 1, Took: time.Hour, End: at, Error: strings.Repeat("x", 200), Retry: at}}}
	for task := range int32(maxPendingDecisions) {
		in.attempts[task] = &attempt{row: row, state: attemptQueued}
	}
	in.attempts[0].state, in.attempts[2].row, in.attempts[3].state = attemptFinished, &partition.Activity{}, attemptFinished
	failed := func(task int32) []*partition.InboxMessage {
		body := &history.TaskFailed{TaskID: task, Failure: &history.Failure{Message: "late"}, Attempts: []history.Attempt{{Number: 1}}}
		return []*partition.InboxMessage{{Event: history.Event{Time: at, Body: body}}}
	}
	decided := []history.Event{{Body: &history.TaskCanceled{TaskID: 1}}, {Body: &history.ExecutionCompleted{Status: history.Failed}}}
	before := len(history.EncodeEvents(decided))
	got, err := ac.withAbandoned(in, partition.Turn{Messages: failed(0), Waiting: failed(3), Episode: history.Episode{Decided: decided}})
	if err != nil {
		t.Fatal(err)
	}
	if len(history.EncodeEvents(decided)) != before {
		t.Error("the decisions of the executor have changed")
	}
	canceled, rest := got[0].Body.(*history.TaskCanceled), got[1].Body.(*history.ExecutionCompleted).Abandoned
	if size := len(history.EncodeEvents(got)); len(rest) < 1000 || size > abandonedBytes*11/10 {
		t.Fatalf("%d activities are kept in %d bytes", len(rest), size)
	}
	if len(canceled.Attempts) != 1 || rest[0].TaskID != 3 || rest[0].Attempts[0].Error != "late" {
		t.Errorf("canceled: %+v; the first of the others: %+v", canceled, rest[0])
	}
}
