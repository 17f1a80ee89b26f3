package steady

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestWhichInputsDiffer(t *testing.T) {
	now, long := time.Unix(1_800_000_000, 0), `"`+strings.Repeat("x", 300_000)+`"`
	for _, c := range []struct {
		a, b   string
		differ bool
	}{
		{`{"a":1,"b":"x"}`, `{ "b": "\u0078", "a": 1.0 }`, false},
		{`{"a":1}`, `{"a":1,"new":"","more":{"n":0,"all":[]},"on":false,"p":null}`, true},
		{`{"a":0}`, `{"b":0}`, true},
		{`{"a":` + long + `,"b":{"c":1,"d":"\""}}`, `{"b":{"d":"\u0022","c":1},"a":` + long + `}`, false},
		{`{"a":` + long + `}`, `{"a":"y` + long[1:] + `}`, true},
		{`["a","b"]`, `["ab"]`, true},
		{`[[1],2]`, `[[1,2]]`, true},
		{`10.0`, `1.0`, true},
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

func TestFormWithoutZeros(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	want, _ := WithoutZeros([]byte(`{"a":1}`), now)
	for text, same := range map[string]bool{
		`{"a":1,"new":"","more":{"n":0.0,"all":[]},"on":false,"p":null}`: true,
		`{"a":1,"new":[0]}`: false, `{"a":1,"on":true}`: false, `{"a":0}`: false,
	} {
		if got, _ := WithoutZeros([]byte(text), now); bytes.Equal(got, want) != same {
			t.Errorf("%s is the same: %t", text, !same)
		}
	}
}

// All JSON has a form, which does not depend on spaces.
func FuzzJSON(f *testing.F) {
	for _, text := range []string{
		`{"b":[1.50,-0,1e3,true,null],"a":{"<\\":"\ud83d\ude00"}}`, ` [ ] `, `{"a"}`, `[1,]`, `"\`, `{"a":1`, `1.`, strings.Repeat("[", 2*maxDepth),
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		now := time.Unix(1_800_000_000, 0)
		form, ok := JSON(text, now)
		var indented bytes.Buffer
		if json.Indent(&indented, text, "", " ") != nil {
			return
		}
		if again, _ := JSON(indented.Bytes(), now); !ok || !bytes.Equal(form, again) {
			t.Errorf("%q has the form %q (%t), and with spaces %q", text, form, ok, again)
		}
	})
}

func BenchmarkDigestOf(b *testing.B) {
	const row = `{"sku":"A-1042","name":"Blue mug","count":3,"cents":1250,"gift":false,"at":"2027-01-05T11:00:00Z"}`
	for _, size := range []int{100, 100_000, 8_000_000} {
		for shape, input := range map[string]history.Payload{
			"rows": history.Payload("[" + strings.Repeat(row+",", size/100-1) + row + "]"),
			"text": history.Payload(`"` + strings.Repeat("Lorem ip. ", size/10) + `"`),
		} {
			b.Run(fmt.Sprint(shape, size), func(b *testing.B) {
				b.ReportAllocs()
				for now := time.Now(); b.Loop(); {
					DigestOf(input, now)
				}
			})
		}
	}
}
