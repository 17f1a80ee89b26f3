package leader

import (
	"reflect"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// Nodes of the version before have a single text where requests now have a trace. Both versions
// must read each other's requests.
func TestTracesBetweenNodes(t *testing.T) {
	type before struct{ TraceParent string }
	trace := history.Trace{Parent: "00-1", State: "a=1"}
	for _, message := range []any{
		&api.StartRequest{Name: "o", Trace: trace}, &api.SignalRequest{Operation: "add", Trace: trace}, &api.RaiseRequest{Name: "e", Trace: trace}, &contract.ActivityTask{Name: "a", Trace: trace},
	} {
		read := func(data []byte, err error) any {
			into := reflect.New(reflect.TypeOf(message).Elem()).Interface()
			if err == nil {
				err = msgpack.Unmarshal(data, into)
			}
			if err != nil {
				t.Fatal(err)
			}
			return into
		}
		data, err := msgpack.Marshal(message)
		if got := read(data, err); !reflect.DeepEqual(got, message) {
			t.Errorf("%+v, want %+v", got, message)
		}
		var old before
		if err := msgpack.Unmarshal(data, &old); err != nil || old.TraceParent != trace.Parent {
			t.Errorf("%T is read as %+v, %v", message, old, err)
		}
		got := reflect.ValueOf(read(msgpack.Marshal(old))).Elem().FieldByName("Trace").Interface()
		if got != (history.Trace{Parent: trace.Parent}) {
			t.Errorf("%T without a state is read as %+v", message, got)
		}
	}
}
