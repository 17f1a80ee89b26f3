package steps

import (
	"fmt"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/history"
)

// What crosses to another node comes back as it was.
func TestOperationsOnTheWire(t *testing.T) {
	for _, want := range []history.Batch{
		{Results: []history.OperationResult{{}}},
		{Results: []history.OperationResult{{Changed: true}}},
		{State: history.Payload{}, Results: []history.OperationResult{{Result: history.Payload{}}, {Failure: &history.Failure{Message: "no"}}},
			Decided: []history.Event{{ID: 7, Body: &history.EventSent{Instance: "i", Name: "e"}}}},
	} {
		sent, err := msgpack.Marshal(answerOf(want))
		if err != nil {
			t.Fatal(err)
		}
		var came OperationsAnswer
		if err := msgpack.Unmarshal(sent, &came); err != nil {
			t.Fatal(err)
		}
		got, err := came.batch()
		if err != nil || fmt.Sprintf("%#v %#v", got.State, got.Results[0]) != fmt.Sprintf("%#v %#v", want.State, want.Results[0]) ||
			len(got.Results) != len(want.Results) || len(got.Decided) != len(want.Decided) {
			t.Errorf("%#v came back as %#v, %v", want, got, err)
		}
	}
	odd := OperationsAnswer{Results: history.EncodeEvents([]history.Event{{Body: history.OrchestratorStarted{}}})}
	if _, err := odd.batch(); err == nil {
		t.Error("what is no result was taken for one")
	}
}
