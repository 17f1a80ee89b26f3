package wire

import (
	"reflect"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// Every field of a cause reaches the client.
func TestCauses(t *testing.T) {
	task := int32(0)
	cause := history.Cause{
		Kind: history.WaitsForActivity, Target: "charge", Name: "n", Version: "2", Task: &task, Since: at, Until: at, Reason: "r", Began: at,
		Code: "no-labels", Subject: "gpu=yes", NeedsPerson: true,
		State: history.ActivityRunning, Attempt: 2, LastFailure: "f", SealedFailure: "\xff", Node: "a", Token: "t", Overdue: 3, Lost: true, More: 4, OnWorker: true, OnGoWorker: true, Worker: "w",
		Limiter: &history.LimiterWait{Limiter: "l"}, Queue: &history.QueuePosition{Number: 4},
	}
	untaken := history.Untaken{Name: "paid", Update: true, Arrived: at, Bytes: 5, More: 6, Skipped: "s", Replaced: true}
	for _, v := range []reflect.Value{reflect.ValueOf(cause), reflect.ValueOf(untaken)} {
		for i := range v.NumField() {
			if v.Field(i).IsZero() && v.Type().Field(i).Tag.Get("json") != "-" { // the others are not for clients
				t.Errorf("%s is not set", v.Type().Field(i).Name)
			}
		}
	}
	if got := Causes(FromCauses([]history.Cause{cause})); !reflect.DeepEqual(got, []history.Cause{cause}) {
		t.Errorf("got %+v\nwant %+v", got, cause)
	}
	if got := Untaken(FromUntaken([]history.Untaken{untaken})); !reflect.DeepEqual(got, []history.Untaken{untaken}) {
		t.Errorf("got %+v\nwant %+v", got, untaken)
	}
}
