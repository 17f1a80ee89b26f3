package authoring_test

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/sameinput"
)

// paddedCodec is JSON behind one byte that means nothing. It cannot read what begins with x.
type paddedCodec struct{}

func (paddedCodec) Encode(v any) ([]byte, error) { return nil, errors.ErrUnsupported }

func (paddedCodec) Decode(data []byte, v any) error {
	if data[0] == 'x' {
		return errors.New("no key")
	}
	return json.Unmarshal(data[1:], v)
}

// ringValue points to itself when it is decoded.
type ringValue struct {
	N    int
	Self *ringValue
}

func (r *ringValue) UnmarshalJSON(data []byte) error {
	r.Self = r
	return json.Unmarshal(data, &r.N)
}

// comparerOf returns what an orchestrator gives the engine to compare inputs of a type. It calls the codec directly, so
// that no repeated call hides a failure.
func comparerOf[In any](t *testing.T, c reprise.Codec) (comparer sameinput.Comparer) {
	t.Helper()
	program, err := with(func(o *reprise.Orchestration, _ int) (any, error) {
		return reprise.NewActivity[In, reprise.None]("local", reprise.Local()).Call(o, *new(In))
	})().OrchestratorOf("test", "")
	if err != nil {
		t.Fatal(err)
	}
	x := engine.New(program, engine.Identity{Hub: "default", Instance: "instance"})
	defer unload(x)
	x.SetLocalRunner(func(task engine.LocalTask) (history.Payload, *history.Failure, error) {
		comparer = task.Compare.(sameinput.Comparer)
		return nil, nil, nil
	})
	if _, err := x.Run([]history.Event{
		{ID: history.NoID, Time: began, Body: history.OrchestratorStarted{}},
		{ID: history.NoID, Time: began, Body: &history.ExecutionStarted{Name: "test", ExecutionID: "00ff"}},
	}); err != nil {
		t.Fatal(err)
	}
	comparer.Codec = c
	return comparer
}

func wantSameInput[In any](t *testing.T, c reprise.Codec, a, b string, want bool) {
	t.Helper()
	inputs := comparerOf[In](t, c)
	x, okX, _ := inputs.Hash(history.Payload(a))
	y, okY, _ := inputs.Hash(history.Payload(b))
	equal, _ := inputs.Equal(history.Payload(a), history.Payload(b))
	if got := okX && okY && x == y && equal; got != want {
		t.Errorf("%q and %q as %v: same is %t", a, b, inputs.Type(), got)
	}
}

func TestInputsAreComparedByValue(t *testing.T) {
	type order struct {
		Items map[string][]int
		Due   *time.Time
		Sum   *big.Int
		Note  []byte
	}
	const whole = `{"Items":{"a":[1,2],"b":[3]},"Due":"2030-01-02T03:04:05+05:30","Sum":12,"Note":"AQI="}`
	for other, want := range map[string]bool{
		`{"Note":"AQI=","Sum":12,"Due":"2030-01-02T03:04:05+05:30","Items":{"b":[3],"a":[1,2]}}`: true,
		`{"Items":{"a":[2,1],"b":[3]},"Due":"2030-01-02T03:04:05+05:30","Sum":12,"Note":"AQI="}`: false,
		`{"Items":{"a":[1,2],"b":[3]},"Due":"2030-01-02T02:04:05+04:30","Sum":12,"Note":"AQI="}`: false,
		`{"Items":{"a":[1,2],"b":[3]},"Due":"2030-01-02T03:04:05+05:30","Sum":13,"Note":"AQI="}`: false,
		`{"Items":{"a":[1,2],"b":[3]},"Due":"2030-01-02T03:04:05+05:30","Sum":12,"Note":"AQM="}`: false,
		`{"Items":{"a":[1,2],"b":[3]},"Sum":12,"Note":"AQI="}`:                                   false,
	} {
		wantSameInput[order](t, paddedCodec{}, "1"+whole, "2"+other, want)
	}
	wantSameInput[map[time.Time]int](t, paddedCodec{}, `1{"2030-01-02T03:04:05+05:30":1}`, `2{"2030-01-02T03:04:05+05:30":1}`, true)
	wantSameInput[*ringValue](t, paddedCodec{}, "17", "27", true)
	wantSameInput[*ringValue](t, paddedCodec{}, "17", "28", false)
	wantSameInput[reprise.Raw](t, paddedCodec{}, "17", "27", false)

	type pair struct{ A, B int }
	wantSameInput[pair](t, reprise.JSON, `{"A":1}`, `{"A":1,"B":0}`, true)
	wantSameInput[pair](t, reprise.JSON, `{"A":1,"B":0,"C":2}`, `{"A":1,"B":0}`, false)
	wantSameInput[any](t, reprise.JSON, `9007199254740992`, `9007199254740993`, false)
}

// pickyGob panics if it gets another type than it expects, as a codec for generated messages may.
type pickyGob struct{ paddedCodec }

func (pickyGob) Decode(data []byte, v any) error {
	return gob.NewDecoder(bytes.NewReader(data)).Decode(v.(*float64))
}

func TestInputWithNaN(t *testing.T) {
	var nan bytes.Buffer
	if err := gob.NewEncoder(&nan).Encode(math.NaN()); err != nil {
		t.Fatal(err)
	}
	wantSameInput[float64](t, pickyGob{}, nan.String(), nan.String(), true)
}

func TestUnreadableInputIsNotAnotherType(t *testing.T) {
	for _, c := range []struct {
		codec      reprise.Codec
		payload    string
		unreadable bool
	}{{paddedCodec{}, `1"text"`, false}, {paddedCodec{}, `x7`, true}, {reprise.JSON, `"text"`, false}, {pickyGob{}, `7`, true}} {
		if _, ok, err := comparerOf[int](t, c.codec).Hash(history.Payload(c.payload)); ok || (err != nil) != c.unreadable {
			t.Errorf("%T, %s: %t, %v", c.codec, c.payload, ok, err)
		}
	}
}

// flakyCodec fails for its first payload.
type flakyCodec struct {
	paddedCodec
	failed bool
}

func (c *flakyCodec) Decode(data []byte, v any) error {
	if !c.failed {
		c.failed = true
		return errors.New("the key service is busy")
	}
	return c.paddedCodec.Decode(data, v)
}

func TestOneFailureOfTheCodecIsNoDifference(t *testing.T) {
	wantSameInput[int](t, &flakyCodec{}, "17", "27", true)
	if _, err := comparerOf[int](t, &flakyCodec{}).Equal(history.Payload("17"), history.Payload("27")); err == nil {
		t.Error("Equal hides the error of the codec")
	}
}
