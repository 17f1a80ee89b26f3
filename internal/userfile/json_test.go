package userfile

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestPlaceJSON(t *testing.T) {
	for text, want := range map[string]string{
		"[“Oslo”]":         `line 1, column 2: invalid character '“' (JSON needs plain quotes: ")`,
		"[1,\u00a02]":      `line 1, column 4: invalid character '\u00a0' looking for beginning of value`,
		"{'a': 1}":         "(JSON needs double quotes)",
		"```json\n1\n```":  "(remove this fence of Markdown)",
		"[\n// cities\n1]": "(JSON has no comments)",
		"[1,\n]":           "(remove the comma before it)",
		"[1}":              "after array element",
		`["a#`:             "unexpected end of JSON input",
		"":                 "unexpected end of JSON input",
	} {
		if err := PlaceJSON(json.Unmarshal([]byte(text), new(any)), []byte(text)); !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
