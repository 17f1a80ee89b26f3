package jsonrules

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
)

func TestTagsMeanWhatTheyDoInJSON(t *testing.T) {
	tags := []string{
		"", "a", "-", "-,", "a b", "€", "नाम", "a'b", "'a'", `a\b`, "1'a", "a,omitempty", "a,omitempty ", "a, omitempty",
		"a,omitempty;b", "a,omitEmpty", "a,b=1,omitempty", ",inline", ",embed", "a,embed", "a,case:ignore,omitempty",
	}
	for _, text := range tags {
		for _, v := range []any{0, struct{ X int }{1}, &struct{ X int }{1}, map[string]int{"X": 1}, json.RawMessage(`{"X":1}`)} {
			f := reflect.StructField{Name: "F", Type: reflect.TypeOf(v), Tag: reflect.StructTag(fmt.Sprintf("json:%q", text))}
			outer := reflect.New(reflect.StructOf([]reflect.StructField{f})).Elem()
			outer.Field(0).Set(reflect.ValueOf(v))
			inner, _ := json.Marshal(v)

			tag := TagOf(f)
			want := fmt.Sprintf(`{"%s":%s}`, cmp.Or(tag.Name, f.Name), inner)
			if tag.Skip || tag.Has("omitempty") && v == any(0) {
				want = "{}"
			} else if tag.Embeds || tag.Rest {
				want = string(inner)
			}
			if got, err := json.Marshal(outer.Interface()); string(got) != want {
				t.Errorf("%T with the tag %q, read as %+v: got %s, %v; want %s", v, text, tag, got, err, want)
			}
		}
	}
}

func TestVerbatimKeepsTheBytesOfRawJSON(t *testing.T) {
	const raw = "\"<&\u2028\u2029\\u0041\""
	if got, err := MarshalVerbatim([]json.RawMessage{[]byte(raw), nil}); string(got) != "["+raw+",null]" {
		t.Errorf("got %q, %v", got, err)
	}
}
