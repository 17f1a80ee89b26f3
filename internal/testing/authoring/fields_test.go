package authoring_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
)

type (
	invoice struct {
		_ struct{} `reprise:"ignore=Note,old_name"`
		stamped
		Cents int                `json:"cents,omitempty"`
		Lines []*invoiceLine     `json:"items"`
		ByTax map[string]taxRate `json:",omitempty"`
		Hook  hook               `json:",omitzero"`
		Tax   taxRate            `json:",omitzero"`
		Paid  bool               `json:"-"`
		Extra any                `json:",omitempty"`
	}
	stamped struct {
		_  struct{}  `reprise:"ignore=By"`
		At time.Time `json:",omitzero"`
	}
	invoiceLine struct {
		_    struct{} `reprise:"ignore=Color"`
		Item string
	}
	taxRate struct{ Percent int }
	hook    struct {
		_  struct{} `reprise:"ignore=*"`
		ID int
	}
)

// attemptWith returns the failure of an activity that takes an In.
func attemptWith[In any](input history.Payload, opts ...reprise.RegistryOption) (called bool, _ *history.Failure) {
	r := reprise.NewRegistry(opts...)
	reprise.Bind(r, reprise.NewActivity[In, reprise.None]("a"), reprise.NoOutput(func(context.Context, In) error {
		called = true
		return nil
	}))
	run, _ := r.Activity("a")
	_, failure := run(context.Background(), input)
	return called, failure
}

func TestAnActivityDropsNoField(t *testing.T) {
	encrypting, err := encryption.FromText("encrypt " + envelope.NewKey())
	if err != nil {
		t.Fatal(err)
	}
	for input, field := range map[string]string{
		`{"cents":1,"Discount":5}`:                                  "Discount",
		`{"items":[{"Item":"a"},{"Item":"b","Size":"L"}]}`:          "Size",
		`{"ByTax":{"Note":{"Percent":1,"Zone":"eu"}}}`:              "Zone",
		`{"Tax":{"Percent":0,"Zone":"eu"}}`:                         "Zone",
		`{"Paid":true}`:                                             "Paid",
		`{"Lines":[{"Item":"a"}]}`:                                  "Lines",
		`{"Color":"red"}`:                                           "Color", // only lines may drop it
		`{"Hook":{"ID":1,"sender":"x"},"Discount":5}`:               "Discount",
		`{"CENTS":1, "Discount":0, "Gift":null, "Tags":[]}`:         "",
		`{"cents":0,"At":"0001-01-01T00:00:00Z"}`:                   "",
		`{"note":"x","old_name":1,"By":"me"}`:                       "",
		`{"items":[{"Item":"a","Color":"red","Note":"x"}]}`:         "",
		`{"Hook":{"ID":1,"sender":{"ID":2}},"Extra":{"Any":[1,2]}}`: "",
	} {
		for _, c := range []reprise.Codec{reprise.JSON, encrypting, &spellCodec{}} {
			payload, _ := c.Encode(json.RawMessage(input))
			called, f := attemptWith[invoice](payload, reprise.WithCodec(c))
			waits := f != nil && f.Type == history.FailureNoKey && strings.HasSuffix(f.Message, `the field "`+field+`"`)
			if called != (field == "") || called == waits {
				t.Errorf("%T, %s: called %v, failure %+v", c, input, called, f)
			}
		}
	}
	for input, want := range map[string]bool{`{"DryRun":true}`: false, `{"DryRun":false}`: true, `null`: true, ``: true} {
		if called, f := attemptWith[reprise.None](history.Payload(input)); called != want {
			t.Errorf("%s for code without an input: called %v, failure %+v", input, called, f)
		}
	}
	typed, _ := saltedGob{}.Encode(taxRate{7})
	if called, f := attemptWith[taxRate](typed, reprise.WithCodec(saltedGob{})); !called {
		t.Errorf("with a codec that needs a type: %+v", f)
	}
}

func TestAReplayDropsNoField(t *testing.T) {
	release := func(opts ...reprise.RegistryOption) *reprise.Registry {
		r := reprise.NewRegistry(opts...)
		reprise.Bind(r, reprise.NewOrchestrator[taxRate, int]("test"), func(o *reprise.Orchestration, _ taxRate) (int, error) { return number.Await(o) })
		return r
	}
	start := &history.ExecutionStarted{Name: "test", Input: history.Payload(`{"Percent":1,"Zone":"eu"}`)}
	past := storedTurn(start) // of a release that has dropped the field
	_, first := advance(release(), nil, start)
	_, replayed := advance(release(), past)
	for _, err := range []error{first, replayed} {
		if waits, ok := errors.AsType[*codecs.Error](err); !ok || waits.Why.Subject != "Zone" {
			t.Errorf("got %v, want a wait for the field", err)
		}
	}
}

// renamedRate has moved Old to Percent.
type renamedRate struct {
	_       struct{} `reprise:"ignore=Old"`
	Percent int
}

func (r *renamedRate) UnmarshalJSON(data []byte) error {
	var both struct{ Percent, Old int }
	err := json.Unmarshal(data, &both)
	r.Percent = both.Percent + both.Old
	return err
}

// operate runs one operation of an entity whose code counts as the newest, unless older is set.
func operate[State any](c reprise.Codec, older bool, state, operation string) (after string, unfit history.UnfitKind, check error) {
	r := reprise.NewRegistry(reprise.WithCodec(c))
	for _, name := range []string{"read", "write", "close", "delete"} {
		op := reprise.NewOperation[reprise.None, reprise.None](reprise.NewEntity[State]("e"), name)
		reprise.Bind(r, op, func(e *reprise.EntityContext, _ *State, _ reprise.None) (none reprise.None, _ error) {
			if name == "write" {
				e.Rewrite()
			} else if name != "read" {
				e.Delete()
			}
			return none, nil
		})
	}
	code, _ := r.Entity("e")
	run := code.Begin(reprise.EntityInfo{Entity: "@e@a", Fit: history.FitFully, Older: older}, history.Payload(state))
	if doAlone(run, operation, ""); run.Unfit() != nil {
		unfit = run.Unfit().Kind
	}
	return string(run.Batch().State), unfit, code.CheckState(history.Payload(state))
}

func TestAnEntityDropsNoField(t *testing.T) {
	const wide, zero = `{"Percent":1,"Zone":"eu"}`, `{"Percent":1,"Zone":""}`
	newer, _ := saltedGob{}.Encode(struct {
		Percent int
		Zone    string
	}{1, "a zone with a long name"})
	for _, c := range []struct {
		run              func(reprise.Codec, bool, string, string) (string, history.UnfitKind, error)
		codec            reprise.Codec
		older            bool
		state, operation string
		want             string
		unfit            history.UnfitKind
		passesPreflight  bool
	}{
		{operate[taxRate], reprise.JSON, false, wide, "write", wide, history.UnfitState, false},
		{operate[taxRate], reprise.JSON, true, wide, "write", wide, history.UnfitState, false},
		{operate[taxRate], reprise.JSON, false, wide, "close", wide, history.UnfitState, false},
		{operate[taxRate], &spellCodec{}, false, wide, "read", wide, 0, false},
		{operate[taxRate], reprise.JSON, false, wide, "delete", "", 0, false},
		{operate[taxRate], reprise.JSON, false, `{"Old":1}`, "read", `{"Old":1}`, history.UnfitState, false},
		{operate[taxRate], reprise.JSON, false, zero, "write", `{"Percent":1}`, 0, true},
		{operate[taxRate], reprise.JSON, true, zero, "write", zero, history.UnfitState, true},
		{operate[taxRate], saltedGob{}, true, string(newer), "write", string(newer), history.UnfitState, true},
		{operate[renamedRate], reprise.JSON, true, `{"Old":1}`, "write", `{"Percent":1}`, 0, true},
	} {
		if got, unfit, check := c.run(c.codec, c.older, c.state, c.operation); got != c.want || unfit != c.unfit || (check == nil) != c.passesPreflight {
			t.Errorf("%s on %q, older %v: state %q, unfit %d, preflight: %v", c.operation, c.state, c.older, got, unfit, check)
		}
	}
}

func TestANetworkErrorOfTheCodecIsTransient(t *testing.T) {
	for cause, waits := range map[error]bool{&net.OpError{Op: "dial", Err: errKeyService}: true, context.DeadlineExceeded: true, errKeyService: false} {
		own := &fixedCodec{reprise.JSON, cause}
		encrypting, err := encryption.FromText("encrypt "+envelope.NewKey(), encryption.WithCodec(own))
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []reprise.Codec{own, encrypting} {
			if _, f := attemptWith[int](history.Payload("1"), reprise.WithCodec(c)); (f.Type == history.FailureNoKey) != waits {
				t.Errorf("%q of a %T gives %+v", cause, c, f)
			}
		}
	}
}

type (
	// tagSet is a list in JSON, sorted and without doubles.
	tagSet struct{ has map[tag]bool }
	tag    struct {
		Name  string
		Value string `json:",omitempty"`
	}
	roster struct {
		Tags   tagSet
		ByTime map[time.Time]taxRate
	}
)

func (s tagSet) MarshalJSON() ([]byte, error) {
	return json.Marshal(slices.SortedFunc(maps.Keys(s.has), func(a, b tag) int { return strings.Compare(a.Name, b.Name) }))
}

func (s *tagSet) UnmarshalJSON(data []byte) error {
	var all []tag
	err := json.Unmarshal(data, &all)
	s.has = make(map[tag]bool)
	for _, one := range all {
		s.has[one] = true
	}
	return err
}

// refusedField returns the field for which an activity that takes an In waits, or "".
func refusedField[In any](input string) string {
	_, f := attemptWith[In](history.Payload(input))
	if f == nil {
		return ""
	}
	_, field, _ := strings.Cut(f.Message, "would drop the field ")
	return cmp.Or(strings.Trim(field, `"`), f.Message)
}

func TestWhatCountsAsADroppedField(t *testing.T) {
	type twoRates struct {
		Rates [2]taxRate `json:",omitzero"`
	}
	for _, c := range []struct {
		refused     func(string) string
		input, want string
	}{
		{refusedField[taxRate], `{"Exempt":{"alice":{}}}`, "Exempt"}, // a set
		{refusedField[taxRate], `{"Percent":1,"Exempt":{},"Valid":{"From":"0001-01-01T00:00:00Z"}}`, ""},
		{refusedField[twoRates], `{"Rates":[{"Percent":0},{"Zone":"eu"}]}`, "Zone"},
		{refusedField[twoRates], `{"Rates":[{"Percent":0},{"Percent":0,"Zone":""}]}`, ""},
		{refusedField[twoRates], `{"Rates":[{"Percent":0},{"Zone":""}]}`, "Zone"}, // nothing reaches the struct
		{refusedField[reprise.None], `"tenant-7"`, "*"},
		{refusedField[reprise.None], `[7]`, "*"},
		{refusedField[reprise.None], `""`, ""},
		{refusedField[reprise.Outcome], `{"instance":"a","status":"Completed","newer":1}`, ""},
		{refusedField[roster], `{"ByTime":{"2026-01-01T00:00:00+00:00":{"Percent":1}}}`, ""},
		{refusedField[roster], `{"ByTime":{"2026-01-01T00:00:00+00:00":{"Zone":"eu"}}}`, "Zone"},
		{refusedField[roster], `{"Tags":[{"Name":"b","Value":"x"},{"Name":"a"},{"Name":"a"}]}`, ""},
		{refusedField[roster], `{"Tags":[{"Name":"a","Zone":"eu"}]}`, "Zone"},
	} {
		if got := c.refused(c.input); got != c.want {
			t.Errorf("%s: waits for %q, want %q", c.input, got, c.want)
		}
	}
}

// anyKeys is JSON that decodes an object without a type into a map[any]any, as codecs for CBOR do.
type anyKeys struct{ reprise.Codec }

func (c anyKeys) Decode(data []byte, v any) error {
	err := c.Codec.Decode(data, v)
	if untyped, ok := v.(*any); ok {
		*untyped = withAnyKeys(*untyped)
	}
	return err
}

func withAnyKeys(v any) any {
	object, ok := v.(map[string]any)
	if !ok {
		return v
	}
	converted := make(map[any]any)
	for name, value := range object {
		converted[name] = withAnyKeys(value)
	}
	return converted
}

func TestASetOfAnotherCodecCountsExceptOnReplay(t *testing.T) {
	input, codec := history.Payload(`{"Percent":1,"Exempt":{"alice":{}}}`), reprise.WithCodec(anyKeys{reprise.JSON})
	if called, _ := attemptWith[taxRate](input, codec); called {
		t.Error("an activity has dropped the set")
	}
	release := func(opts ...reprise.RegistryOption) *reprise.Registry {
		r := reprise.NewRegistry(opts...)
		reprise.Bind(r, reprise.NewOrchestrator[taxRate, int]("test"), func(o *reprise.Orchestration, _ taxRate) (int, error) { return number.Await(o) })
		return r
	}
	start := &history.ExecutionStarted{Name: "test", Input: input}
	_, err := advance(release(codec), nil, start)
	if waits, ok := errors.AsType[*codecs.Error](err); !ok || waits.Why.Subject != "Exempt" {
		t.Errorf("a new run gets %v, want a wait for the set", err)
	}
	if _, err := advance(release(codec), storedTurn(start)); err != nil {
		t.Errorf("a run that has begun without the set: %v", err)
	}
}
