package steady

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestWhichInputsDiffer(t *testing.T) {
	now, long := time.Unix(1_800_000_000, 0), `"`+strings.Repeat("x", maxParsedBytes)+`"`
	for _, c := range []struct {
		a, b   string
		differ bool
	}{
		{`{"a":1,"b":"x"}`, `{ "b": "\u0078", "a": 1.0 }`, false},
		{`{"a":1}`, `{"a":1,"new":"","more":{"n":0,"all":[]},"on":false,"p":null}`, false},
		{`{"at":"2027-01-05T11:00:00Z"}`, `{"at":"2027-01-05T12:30:00.5+01:00"}`, false},
		{`[1800000000,1800000000123,1800000000.25]`, `[1800000009,1800000009999,1800000009.5]`, false},
		{``, `null`, false},
		{`1.50`, `1.5`, false},
		{"\xffENC1", "\xffENC2", false},
		{`[` + long + `,"2027-01-05T11:00:00Z"]`, `[` + long + `, "2027-01-06T11:00:00Z"]`, false},
		{`[` + long + `,1]`, `[` + long + `,2]`, true},
		{`42`, `9900`, true},
		{`42`, `"42"`, true},
		{`10`, `100`, true},
		{`1.5e10`, `1.5e1`, true},
		{`{"day":"2027-01-05"}`, `{"day":"2027-01-06"}`, true},
		{`{"account":4800000000}`, `{"account":4800000001}`, true},
		{`[1,2]`, `[2,1]`, true},
		{`[0,1]`, `[1]`, true},
		{`{"a":{"b":1},"c":2}`, `{"a":{"b":1,"c":2}}`, true},
		{`{"a":1}`, `{"a":0}`, true},
	} {
		if got := DigestOf(history.Payload(c.a), now).Differs(DigestOf(history.Payload(c.b), now)); got != c.differ {
			t.Errorf("%.60s and %.60s differ: %t, want %t", c.a, c.b, got, c.differ)
		}
	}
}

func TestWhichMessagesDiffer(t *testing.T) {
	now, seen := time.Unix(1_800_000_000, 0), map[string]string{}
	for _, equal := range [][]string{
		{`{"sku1":0}`, `{ "sku1": 0.0 }`}, {`{"sku2":0}`}, {`{"sku1":0,"sku2":0}`, `{"sku2":0,"sku1":0}`},
		{`{"sku1":null}`}, {`{"sku1":false}`}, {`{"sku1":""}`}, {`{"sku1":[]}`}, {`{"sku1":{}}`}, {`{"sku1":{"a":{}}}`},
		{`{}`}, {`0`}, {`null`}, {`[0]`}, {`[null]`},
		{`{"n":0,"at":"2027-01-05T11:00:00Z"}`, `{"n":0,"at":"2027-01-05T12:00:00Z"}`},
	} {
		form := string(Text([]byte(equal[0]), now))
		if other, ok := seen[form]; ok {
			t.Errorf("%s counts as a repetition of %s", equal[0], other)
		}
		seen[form] = equal[0]
		for _, text := range equal[1:] {
			if string(Text([]byte(text), now)) != form {
				t.Errorf("%s differs from %s", text, equal[0])
			}
		}
	}
}
