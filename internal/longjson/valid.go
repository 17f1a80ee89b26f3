package longjson

import (
	"bytes"
	"encoding/json"
	"slices"
)

// maxDepth is how many levels encoding/json accepts.
const maxDepth = 10000

// Valid is like [json.Valid]. The text must also stay valid in a document that has this many levels around it.
func Valid(data []byte, levels int) bool {
	rest := withoutLongStrings(data)
	return json.Valid(rest) && hasRoom(rest, levels)
}

// Compact returns a text without its spaces, like [json.Compact], if it is [Valid]. If it has none, that is data itself.
func Compact(data []byte, levels int) (_ []byte, valid bool) {
	var out bytes.Buffer
	rest := withoutLongStrings(data)
	switch {
	case json.Compact(&out, rest) != nil || !hasRoom(rest, levels):
		return nil, false
	case out.Len() == len(rest):
		return data, true
	case len(rest) != len(data):
		out.Reset()
		_ = json.Compact(&out, data) // it is valid
	}
	return out.Bytes(), true
}

// withoutLongStrings returns data, or a shorter text that has the same errors, levels and spaces.
func withoutLongStrings(data []byte) []byte {
	if len(data) >= minBytes {
		if rest, texts := lift(data, longBytes); len(texts) > 0 {
			return rest
		}
	}
	return data
}

// hasRoom reports whether valid JSON stays so within further levels.
func hasRoom(data []byte, levels int) bool {
	open, end := []byte("["), []byte("]")
	return levels == 0 || bytes.Count(data, open)+bytes.Count(data, []byte("{"))+levels <= maxDepth ||
		json.Valid(slices.Concat(bytes.Repeat(open, levels), data, bytes.Repeat(end, levels)))
}
