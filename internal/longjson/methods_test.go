package longjson

import (
	"encoding/json/jsontext"
	"strings"
	"testing"
)

type streamed string

func (*streamed) UnmarshalJSONFrom(d *jsontext.Decoder) error { return d.SkipValue() }

func TestMethodOfVersion2SeesNoMarker(t *testing.T) {
	if unmarshalLifted([]byte(`["`+strings.Repeat("x", longBytes)+`"]`), new([]streamed), longBytes) {
		t.Error("a string was lifted")
	}
}
