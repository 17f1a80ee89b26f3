package authoring_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// bareCodec encodes a zero value as nil, as protocol buffers do.
type bareCodec struct{}

func (bareCodec) Encode(v any) ([]byte, error) {
	text := v.(string)
	if text == "" {
		return nil, nil
	}
	return []byte{0xff, text[0]}, nil
}

func (bareCodec) Decode(data []byte, v any) error {
	text := v.(*string)
	if *text = ""; len(data) > 0 {
		*text = string(data[1:])
	}
	return nil
}

// An entity has a state even if the codec encodes it as nil.
func TestCodecThatMakesNothing(t *testing.T) {
	r := reprise.NewRegistry(reprise.WithCodec(bareCodec{}))
	note := reprise.NewEntity[string]("note")
	write := reprise.NewOperation[string, string](note, "write")
	reprise.Bind(r, write, func(e *reprise.EntityContext, s *string, in string) (string, error) {
		before := "absent"
		if e.Exists() {
			before = "there, " + *s
		}
		*s = in
		return before, nil
	})
	code, _ := r.Entity("note")
	run := code.Begin(reprise.EntityInfo{Entity: note.Key("a").ID()}, nil)
	for _, in := range []history.Payload{{}, {0xff, 'x'}, {}} {
		run.Do("write", history.Trace{}, in)
	}
	if b := run.Batch(); b.State == nil || len(b.State) > 0 || b.Results[0].Result[1] != 'a' || b.Results[1].Result[1] != 't' {
		t.Errorf("%+v", run.Batch())
	}
	next := code.Begin(reprise.EntityInfo{Entity: note.Key("a").ID()}, run.Batch().State)
	if next.Do("write", history.Trace{}, history.Payload{}); next.Batch().Results[0].Result[1] != 't' {
		t.Errorf("%+v", next.Batch())
	}
}

func TestPayloads(t *testing.T) {
	if p, err := reprise.EncodePayload(reprise.JSON, "x", reprise.None{}); p != nil || err != nil {
		t.Errorf("None: %q, %v", p, err)
	}
	var payload *reprise.PayloadError
	large := reprise.Raw(make([]byte, history.MaxPayloadBytes+1))
	if _, err := reprise.EncodePayload(reprise.JSON, "input of x", large); !errors.As(err, &payload) || !errors.Is(err, reprise.ErrTooLarge) || !strings.Contains(err.Error(), "input of x") || !strings.Contains(err.Error(), "(32 MiB) are allowed: pass larger data as a reprise.Blob") {
		t.Errorf("too large: %v", err)
	}
	if _, err := reprise.DecodePayload[int](reprise.JSON, "output of x", history.Payload("{")); !errors.As(err, &payload) {
		t.Errorf("no JSON: %v", err)
	}
	// Some SDKs send an empty payload if there is no value.
	if v, err := reprise.DecodePayload[struct{ A int }](reprise.JSON, "input of x", history.Payload{}); err != nil {
		t.Errorf("nothing: %v, %v", v, err)
	}
	// Raw calls an activity without its types. A payload that is too large fails only the call.
	r := both(t, with(func(o *reprise.Orchestration, _ int) (any, error) {
		raw := reprise.NewActivity[reprise.Raw, reprise.Raw]("double")
		if _, err := raw.Call(o, large); !errors.Is(err, reprise.ErrTooLarge) {
			return nil, fmt.Errorf("large: %w", err)
		}
		v, err := raw.Call(o, reprise.Raw("21"))
		return string(v), err
	}), "test", "1")
	if got := output(t, r); got != `"42"` {
		t.Errorf("%s", got)
	}
	// Below format level 8, an input of the wrong type fails the orchestration.
	bad := &run{registry: with(func(*reprise.Orchestration, int) (any, error) { return nil, nil })()}
	if end := bad.start(t, "test", `"text"`); end.Failure == nil || end.Failure.Code != "reprise.payload" {
		t.Errorf("%+v", end)
	}
}

// The bytes of a [reprise.Raw] belong to the user, who may reuse or change them at any
// time. Nothing that is recorded may change with them.
func TestRawIsCopied(t *testing.T) {
	echo := reprise.NewActivity[reprise.Raw, reprise.Raw]("echo")
	undo := reprise.NewActivity[reprise.Raw, reprise.None]("undo")
	var undone string
	registry := func() *reprise.Registry {
		undone = ""
		r := with(func(o *reprise.Orchestration, _ int) (any, error) {
			buffer := reprise.Raw("00")
			var saga reprise.Saga
			var started []reprise.Future[reprise.Raw]
			for _, in := range []string{"11", "22", "33"} {
				copy(buffer, in)
				started = append(started, reprise.Step(o, &saga, echo, undo, buffer))
			}
			results, err := reprise.All(o, started...)
			if err != nil {
				return nil, err
			}
			text := fmt.Sprintf("%s", results)
			results[0][0] = '9' // once more from the history must give the original
			again, _ := started[0].Await(o)
			err = errGone
			saga.Compensate(o, &err)
			return text + string(again), nil
		})()
		var pooled [2]byte
		reprise.Bind(r, echo, func(_ context.Context, in reprise.Raw) (reprise.Raw, error) {
			copy(pooled[:], in)
			in[0] = '8' // the next attempt must get the original
			return pooled[:], nil
		})
		reprise.Bind(r, undo, func(_ context.Context, in reprise.Raw) (reprise.None, error) {
			undone += string(in)
			return reprise.None{}, nil
		})
		return r
	}
	r := both(t, registry, "test", "1")
	if got := output(t, r); got != `"[11 22 33]11"` || undone != "332211" {
		t.Errorf("%s, undone %s", got, undone)
	}
	for _, e := range r.recorded {
		if b, ok := e.Body.(*history.TaskScheduled); ok && b.Name == "echo" && b.Input[0] == '8' {
			t.Errorf("an activity has changed its recorded input: %s", b.Input)
		}
	}
}

type (
	hiddenPurse  struct{ cents int }
	hiddenWallet struct {
		Owner  string
		Purses map[string]*hiddenPurse
	}
	hiddenNode struct {
		Next *hiddenNode
		Lock sync.Mutex `json:"-"`
		note string
	}
	// sealedPurse encodes itself. Package json only calls its methods on a pointer.
	sealedPurse struct{ cents int }
	sealedPair  struct{ A, B sealedPurse }
	// emptyMessage and opaqueMessage look like protobuf messages. Only the second one has data.
	emptyMessage struct {
		state         struct{ n int }
		unknownFields []byte
	}
	opaqueMessage struct {
		state        struct{ n int }
		xxx_hidden_N int
	}
)

func (m *emptyMessage) ProtoReflect() { _, _ = m.state, m.unknownFields }

func (m *opaqueMessage) ProtoReflect() { _ = m.state }

func (p *sealedPurse) MarshalJSON() ([]byte, error) { return json.Marshal(p.cents) }

func (p *sealedPurse) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &p.cents) }

// A value whose fields JSON leaves out is refused, and not stored as a zero value.
func TestUnexportedFields(t *testing.T) {
	const text = "hiddenPurse has only unexported fields"
	purses := reprise.NewEntity[hiddenPurse]("purse")
	for name, bind := range map[string]func(r *reprise.Registry){
		"state": func(r *reprise.Registry) {
			reprise.Bind(r, reprise.NewOperation[int, int](purses, "put"), func(*reprise.EntityContext, *hiddenPurse, int) (int, error) { return 0, nil })
		},
		"input": func(r *reprise.Registry) {
			reprise.Bind(r, reprise.NewActivity[[]hiddenPurse, int]("in"), func(context.Context, []hiddenPurse) (int, error) { return 0, nil })
		},
		"part of an output": func(r *reprise.Registry) {
			reprise.Bind(r, reprise.NewOrchestrator[int, hiddenWallet]("out"), func(*reprise.Orchestration, int) (w hiddenWallet, err error) { return w, nil })
		},
	} {
		r := reprise.NewRegistry()
		if bind(r); r.Err() == nil || !strings.Contains(r.Err().Error(), text) {
			t.Errorf("%s: %v", name, r.Err())
		}
	}
	if _, err := reprise.EncodePayload(reprise.JSON, "input of x", any(&hiddenPurse{5})); err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("first encoding: %v", err)
	}
	if _, err := reprise.EncodePayload(reprise.JSON, "x", &opaqueMessage{xxx_hidden_N: 5}); err == nil {
		t.Error("a protobuf message has lost its data")
	}
	for _, fine := range []any{struct{}{}, time.Now(), &emptyMessage{}, hiddenNode{note: ""}, purses.Key("a"), struct{ time.Time }{}, big.NewInt(1)} {
		if _, err := reprise.EncodePayload(reprise.JSON, "x", fine); err != nil {
			t.Errorf("%T: %v", fine, err)
		}
	}
	want := sealedPair{sealedPurse{5}, sealedPurse{7}}
	p, err := reprise.EncodePayload(reprise.JSON, "x", want)
	if got, decodeErr := reprise.DecodePayload[sealedPair](reprise.JSON, "x", p); err != nil || decodeErr != nil || got != want {
		t.Errorf("%s, %v: %v, %v", p, err, got, decodeErr)
	}
}
