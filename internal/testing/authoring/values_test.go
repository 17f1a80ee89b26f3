package authoring_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/patches"
)

func atLevel(level int) func(*engine.Execution) {
	return func(x *engine.Execution) { x.SetFormatLevel(level) }
}

// reading is a release that reads a result as a T, tells what it has got, and waits.
func reading[T any](seen *string, opts ...reprise.RegistryOption) *reprise.Registry {
	return with(func(o *reprise.Orchestration, _ int) (any, error) {
		f := reprise.NewActivity[int, T]("double").Start(o, 1)
		v, err := f.Await(o)
		*seen = fmt.Sprintf("%v %t", v, err != nil)
		_, _ = number.Await(o)
		_, _ = f.Await(o)
		return nil, nil
	}, opts...)()
}

// resultAt returns the history of a run that has got a result at a format level.
func resultAt(level int, r *reprise.Registry, result history.Payload) ([]history.Event, error) {
	past, err := advanceWith(atLevel(level), r, nil, &history.ExecutionStarted{Name: "test", Input: history.Payload("1")})
	if err != nil {
		return nil, err
	}
	return advanceWith(atLevel(level), r, past, &history.TaskCompleted{TaskID: 1, Result: result})
}

func TestAnOlderHistoryKeepsTheResultThatItsCodeHasSeen(t *testing.T) {
	for result, want := range map[string]string{"": "0 false", "null": "0 false", `"2"`: "0 true"} {
		var seen string
		r := reading[int](&seen)
		past, err := resultAt(7, r, history.Payload(result))
		if seen = ""; err == nil {
			_, err = advanceWith(atLevel(8), r, past, numberIs("1"))
		}
		if err != nil || seen != want {
			t.Errorf("%s: the code has seen %q, %v", result, seen, err)
		}

		// The same run, but the result arrives after the upgrade.
		seen = ""
		if _, err := advanceWith(atLevel(8), r, past[:4], &history.TaskCompleted{TaskID: 1, Result: history.Payload(result)}); err == nil || seen != "" {
			t.Errorf("%s: after the upgrade, the code has seen %q, %v", result, seen, err)
		}
	}
}

func TestAnOlderHistoryKeepsAnEventWithoutData(t *testing.T) {
	r := with(func(o *reprise.Orchestration, _ int) (any, error) {
		n, err := number.Await(o)
		if err != nil || n != 0 {
			return nil, err
		}
		return double.Call(o, 0)
	})()
	past := episodes([]history.Body{startOfTest, history.EditionRecord(2)}, []history.Body{&history.EventRaised{Name: "number"}, &history.TaskScheduled{Name: "double"}})
	if _, err := advanceWith(atLevel(8), r, past, &history.TaskCompleted{TaskID: 1, Result: history.Payload("0")}); err != nil {
		t.Error(err)
	}
}

type wrappedJSON struct{ reprise.Codec }

func TestARenamedFieldOfAResultParksEveryRun(t *testing.T) {
	type before struct{ Price, Tax int }
	type ignoring struct {
		_          struct{} `reprise:"ignore=Price"`
		Cents, Tax int
	}
	sealing, err := encryption.FromText("encrypt " + envelope.NewKey())
	if err != nil {
		t.Fatal(err)
	}
	for _, codec := range []reprise.Codec{reprise.JSON, wrappedJSON{reprise.JSON}, sealing} {
		for _, level := range []int{7, 8} {
			var seen string
			option := reprise.WithCodec(codec)
			result, err := reprise.EncodePayload(codec, "", before{4200, 1})
			past, errRun := resultAt(level, reading[before](&seen, option), result)
			if err := errors.Join(err, errRun); err != nil {
				t.Fatal(err)
			}
			if _, err := advanceWith(atLevel(8), reading[struct{ Cents, Tax int }](&seen, option), past); err == nil || !strings.Contains(err.Error(), `"Price"`) {
				t.Errorf("%T at level %d: the replay gives %v", codec, level, err)
			}
			_, custom := codec.(wrappedJSON)
			if _, err := advanceWith(atLevel(8), reading[struct{ Tax int }](&seen, option), past); (err != nil) != (level == 8 && !custom) {
				t.Errorf("%T at level %d: without the field, the replay gives %v", codec, level, err)
			}
			for _, fits := range []*reprise.Registry{
				reading[struct{ Price, Tax, Fee int }](&seen, option), reading[ignoring](&seen, option),
				reading[struct{ Price, Tax, Fee *int }](&seen, option), reading[reprise.None](&seen, option), reading[reprise.Raw](&seen, option),
			} {
				if _, err := advanceWith(atLevel(8), fits, past); err != nil {
					t.Errorf("%T at level %d: %v", codec, level, err)
				}
			}
		}
	}
}

func TestAReplayDropsNoFieldOfAResultThatTheRunHasRead(t *testing.T) {
	type old struct{ Gross int }
	type garnished struct{ Gross, Garnish int }
	var seen string
	for i, c := range []struct {
		first  *reprise.Registry
		result string
		notes  int
		parks  bool
	}{
		{reading[garnished](&seen), `{"Gross":8000,"Garnish":100}`, 0, true},
		{reading[garnished](&seen), `{"Gross":8000,"Garnish":100,"Trace":1}`, 1, true},
		{reading[garnished](&seen), `{"Gross":8000,"Garnish":0,"Trace":1}`, 1, false},
		{reading[old](&seen), `{"Gross":8000}`, 0, false},
		{reading[old](&seen), `{"Gross":8000,"Garnish":100}`, 1, false},
		{reading[reprise.None](&seen), `{"Gross":8000,"Garnish":100}`, 1, false},
	} {
		past, err := resultAt(8, c.first, history.Payload(c.result))
		notes := slices.DeleteFunc(slices.Clone(past), func(e history.Event) bool {
			p, ok := e.Body.(*history.PatchApplied)
			return !ok || !strings.HasPrefix(p.Patch, patches.DroppedFields)
		})
		if err != nil || len(notes) != c.notes {
			t.Errorf("case %d: the first run has %d notes, and gives %v", i, len(notes), err)
		}
		_, err = advanceWith(atLevel(8), reading[old](&seen), past, numberIs("1"))
		if c.parks != (err != nil) || c.parks && !strings.Contains(err.Error(), `has read this value before, and now the code would drop the field "Garnish"`) {
			t.Errorf("case %d: the replay gives %v", i, err)
		}
	}
}

func TestARenamedOptionalFieldParksOnlyAnOwnResult(t *testing.T) {
	type pointer struct{ Text, RefundOrder *string }
	type omitted struct {
		Text        string
		RefundOrder string `json:",omitempty"`
	}
	type ignoring struct {
		_ struct{} `reprise:"ignore=Refund"`
		omitted
	}
	type withRest struct {
		omitted
		Rest map[string]any `json:",embed"`
	}
	const renamed = `{"Text":"a","Refund":"7"}`
	var seen string
	for _, codec := range []reprise.Codec{reprise.JSON, wrappedJSON{reprise.JSON}} {
		option := reprise.WithCodec(codec)
		foreign := with(func(o *reprise.Orchestration, _ int) (any, error) {
			return reprise.NewActivity[int, omitted]("of another service").Call(o, 1)
		}, option)()
		for i, c := range []struct {
			r      *reprise.Registry
			result string
			parks  bool
		}{
			{reading[pointer](&seen, option), renamed, true},
			{reading[omitted](&seen, option), renamed, true},
			{reading[[]omitted](&seen, option), "[" + renamed + "]", true},
			{reading[omitted](&seen, option), `{"Text":"a","Empty":[],"Refund":"7"}`, true},
			{reading[omitted](&seen, option), `{"Text":"a","Refund":"","Empty":{"n":0}}`, false},
			{reading[omitted](&seen, option), `{"Text":"a","Refund":"7","RefundOrder":"7"}`, false},
			{reading[pointer](&seen, option), `{"Text":"a","Refund":"7","RefundOrder":null}`, false},
			{reading[ignoring](&seen, option), renamed, false},
			{reading[withRest](&seen, option), renamed, false},
			{foreign, renamed, false},
		} {
			if _, err := resultAt(8, c.r, history.Payload(c.result)); c.parks != (err != nil) || c.parks && !strings.Contains(err.Error(), `"Refund"`) {
				t.Errorf("%T, case %d: %v", codec, i, err)
			}
		}
	}
	fitsOnlyBefore[omitted](t, renamed, `"RefundOrder" is missing`)

	// A result from outside is a message, also in a replay.
	r := reading[omitted](&seen)
	past, err := resultAt(8, reading[reprise.None](&seen), history.Payload(renamed))
	if _, parked := advanceWith(atLevel(8), r, past); err != nil || parked == nil {
		t.Fatalf("the first run gives %v, and the replay %v", err, parked)
	}
	result := slices.IndexFunc(past, func(e history.Event) bool { return e.Body.Kind() == history.KindTaskCompleted })
	past[result].Extra = history.Note{FromOutside: true}.Extra()
	if _, err := advanceWith(atLevel(8), r, past); err != nil {
		t.Error(err)
	}
}

// fitsOnlyBefore checks that a result parks a new run, but not the replay of a history in which the code has gone on.
func fitsOnlyBefore[T any](t *testing.T, result, want string) {
	t.Helper()
	var seen string
	r := reading[T](&seen)
	if _, err := resultAt(8, r, history.Payload(result)); err == nil || !strings.Contains(err.Error(), want) || seen != "" {
		t.Errorf("%s: the code has seen %q, %v", result, seen, err)
	}
	past, err := resultAt(7, r, history.Payload(result))
	first := seen
	if seen = ""; err == nil {
		_, err = advanceWith(atLevel(8), r, past, numberIs("1"))
	}
	if err != nil || seen != first {
		t.Errorf("%s: the replay has seen %q instead of %q, %v", result, seen, first, err)
	}
}

func TestDecodingMakesUpNoZero(t *testing.T) {
	type approval struct{ Approved bool }
	type optional struct {
		Approved bool `json:"approved,omitempty"`
	}
	type webhook struct {
		_        struct{} `reprise:"ignore=*"`
		Approved bool
	}
	fitsOnlyBefore[optional](t, `{"is_approved":true}`, `"approved" is missing, and the code would drop the field "is_approved"`)
	fitsOnlyBefore[optional](t, `{"approved":null,"is_approved":true}`, `"is_approved"`)
	fitsOnlyBefore[map[string]optional](t, `{"a":{"is_approved":true}}`, `"is_approved"`)
	fitsOnlyBefore[webhook](t, `{"is_approved":true}`, `"Approved"`)
	fitsOnlyBefore[approval](t, `{"approved":null}`, `"Approved" is null`)
	fitsOnlyBefore[struct{ At time.Time }](t, `{"At":null}`, `"At" is null`)
	fitsOnlyBefore[[]int](t, `[1,null]`, "an item is null")
	fitsOnlyBefore[struct{ N [2]int }](t, `{"N":[1,2,3]}`, "3 items instead of 2")
	fitsOnlyBefore[[2]int](t, `[1]`, "1 items instead of 2")

	var seen string
	for result, r := range map[string]*reprise.Registry{
		`{}`: reading[approval](&seen), `{"ID":1,"Note":null,"Meta":{},"more":1}`: reading[struct {
			ID   int
			Note string
			Meta approval
		}](&seen),
		`{"approved":null}`: reading[optional](&seen), `{"approved":true,"id":1}`: reading[optional](&seen),
		`{"id":1}`: reading[struct{}](&seen), `{"P":null,"id":1}`: reading[struct{ P *int }](&seen), `[null]`: reading[[]json.RawMessage](&seen),
	} {
		if _, err := resultAt(8, r, history.Payload(result)); err != nil {
			t.Errorf("%s: %v", result, err)
		}
	}
}

func TestAChangedTypeOfATakenMessageParksTheRun(t *testing.T) {
	type approval struct{ Approved bool }
	type acceptance struct{ Accepted bool }
	data := history.Payload(`{"Approved":true}`)
	for _, message := range []history.Body{&history.EventRaised{Name: "decide", Input: data}, &history.UpdateRequested{Name: "decide", Input: data}} {
		past, err := advanceWith(atLevel(8), deciding[approval](), nil, &history.ExecutionStarted{Name: "test", Input: history.Payload("1")})
		if err == nil {
			past, err = advanceWith(atLevel(8), deciding[approval](), past, message)
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := advanceWith(atLevel(8), deciding[acceptance](), past); err == nil || !strings.Contains(err.Error(), `"Approved"`) {
			t.Errorf("%T: the replay gives %v", message, err)
		}
	}
}

func deciding[T any]() *reprise.Registry {
	return with(func(o *reprise.Orchestration, _ int) (any, error) {
		reprise.NewUpdate[T, int]("decide").Handle(o, func(T) (int, error) { return 0, nil })
		_, _ = reprise.NewEvent[T]("decide").Await(o)
		return number.Await(o)
	})()
}

func TestOnlyANewRunGetsOtherNumbers(t *testing.T) {
	for level, want := range map[int]string{7: "[1.2345678901234568e+18 0.1] false", 8: "[1234567890123456789 0.1] false"} {
		var seen string
		r := reading[any](&seen)
		past, err := resultAt(level, r, history.Payload("[1234567890123456789,0.1]"))
		if seen = ""; err == nil {
			_, err = advanceWith(atLevel(8), r, past)
		}
		if err != nil || seen != want {
			t.Errorf("level %d: the replay has seen %q, %v", level, seen, err)
		}
	}
}

func TestDecodedValuesAreTheSameOnEachHost(t *testing.T) {
	type value struct {
		At    time.Time
		Times map[string][]*time.Time
		Any   map[string]any
	}
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.Local).Format("2006-01-02T15:04:05-07:00")
	text := fmt.Sprintf(`{"At":%q,"Times":{"a":[%[1]q,null]},"Any":{"id":9007199254740993,"n":[9007199254740992,1e21]}}`, at)
	v, err := reprise.DecodePayload[value](reprise.JSON, "", history.Payload(text))
	if err != nil {
		t.Fatal(err)
	}
	for _, got := range []time.Time{v.At, *v.Times["a"][0]} {
		if got.Location() == time.Local || got.Format("2006-01-02T15:04:05-07:00") != at {
			t.Errorf("%v is in the zone %v", got, got.Location())
		}
	}
	if n := v.Any["n"].([]any); v.Any["id"] != json.Number("9007199254740993") || n[0] != 9007199254740992.0 || n[1] != 1e21 {
		t.Errorf("the numbers are %#v", v.Any)
	}
}

func TestBindRefusesATypeThatCannotSurvive(t *testing.T) {
	type stamped struct {
		time.Time
		Name string
	}
	for codec, refused := range map[reprise.Codec]bool{reprise.JSON: true, wrappedJSON{reprise.JSON}: false} {
		r := reprise.NewRegistry(reprise.WithCodec(codec))
		reprise.Bind(r, reprise.NewActivity[int, []stamped]("list"), func(context.Context, int) ([]stamped, error) { return nil, nil })
		if err := r.Err(); (err != nil) != refused || refused && !strings.Contains(err.Error(), "field Name") {
			t.Errorf("%T: %v", codec, err)
		}
	}
}

// No record says that a value was too large, so a replay needs the limit of the first run.
func TestARunKeepsTheLimitWithWhichItBegan(t *testing.T) {
	large, send := make(reprise.Raw, history.OldPayloadBytes+1), reprise.NewActivity[reprise.Raw, int]("send")
	for level, fits := range map[int]bool{history.LargePayloadsLevel - 1: false, history.LargePayloadsLevel: true} {
		var refused []bool
		r := with(func(o *reprise.Orchestration, _ int) (any, error) {
			for {
				f := send.Start(o, large)
				if refused = append(refused, f.Done()); f.Done() {
					if _, err := f.Await(o); !errors.Is(err, reprise.ErrTooLarge) {
						t.Errorf("level %d: %v", level, err)
					}
				}
				_, _ = number.Await(o)
			}
		})()
		past, err := advanceWith(atLevel(level), r, nil, &history.ExecutionStarted{Name: "test", Input: history.Payload("1")})
		if err == nil {
			_, err = advanceWith(atLevel(history.NewestLevel), r, past, numberIs("1"))
		}
		if err != nil || len(refused) != 3 || slices.Contains(refused, fits) {
			t.Errorf("level %d: the first turn, its replay and the next one refused %v; %v", level, refused, err)
		}
	}
}
