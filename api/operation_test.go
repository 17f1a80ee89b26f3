package api

import (
	"encoding/json"
	"errors"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/filled"
)

func TestRowsAreComplete(t *testing.T) {
	for _, op := range Operations() {
		if !regexp.MustCompile(`^([A-Z][a-z]+)+$`).MatchString(op.Name) || !strings.HasSuffix(op.Summary, ".") {
			t.Errorf("%s needs a name in CamelCase, and a sentence as its summary", op.Name)
		}
		if op.Need == (Need{}) || op.Effect != Reads && op.Need.Role&^RoleRead == 0 {
			t.Errorf("%s needs a role that fits its effect; it has %+v", op.Name, op.Need)
		}
		if op.Request.Kind() != reflect.Struct || op.Answer.Kind() != reflect.Struct {
			t.Errorf("the request and the answer of %s must be structs, so that they can get more fields", op.Name)
		}
	}
}

// No converter stands between a handler and its caller, so a field that JSON drops would be lost in silence.
func TestEveryFieldSurvivesJSON(t *testing.T) {
	for _, op := range Operations() {
		request, answer := filled.Value(t, op.Request), filled.Value(t, op.Answer)
		data, err := Encode(request)
		if err != nil {
			t.Fatalf("%s: %v", op.Name, err)
		}
		if got, err := op.DecodeRequest(data); err != nil || !reflect.DeepEqual(got, request) {
			t.Errorf("the request of %s\n%+v\narrives as\n%+v, %v", op.Name, request, got, err)
		}
		got := reflect.New(op.Answer)
		if data, err = Encode(answer); err == nil {
			err = json.Unmarshal(data, got.Interface())
		}
		if err != nil || !reflect.DeepEqual(got.Elem().Interface(), answer) {
			t.Errorf("the answer of %s\n%+v\narrives as\n%+v, %v", op.Name, answer, got.Elem(), err)
		}
	}
}

func TestErrorsNameTheFieldsOfJSON(t *testing.T) {
	for _, c := range []struct {
		op         *Operation
		text, want string
	}{
		{CreateSchedule.Operation, `{"spec":{"target":{"input":{"any":[1]},"tempalte":""}}}`, `unknown field "tempalte"; target has the fields [entity input inputBytes`},
		{SetTaskHub.Operation, `{"settings":{"canary":{"precent":1}}}`, `unknown field "precent"; canary has`},
		{ListInstances.Operation, `{"status":["Failed"]}`, "the request has the fields [cursor filter limit payloads]"},
		{ListInstances.Operation, `{"filter":{"where":[{"key":"a"},{"value":"b"}]}}`, `unknown field "value"; where has`},
		{Start.Operation, `{"tags":{"a":"b"},"id":"c"}`, "instanceId"},
		{Start.Operation, `{"timeout":30}`, `in timeout: want a duration such as "90s", not number`},
		{Start.Operation, `{"tags":{"a":1}}`, "want a string, not number"},
		{Start.Operation, `[1]`, "want an object, not array"},
		{ChangeLimiter.Operation, `{"holdFor":"30m"}`, "in holdFor: want a whole number of nanoseconds, not string"},
	} {
		if _, err := c.op.DecodeRequest([]byte(c.text)); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s: %v; want %q", c.op.Name, c.text, err, c.want)
		}
	}
}

func TestBadRequestsSayWhy(t *testing.T) {
	for text, want := range map[string]string{
		`{"limitr":"a"}`:            `unknown field "limitr"`,
		`{"limiter":5}`:             "limiter",
		`{"limiter":"a"} {}`:        "more text follows",
		`{"limiter":`:               "unexpected EOF",
		"{\"limiter\":\"caf\xe9\"}": "not UTF-8",
	} {
		if _, err := GetLimiter.DecodeRequest([]byte(text)); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
	if _, err := GetLimiter.DecodeRequest(make([]byte, maxFieldBytes+1)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a large request: %v", err)
	}
	if got, err := ListLimiters.DecodeRequest(nil); got != (None{}) || err != nil {
		t.Errorf("an empty request: %v, %v", got, err)
	}
}

type order struct {
	Instance history.InstanceID `json:"instanceId"`
	Note     string             `json:"note,omitempty"`
	Input    Value              `json:"input,omitzero"`
	Lines    map[string][]*line `json:"lines,omitempty"`
}

type line struct {
	Result  Value            `json:"result,omitzero"`
	Failure *history.Failure `json:"failure,omitempty"`
}

func FuzzValueArrivesExactly(f *testing.F) {
	deep := strings.Repeat("[", 9999) + strings.Repeat("]", 9999)
	for _, payload := range []string{``, `null`, `{"a":"<b>\u2028"}`, "\"\u2028\"", `{"a": 1}`, ` 5`, `1,2`, `1],[2`, `{"$bytes":"YQ=="}`, "\"\xff\"", deep} {
		f.Add([]byte(payload))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		data, err := Encode(order{Input: append(Value{}, payload...)})
		var got order
		if err = errors.Join(err, decodeStrictly(data, &got)); err != nil || got.Input == nil || string(got.Input) != string(payload) {
			t.Errorf("%.50q arrives as %.50q, %v", payload, got.Input, err)
		}
	})
}

func TestPayloadsAreFoundEverywhere(t *testing.T) {
	original := func() order {
		return order{Instance: "a", Input: Value(`{"card": 4}`), Lines: map[string][]*line{
			"x": {{Result: Value(`[1, 2]`)}, nil, {Failure: &history.Failure{Message: "no", Data: history.Payload("7")}}},
		}}
	}
	o := original()
	for _, c := range []struct {
		got  any
		want string
	}{
		{WithoutPayloads(o), `{"instanceId":"a","lines":{"x":[{},null,{"failure":{"message":"no"}}]}}`},
		{Readable(o), `{"instanceId":"a","input":{"card":4},"lines":{"x":[{"result":[1,2]},null,{"failure":{"message":"no","data":"Nw=="}}]}}`},
	} {
		if data, err := Encode(c.got); string(data) != c.want {
			t.Errorf("got %s, %v\nwant %s", data, err, c.want)
		}
	}
	if !reflect.DeepEqual(o, original()) {
		t.Errorf("the original has changed: %+v", o)
	}
	encrypted := Value(history.EncryptedPrefix + "x")
	if !HasPlain(o) || !HasPlain(line{Failure: &history.Failure{Message: "no"}}) || HasPlain(order{Input: encrypted}) {
		t.Error("HasPlain must find payloads and failures, unless they are encrypted")
	}
}

func TestAuditHasTheRequestWithoutPayloads(t *testing.T) {
	got := Audited(order{Note: strings.Repeat("é", 1000), Input: Value(`"secret"`)}, order{Instance: "made-by-the-node"})
	if want := (Subject{Instance: "made-by-the-node", Change: `{"note":"` + strings.Repeat("é", 128) + `…"}`}); got != want {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

func TestAuditHasNoTokenAndNoTextOfAFailure(t *testing.T) {
	token := history.AttemptToken{Hub: "default", Instance: "order-7", Execution: "e", TaskID: 1}
	got := Audited(FailureParams{Token: token.String(), Failure: &history.Failure{Type: "Declined", Message: "card 4111"}}, nil)
	if want := (Subject{Instance: "order-7", Change: `{"failure":{"message":"","type":"Declined"}}`}); got != want {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}
