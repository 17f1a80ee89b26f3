package api

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

func TestPeopleCanReadStatuses(t *testing.T) {
	sent := struct {
		Run  RunStatus
		Item history.Unhandled
	}{
		RunStatus{Status: history.Failed, Input: history.Payload(`{"a":"<b>"}`), Output: history.Payload("null"), CustomStatus: history.Payload{}},
		history.Unhandled{Input: history.Payload(`"<c>"`)},
	}
	data, err := Encode(sent)
	for _, want := range []string{`"status":"Failed"`, `"input":{"a":"<b>"}`, `"output":null`, `"customStatus":{"$bytes":""}`, `"input":"<c>"`} {
		if !strings.Contains(string(data), want) {
			t.Errorf("%s lacks %s; %v", data, want, err)
		}
	}
	got := sent
	got.Run, got.Item = RunStatus{}, history.Unhandled{}
	if err := json.Unmarshal(data, &got); err != nil || !reflect.DeepEqual(got, sent) {
		t.Errorf("it arrives as %+v, %v", got, err)
	}
}

// A filter that loses a condition would select more.
func TestFiltersKeepTheirConditions(t *testing.T) {
	for _, text := range []string{`{"created":{"form":"2027-01-01T00:00:00Z"}}`, `{"status":["faild"]}`, `{"staus":["failed"]}`} {
		if _, err := ListInstances.DecodeRequest([]byte(`{"filter":` + text + `}`)); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", text, err)
		}
	}
	got, err := ListInstances.DecodeRequest([]byte(`{"filter":{"status":["failed"],"created":{"to":"0001-01-01T00:00:00Z"}}}`))
	want := history.Filter{Status: []history.Status{history.Failed}, Created: history.Period{To: history.Bound(time.Time{})}}
	if !reflect.DeepEqual(got, ListParams{Filter: want}) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := Encode(history.Period{To: time.Unix(1<<40, 0)}); err != nil {
		t.Errorf("a bound after the year 9999: %v", err)
	}
}

func TestSomeRequestsAlsoTakeEntities(t *testing.T) {
	if err := errors.Join(Check(AnyInstance{"@Counter@A"}), Check(ResolveParams{TaskParams: TaskParams{ID: "@counter@a"}})); err != nil {
		t.Error(err)
	}
	if Check(AnyInstance{"@counter"}) == nil || Check(OneInstance{"@counter@a"}) == nil {
		t.Error("want errors for half an ID, and for an entity in the place of an orchestration")
	}
	if got := (Call{}).Instance("@Counter@A").ID; got != "@counter@A" {
		t.Errorf("the ID becomes %q", got)
	}
}

func TestOutcomesStayOutOfTheAuditLog(t *testing.T) {
	terminate := TerminateParams{ID: "i", Reason: Reason(`"secret"`)}
	templated := ScheduleParams{Spec: schedule.Spec{Target: schedule.Target{Template: `{"key":"secret"}`}}}
	if got := WithoutPayloads(templated); !reflect.DeepEqual(got, ScheduleParams{}) {
		t.Errorf("without payloads, the schedule is %+v", got)
	}
	for _, request := range []any{terminate, templated, ResolveParams{Failure: &history.Failure{Message: "secret"}}} {
		if got := Audited(request, nil).Change; strings.Contains(got, "secret") {
			t.Errorf("the record has %s", got)
		}
	}
	if HasPlain(terminate) || !reflect.DeepEqual(Readable(terminate), terminate) {
		t.Error("a reason is no payload, and needs no key")
	}
}

func TestTypoInTheTargetOfAScheduleIsRefused(t *testing.T) {
	for _, op := range []*Operation{CreateSchedule.Operation, DeclareSchedule.Operation} {
		for field, want := range map[string]error{"input": nil, "inputs": ErrInvalid} {
			if _, err := op.DecodeRequest([]byte(`{"spec":{"target":{"orchestration":"o","` + field + `":[1]}}}`)); !errors.Is(err, want) {
				t.Errorf("%s with %s: %v", op.Name, field, err)
			}
		}
	}
}
