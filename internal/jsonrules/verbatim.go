package jsonrules

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
)

var verbatim = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsontext.EscapeForHTML(false), jsontext.EscapeForJS(false))

// MarshalVerbatim is like [json.Marshal], but escapes only what JSON requires. So compact JSON inside v keeps its
// bytes. A [json.Encoder] cannot do that: it always escapes U+2028 and U+2029.
func MarshalVerbatim(v any) ([]byte, error) { return jsonv2.Marshal(v, verbatim) }
