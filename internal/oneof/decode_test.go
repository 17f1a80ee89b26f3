package oneof

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
)

type request = durabletask.PurgeInstancesRequest

type nested struct {
	*durabletask.WorkItem
	Count  int64 `json:"n,string"`
	At     time.Time
	One    *request `json:"one,omitempty"`
	List   []*request
	Pair   [2]*request
	ByID   map[int][]*request
	Next   *nested
	Hidden *request `json:"-"`
}

func sample() *nested {
	empty := &request{Request: &durabletask.PurgeInstancesRequest_InstanceId{}}
	batch := &request{Recursive: true, Request: &durabletask.PurgeInstancesRequest_InstanceBatch{InstanceBatch: &durabletask.InstanceBatch{InstanceIds: []string{"a"}}}}
	fired := &durabletask.HistoryEvent{EventType: &durabletask.HistoryEvent_TimerFired{TimerFired: &durabletask.TimerFiredEvent{TimerId: 3}}}
	return &nested{
		WorkItem: &durabletask.WorkItem{Request: &durabletask.WorkItem_OrchestratorRequest{OrchestratorRequest: &durabletask.OrchestratorRequest{NewEvents: []*durabletask.HistoryEvent{fired}}}},
		Count:    1<<62 + 1, At: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), One: empty, List: []*request{batch, nil, {}}, Pair: [2]*request{nil, batch},
		ByID: map[int][]*request{1: {empty}, 2: {}, 3: nil}, Next: &nested{ByID: map[int][]*request{4: {batch}}},
	}
}

func TestRoundTrip(t *testing.T) {
	data, _ := json.Marshal(sample())
	var got *nested
	if err := Unmarshal(data, &got, json.Unmarshal); err != nil || !reflect.DeepEqual(got, sample()) {
		t.Errorf("%s gives %+v, %v", data, got, err)
	}
	if !IsSet(reflect.ValueOf(sample().Next)) || IsSet(reflect.ValueOf(nested{List: []*request{{}, nil}})) {
		t.Error("IsSet is wrong")
	}
}

func TestOtherTexts(t *testing.T) {
	for text, want := range map[string]string{ // empty: an error
		`{"request":{"instanceid":"a"},"newer":[1]}`:        `{"Request":{"InstanceId":"a"}}`,
		`{"Request":{"Newer":{}},"recursive":true}`:         `{"recursive":true,"Request":null}`,
		`{"Request":{"InstanceId":"a"},"recursive":1}`:      ``,
		`{"Request":{"InstanceId":"a","InstanceBatch":{}}}`: ``,
		`{"Request":{"InstanceId":1}}`:                      ``,
		`{"Request":{"InstanceId":"a"}} 1`:                  ``,
		`{"Request":"a"}`:                                   ``,
		`[]`:                                                ``,
	} {
		v := new(request)
		err := Unmarshal([]byte(text), v, json.Unmarshal)
		if got, _ := json.Marshal(v); (err != nil) != (want == "") || err == nil && string(got) != want {
			t.Errorf("%s gives %s, %v", text, got, err)
		}
	}
}
