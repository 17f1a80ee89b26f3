package oneof_test

import (
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// protoCodec uses the JSON mapping of protobuf for messages, and encoding/json for other values.
type protoCodec struct{ protojson.MarshalOptions }

func (c protoCodec) Encode(v any) ([]byte, error) {
	if m, ok := v.(proto.Message); ok {
		return c.Marshal(m)
	}
	return json.Marshal(v)
}

func (protoCodec) Decode(data []byte, v any) error {
	p := reflect.ValueOf(v).Elem()
	if !p.Type().Implements(reflect.TypeFor[proto.Message]()) {
		return json.Unmarshal(data, v)
	}
	p.Set(reflect.New(p.Type().Elem()))
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(data, p.Interface().(proto.Message))
}

// refusedField returns the field for which an activity that takes an In waits, or "".
func refusedField[In any](c reprise.Codec, input string) string {
	r := reprise.NewRegistry(reprise.WithCodec(c))
	reprise.Bind(r, reprise.NewActivity[In, reprise.None]("a"), reprise.NoOutput(func(context.Context, In) error { return nil }))
	run, _ := r.Activity("a")
	_, f := run(context.Background(), history.Payload(input))
	if f == nil {
		return ""
	}
	_, field, _ := strings.Cut(f.Message, "would drop the field ")
	return cmp.Or(strings.Trim(field, `"`), f.Message)
}

func TestTheOtherNameOfAFieldIsNoDroppedField(t *testing.T) {
	limits, action := refusedField[*reprisev1.QueueLimits], refusedField[*durabletask.OrchestratorAction]
	camel, snake := protoCodec{}, protoCodec{protojson.MarshalOptions{UseProtoNames: true}}
	for _, c := range []struct {
		refused     func(reprise.Codec, string) string
		codec       reprise.Codec
		input, want string
	}{
		{limits, snake, `{"perKey":"2","inAll":"0"}`, ""},
		{limits, camel, `{"per_key":"2","inAll":"0"}`, ""},
		{limits, snake, `{"perKey":"2","perHour":"1"}`, "perHour"},
		{limits, reprise.JSON, `{"perKey":2}`, "perKey"}, // encoding/json does not read that name
		{action, snake, `{"scheduleTask":{"name":"a"}}`, ""},
		{action, camel, `{"schedule_task":{"name":"a"}}`, ""},
		{action, camel, `{"schedule_task":{"name":"a","zone":"eu"}}`, "zone"},
	} {
		if got := c.refused(c.codec, c.input); got != c.want {
			t.Errorf("%s: waits for %q, want %q", c.input, got, c.want)
		}
	}
}
