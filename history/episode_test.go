package history

import (
	"reflect"
	"testing"
	"time"
)

// The leader gets every field of an episode from the node that ran it.
func TestEpisodesTravelWhole(t *testing.T) {
	whole := Episode{
		Decided:        every(),
		CustomStatus:   Payload(`"halfway"`),
		Tags:           map[string]string{"stage": "paid", "": ""},
		Awaits:         []string{"approved", "rejected"},
		Buffered:       3,
		BufferedBytes:  70000,
		Untaken:        []Untaken{{Name: "paid", Arrived: time.Unix(2, 0).UTC(), Bytes: 7}, {Name: "raise", Update: true}},
		Skipped:        []Untaken{{Name: "paid", Arrived: time.Unix(1, 0).UTC(), Bytes: 6, Skipped: "no number"}},
		Retries:        []CodeRetry{{WaitsForEntity, "add", "@n@1", 4, 3, time.Unix(1, 0).UTC(), time.Unix(9, 0).UTC(), "no", 0}},
		Carried:        []*EventRaised{{Name: "approved", Input: Payload(`1`)}, {Name: "Rejected"}},
		Cancel:         &ExecutionCancelRequested{Reason: "enough"},
		CarriedUpdates: []*UpdateRequested{{Request: "r", Name: "raise"}, {Request: "s", Name: "raise"}},
		EventsBefore:   []int{1},
		CarriedAt:      []time.Time{time.Unix(1, 0).UTC(), time.Unix(2, 0).UTC(), time.Unix(3, 0).UTC(), time.Unix(4, 0).UTC()},
		Updates:        []string{"raise"},
		Jitter:         []TimerJitter{{TimerID: 4, Most: time.Second}},
		Taken:          []TakenEvent{{7, "approved", time.Unix(1, 0).UTC(), Trace{"00-1", "a=1"}}, {Number: 9}},
		Unrecorded:     []UnrecordedUpdate{{Index: 2, Failure: &Failure{Message: "no"}}, {Index: 4}},
		Refused:        true, Worker: &WorkerState{Span: "00f067aa0ba902b7", ReadsTags: true, RefusesTags: true},
		Published: []Published{{"tokens", Payload(`"a"`)}, {Stream: "steps"}},
		Unread:    21, OldestUnread: []Untaken{{Name: "paid"}}, Left: &LeftEvents{23, []EventNumber{0, 4}}, Guarded: true,
		NextLocal: &NextLocal{Name: "pay", Input: Payload("1"), Digest: "sha256", Ref: []byte{2}, Allowed: true},
		ToCheck:   []StepToCheck{{Step: "pay", TaskID: 3, Cause: OutcomeUnknown}, {More: 2}}, InForce: []StepToCheck{{Step: "book", TaskID: NoID, Cause: NotUndone}},
		Unseen: Unseen{0x12}, Backlog: []Untaken{{Name: "paid"}},
		Setup:         &Setup{Queue: &QueueEntry{Queue: "runs", Key: "acme"}, Failure: &Failure{Message: "invalid"}},
		UnseenResults: 2, Compared: true, Repeats: []Repeat{{ID: 3, Ref: []byte{0, 4}}},
	}
	v := reflect.ValueOf(whole)
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; v.Field(i).IsZero() && name != "Release" && name != "ReleaseName" && name != "OnGoWorker" { // these are not sent
			t.Errorf("the test leaves %s out", v.Type().Field(i).Name)
		}
	}
	for _, e := range []Episode{whole, {}, {Tags: map[string]string{}}} {
		got, err := DecodeEpisode(EncodeEpisode(e))
		if err != nil {
			t.Fatal(err)
		}
		if len(e.Decided) == 0 {
			got.Decided = nil
		}
		if !reflect.DeepEqual(got, e) {
			t.Errorf("got %+v\nwant %+v", got, e)
		}
	}
	if _, err := DecodeEpisode(EncodeEpisode(whole)[:40]); err == nil {
		t.Error("half an episode is one")
	}
}
