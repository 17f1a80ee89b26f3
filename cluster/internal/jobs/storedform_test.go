package jobs

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Nodes of release 0.6 have written these forms, and replay the jobs that newer ones start.
func TestStoredFormOfJobs(t *testing.T) {
	const never = `{"From":"0001-01-01T00:00:00Z","To":"0001-01-01T00:00:00Z"}`
	full := Job{
		Hub: "h", Matched: 3, Caller: "alice",
		Filter: history.Filter{
			Status: []history.Status{history.Running, history.Failed}, Name: "n", Version: "v", IDPrefix: "i", Tags: map[string]string{"k": "v"},
			Parent: "p", TopLevel: true, WaitsFor: "w", Failure: "f", Created: history.Period{To: time.Unix(1, 0).UTC()},
			Where: []history.TagCondition{{Key: "k", Operator: history.TagIn, Values: []string{"a"}}}, Release: "r",
		},
		Change: history.Change{
			Action: history.Raise, Reason: "r", Recursive: true, Event: "e", Data: history.JSONPayload("1"), NewIDs: true,
			Undone: history.RedoUndone, Guard: &history.Guard{From: "2"}, Activity: "a",
		},
	}
	for want, job := range map[string]Job{
		`{"Hub":"","Filter":{"Status":null,"Name":"","Version":"","IDPrefix":"","Tags":null,"Parent":"","WaitsFor":"","Failure":"",` +
			`"Created":` + never + `,"Changed":` + never + `,"Completed":` + never + `},"Change":{"Action":""},"Matched":0}`: {},
		`{"Hub":"h","Filter":{"Status":"AAM=","Name":"n","Version":"v","IDPrefix":"i","Tags":{"k":"v"},"Parent":"p","TopLevel":true,` +
			`"WaitsFor":"w","Failure":"f","Created":{"From":"0001-01-01T00:00:00Z","To":"1970-01-01T00:00:01Z"},"Changed":` + never +
			`,"Completed":` + never + `,"Where":[{"Key":"k","Operator":"in","Values":["a"]}],"Release":"r"},"Change":{"Action":"raise",` +
			`"Reason":"r","Recursive":true,"Event":"e","Data":"MQ==","NewIDs":true,"Undone":"redo","Guard":{"from":"2"},"Activity":"a"},` +
			`"Matched":3,"Caller":"alice"}`: full,
	} {
		if got, err := json.Marshal(job); string(got) != want {
			t.Errorf("got  %s, %v\nwant %s", got, err, want)
		}
		var read Job
		if err := json.Unmarshal([]byte(want), &read); err != nil || !reflect.DeepEqual(read, job) {
			t.Errorf("read %+v, %v\nwant %+v", read, err, job)
		}
	}
}

// A field that the stored form lacks would let a job change more than its caller has selected.
func TestStoredFormHasEachField(t *testing.T) {
	for stored, of := range map[reflect.Type]reflect.Type{
		reflect.TypeFor[storedJob]():    reflect.TypeFor[Job](),
		reflect.TypeFor[storedFilter](): reflect.TypeFor[history.Filter](),
		reflect.TypeFor[storedChange](): reflect.TypeFor[history.Change](),
	} {
		for f := range of.Fields() {
			if _, ok := stored.FieldByName(f.Name); !ok && f.Name != "WithoutChildren" { // Recursive says that
				t.Errorf("%v lacks the field %s", stored, f.Name)
			}
		}
	}
}
