package eventjson

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func nested(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }

func FuzzIndent(f *testing.F) {
	for _, text := range []string{`1`, ` { "a\\" : [ ], "b\"[,:" : [1, {}, {"c": null}] }`, nested(maxIndented), nested(maxIndented + 3), nested(9000)} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		got := Indent(text)
		var compact, again, library bytes.Buffer
		if json.Compact(&compact, text) != nil {
			return
		}
		if err := json.Compact(&again, got); err != nil || again.String() != compact.String() {
			t.Fatalf("%s became %s: %v", text, got, err)
		}
		if bytes.Count(text, []byte("["))+bytes.Count(text, []byte("{")) <= maxIndented {
			if err := json.Indent(&library, compact.Bytes(), "", "  "); err != nil || library.String() != string(got) {
				t.Errorf("got %s, want %s: %v", got, &library, err)
			}
		}
		if len(got) > (2*maxIndented+2)*len(text) {
			t.Errorf("%d bytes became %d", len(text), len(got))
		}
	})
}

func TestOddPayloads(t *testing.T) {
	for payload, want := range map[string]string{
		"\"M\xc3\"":   `{"base64":"Ik3DIg=="}`,
		"\xff":        `{"base64":"/w=="}`,
		"M\x1b":       `"M\u001b"`,
		nested(9000):  nested(9000),
		nested(10000): `"` + nested(10000) + `"`,
		nested(10001): `"` + nested(10001) + `"`,
	} {
		if got := Payload([]byte(payload)); string(got) != want {
			t.Errorf("%.20q (%d bytes) became %.30s, want %.30s", payload, len(payload), got, want)
		}
	}
}
