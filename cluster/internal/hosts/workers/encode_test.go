package workers

import (
	"bytes"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/tasktags"
	"github.com/reprise-run/reprise/internal/wire"
)

// What is encoded by hand means the same as the message that the library would encode.
func FuzzEncoder(f *testing.F) {
	f.Add("", "", 0, int32(0), int64(0), false)
	f.Add("order", "2.0", 100, int32(7), int64(1_800_000_000_123_456_789), true)
	f.Add("order", "", 1, int32(1), int64(0), true)
	f.Add("größe", "", 127, int32(1<<30), int64(-1), false)
	f.Add("order", "v", 20_000, int32(300), int64(1e9), true)
	f.Fuzz(func(t *testing.T, name, version string, size int, id int32, nanos int64, extras bool) {
		if history.ValidateName(name) != nil || history.ValidateName(version) != nil || size < 0 || size > 1<<20 || id < 0 {
			t.Skip("no history has such a name, size or ID, or the payload would make fuzzing slow")
		}
		same := func(data []byte, want proto.Message) {
			t.Helper()
			got := want.ProtoReflect().New().Interface()
			if err := proto.Unmarshal(data, got); err != nil || !proto.Equal(got, want) {
				t.Errorf("got %.300v, %v\nwant %.300v", got, err, want)
			}
		}
		payload, at := history.Payload(bytes.Repeat([]byte("x"), size)), time.Time{}
		if nanos != 0 {
			at = time.Unix(0, nanos)
		}
		key := contract.ExecutionKey{Instance: history.InstanceID(name), Execution: history.ExecutionID(version)}
		scheduled, state := &history.TaskScheduled{Name: name, Version: version, Input: payload}, &history.WorkerState{}
		if extras {
			scheduled.Tags, scheduled.Trace = map[string]string{"team": name}, history.Trace{Parent: "parent"}
			state = &history.WorkerState{Span: "span", SpanBegan: at}
		}
		note, err := proto.Marshal(&durabletask.ActionNote{Id: proto.Int32(5)})
		if err != nil {
			t.Fatal(err)
		}

		byHand, byLibrary := newExecution(key, 0), newExecution(key, 0)
		for _, e := range []history.Event{
			{ID: history.NoID, Time: at, Body: history.OrchestratorStarted{}},
			{ID: id, Time: at, Body: scheduled},
			{ID: history.NoID, Body: &history.TaskCompleted{TaskID: id, Result: payload}},
			{ID: 9, Time: at, Body: scheduled, Extra: note},
			{ID: history.NoID, Time: at, Body: &history.TaskCompleted{TaskID: 9}},
		} {
			got, err := byHand.add(e)
			if err != nil {
				t.Fatal(err)
			}
			want, err := byLibrary.sdk.Next(e)
			if err != nil {
				t.Fatal(err)
			}
			byLibrary.adapt(want, false)
			same(got, want)
		}

		request := &durabletask.OrchestratorRequest{
			InstanceId: name, ExecutionId: wire.FromText(version),
			EntityParameters: &durabletask.OrchestratorEntityParameters{EntityMessageReorderWindow: &durationpb.Duration{}},
		}
		if extras {
			request.OrchestrationTraceContext = &durabletask.OrchestrationTraceContext{SpanId: wire.FromText("span"), SpanStartTime: wire.FromTime(at)}
		}
		var e encoder
		e.orchestratorRequest(key, state)
		same(e.data, request)

		task := &contract.ActivityTask{
			Attempt: contract.AttemptID{Instance: key.Instance, Execution: key.Execution, TaskID: id},
			Name:    name, Version: version, Input: payload, Tags: scheduled.Tags, Trace: scheduled.Trace,
		}
		m, failure := activityMessage(task, id, &link{itemBytes: maxItemBytes}, "token")
		if failure != nil {
			t.Fatal(failure)
		}
		activity := &durabletask.ActivityRequest{
			Name: name, Version: wire.FromText(version), Input: unlessEmpty(payload), TaskId: id,
			OrchestrationInstance: &durabletask.OrchestrationInstance{InstanceId: name, ExecutionId: wire.FromText(version)},
			ParentTraceContext:    wire.FromTrace(scheduled.Trace), Tags: tasktags.OfAttempt(task),
		}
		same(m.ProtoReflect().GetUnknown(), &durabletask.WorkItem{CompletionToken: "token", Request: &durabletask.WorkItem_ActivityRequest{ActivityRequest: activity}})
	})
}

// A field that the protocol gains must be added to the encoder, too.
func TestEncoderKnowsAllFields(t *testing.T) {
	const firstOwnField = 50_000 // only Reprise knows these
	for m, want := range map[proto.Message]int{
		&durabletask.OrchestratorStartedEvent{}: 0, &durabletask.TaskScheduledEvent{}: 5, &durabletask.TaskCompletedEvent{}: 2,
	} {
		d, got := m.ProtoReflect().Descriptor(), 0
		for i := range d.Fields().Len() {
			if d.Fields().Get(i).Number() < firstOwnField {
				got++
			}
		}
		if got != want {
			t.Errorf("%s has %d fields, but encode.go knows %d", d.Name(), got, want)
		}
	}
}
