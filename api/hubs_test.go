package api

import (
	"encoding/json"
	"testing"
)

func TestSettingsOfATaskHubCanBeSentBack(t *testing.T) {
	var shown struct{ Settings json.RawMessage }
	data, err := Encode(TaskHub{})
	if err == nil {
		err = json.Unmarshal(data, &shown)
	}
	if err == nil {
		_, err = SetTaskHub.DecodeRequest([]byte(`{"settings":` + string(shown.Settings) + `}`))
	}
	if err != nil {
		t.Errorf("%s: %v", data, err)
	}
}

func TestRequestsThatNeedLess(t *testing.T) {
	if BackfillSchedule.NeedFor(BackfillParams{}) != Operator || BackfillSchedule.NeedFor(BackfillParams{DryRun: true}) != Reader {
		t.Error("only the dry run of a backfill is for readers")
	}
	if DeclareQueue.NeedFor(QueueDeclaration{}) != Worker || !DeclareQueue.NeedFor(QueueDeclaration{Again: true}).Follows {
		t.Error("the audit log must have only the first declaration of a queue")
	}
}
