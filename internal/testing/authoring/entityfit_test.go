package authoring_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// shelfState has everything that an encoding loses.
type shelfState struct {
	Calls  int
	hidden int `json:"-"`
	Any    any
	A, B   []int
	Text   string
	Empty  []int `json:",omitempty"`
	Shape  fmt.Stringer
}

type circle struct{ R int }

func (circle) String() string { return "circle" }

// nilError panics in its method if it is nil.
type nilError struct{ text string }

func (e *nilError) Error() string { return e.text }

// exitError ends the goroutine in its method.
type exitError struct{}

func (exitError) Error() string { runtime.Goexit(); return "" }

var shelfEntity = reprise.NewEntity[shelfState]("shelf")

func shelfCode(options ...reprise.RegistryOption) *reprise.EntityCode {
	r := reprise.NewRegistry(options...)
	reprise.Bind(r, reprise.NewOperation[int, string](shelfEntity, "touch"), func(e *reprise.EntityContext, s *shelfState, n int) (string, error) {
		if s.A != nil {
			s.A[0] = 100 // it must not reach B
		}
		seen := fmt.Sprintf("%t %d %T %v %q %t", e.Exists(), s.hidden, s.Any, s.B, s.Text, s.Empty == nil)
		s.Calls, s.hidden, s.Any, s.A, s.Text, s.Empty = s.Calls+1, s.hidden+1, n, []int{n}, "\ufffd", []int{}
		s.B = s.A
		return seen, nil
	})
	reprise.Bind(r, reprise.NewOperation[string, reprise.None](shelfEntity, "spoil"), func(_ *reprise.EntityContext, s *shelfState, how string) (reprise.None, error) {
		s.Calls = -1
		switch how {
		case "nil error":
			return reprise.None{}, (*nilError)(nil)
		case "exit":
			return reprise.None{}, exitError{}
		case "own error":
			return reprise.None{}, reprise.ErrNoOperation
		}
		s.Shape = circle{1}
		return reprise.None{}, nil
	})
	code, _ := r.Entity("shelf")
	return code
}

// doAlone runs an operation on a goroutine of its own, as nodes do.
func doAlone(run *reprise.EntityRun, operation, input string) {
	over := make(chan struct{})
	go func() {
		defer close(over)
		run.Do(operation, history.Trace{}, history.Payload(input))
	}()
	<-over
}

func TestOperationsSeeTheSameInAnyBatch(t *testing.T) {
	operations := []string{"touch", "touch", "touch", "delete", "touch", "touch"}
	first, later := `"false 0 \u003cnil\u003e [] \"\" true"`, `"true 0 float64 [7] \"`+"\ufffd"+`\" true"`
	want := []string{first, later, later, "", first, later}
	for _, size := range []int{1, 2, len(operations)} {
		var state history.Payload
		var got []string
		for batch := range slices.Chunk(operations, size) {
			run := shelfCode().Begin(reprise.EntityInfo{Entity: "@shelf@a"}, state)
			for _, operation := range batch {
				doAlone(run, operation, "7")
			}
			for _, r := range run.Batch().Results {
				got = append(got, string(r.Result))
			}
			state = run.Batch().State
		}
		if !slices.Equal(got, want) {
			t.Errorf("in batches of %d, the operations saw\n%s\nwant\n%s", size, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}

func TestSpoilingOperationsFailAndChangeNothing(t *testing.T) {
	for how, want := range map[string]string{
		"nil error":  history.FailurePanic,
		"exit":       history.FailurePanic,
		"own error":  "no such operation",
		"unreadable": `state of entity "shelf": decode`,
	} {
		run := shelfCode().Begin(reprise.EntityInfo{Entity: "@shelf@a", Fit: history.FitFully}, history.Payload(`{"Calls":3}`))
		doAlone(run, "spoil", `"`+how+`"`)
		b := run.Batch()
		if len(b.Results) != 1 || b.Results[0].Failure == nil || string(b.State) != `{"Calls":3}` {
			t.Errorf("%s: results %+v, state %s, unfit %v", how, b.Results, b.State, run.Unfit())
		} else if f := b.Results[0].Failure; f.Type != want && !strings.Contains(f.Message, want) {
			t.Errorf("%s: failure %+v, want %q", how, f, want)
		}
	}
}

// sealedCodec reads only payloads that begin with a key that it has. It panics at a payload that says so.
type sealedCodec struct{}

func (sealedCodec) Encode(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	return append([]byte("k1:"), data...), err
}

func (sealedCodec) Decode(data []byte, v any) error {
	if string(data) == "panic" {
		panic("bad payload")
	}
	plain, ok := strings.CutPrefix(string(data), "k1:")
	if !ok {
		return errors.New("unknown key")
	}
	return json.Unmarshal([]byte(plain), v)
}

// readOnlyCodec has lost the service that encrypts.
type readOnlyCodec struct{ sealedCodec }

func (readOnlyCodec) Encode(any) ([]byte, error) { return nil, errors.New("the key service is down") }

func TestUnfitOperationsHaveNoResult(t *testing.T) {
	sealed := reprise.WithCodec(sealedCodec{})
	forgiving := reprise.WithEntityInterceptor(func(next reprise.OperationHandler) reprise.OperationHandler {
		return func(e *reprise.EntityContext, input history.Payload) (history.Payload, error) {
			output, _ := next(e, input)
			return output, nil
		}
	})
	plain := reprise.WithCodec(reprise.JSON)
	for _, c := range []struct {
		name                    string
		option                  reprise.RegistryOption
		fit                     history.Fit
		state, operation, input string
		want                    history.UnfitKind
	}{
		{"fits", plain, history.FitBest, `{"Calls":1}`, "TOUCH", "1", 0},
		{"no such operation", plain, history.FitFully, `{}`, "tuoch", "1", history.UnfitOperation},
		{"other input", plain, history.FitFully, `{}`, "touch", `"1"`, history.UnfitInput},
		{"broken input", plain, history.FitFully, `{}`, "touch", `{`, history.UnfitInput},
		{"other state", plain, history.FitFully, `5`, "touch", `"1"`, history.UnfitState},
		{"delete needs no state", plain, history.FitFully, `5`, "delete", "", 0},
		{"others may bind delete", plain, history.FitBest, `{}`, "delete", "", history.UnfitSecondChoice},
		{"unknown field", plain, history.FitBest, `{"Tags":["a"]}`, "touch", "1", history.UnfitSecondChoice},
		{"unknown field without a value", plain, history.FitBest, `{"Tags":[],"N":0,"In":{"On":false}}`, "touch", "1", 0},
		{"unknown set", plain, history.FitBest, `{"Tags":{"a":{}}}`, "touch", "1", history.UnfitSecondChoice},
		{"unknown zero time", plain, history.FitBest, `{"At":"0001-01-01T00:00:00Z"}`, "touch", "1", 0},
		{"unknown field that nobody knows", plain, history.FitFully, `{"Tags":["a"]}`, "touch", "1", history.UnfitState},
		{"unknown field under a codec", sealed, history.FitBest, `k1:{"N":1}`, "touch", "k1:1", history.UnfitSecondChoice},
		{"no key for the state", sealed, history.FitFully, `k2:{}`, "touch", "k1:1", history.UnfitState},
		{"no key for the input", sealed, history.FitFully, `k1:{}`, "touch", "k2:1", history.UnfitCodec},
		{"codec encodes nothing", reprise.WithCodec(readOnlyCodec{}), history.FitFully, `k1:{}`, "touch", "k1:1", history.UnfitCodec},
		{"other input under a codec", sealed, history.FitFully, `k1:{}`, "touch", `k1:"1"`, history.UnfitInput},
		{"codec panics at the state", sealed, history.FitFully, `panic`, "touch", "k1:1", history.UnfitState},
		{"interceptor stands in", forgiving, history.FitFully, `{}`, "tuoch", "1", 0},
		{"interceptor hides a bad state", forgiving, history.FitFully, `5`, "touch", "1", history.UnfitState},
	} {
		run := shelfCode(c.option).Begin(reprise.EntityInfo{Entity: "@shelf@a", Fit: c.fit}, history.Payload(c.state))
		doAlone(run, c.operation, c.input)
		switch unfit, b := run.Unfit(), run.Batch(); {
		case c.want == 0 && (unfit != nil || len(b.Results) != 1 || b.Results[0].Failure != nil):
			t.Errorf("%s: unfit %v, results %+v, want a success", c.name, unfit, b.Results)
		case c.want != 0 && (unfit == nil || unfit.Kind != c.want || len(b.Results) > 0 || string(b.State) != c.state || !run.Full()):
			t.Errorf("%s: unfit %#v, results %+v, state %s, want kind %d", c.name, unfit, b.Results, b.State, c.want)
		}
	}
}
