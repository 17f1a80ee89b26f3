package steady

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
)

// maxParsedBytes is the size up to which JSON is parsed, which takes many times that memory. Of larger JSON, only the
// spaces are removed.
const maxParsedBytes = 256 << 10

// JSON returns the steady form of JSON, or false if text is none. Besides the times, the form lacks what another sender or
// release may write differently: spaces, the order of fields, and fields with a zero value.
func JSON(text []byte, now time.Time) (form []byte, ok bool) { return formOf(text, now, false) }

func formOf(text []byte, now time.Time, keepZeros bool) (form []byte, ok bool) {
	if len(text) == 0 {
		return nil, true
	}
	var compact bytes.Buffer
	if json.Compact(&compact, text) != nil {
		return nil, false
	}
	if compact.Len() > maxParsedBytes {
		return withoutTimes(compact.Bytes(), now), true
	}
	var value any
	d := json.NewDecoder(&compact)
	if d.UseNumber(); d.Decode(&value) != nil {
		return nil, false
	}
	return appendValue(nil, value, now, keepZeros), true
}

// Text returns the steady form of any payload. Unlike [JSON], it keeps zero values, because a field may be the key of a map.
func Text(text []byte, now time.Time) []byte {
	if form, ok := formOf(text, now, true); ok {
		return form
	}
	return withoutTimes(text, now)
}

// DigestOf returns the digest of an input that may be plain JSON.
func DigestOf(input history.Payload, now time.Time) history.InputDigest {
	if form, ok := JSON(input, now); ok {
		return history.DigestInput(nil, form)
	}
	return history.UnknownInput
}

// appendValue appends nothing for a zero value, unless keepZeros is set.
func appendValue(form []byte, value any, now time.Time, keepZeros bool) []byte {
	begin := len(form)
	switch v := value.(type) {
	case bool:
		if v {
			form = append(form, "true"...)
		}
	case json.Number:
		form = appendNumber(form, string(v), now)
	case string:
		if v != "" {
			form = strconv.AppendQuote(form, string(withoutTimes([]byte(v), now)))
		}
	case []any:
		if len(v) > 0 {
			form = append(form, '[')
			for _, item := range v {
				form = append(appendValue(form, item, now, keepZeros), ',')
			}
			form = append(form, ']')
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			named := strconv.AppendQuote(append(form, '{'), name)
			if field := appendValue(named, v[name], now, keepZeros); len(field) > len(named) {
				form = field
			}
		}
		if len(form) > begin {
			form = append(form, '}')
		}
	}
	if keepZeros && len(form) == begin {
		return fmt.Appendf(form, "<%T>", value) // each type has one zero value
	}
	return form
}

func appendNumber(form []byte, number string, now time.Time) []byte {
	whole, fraction, _ := strings.Cut(number, ".")
	if bare := withoutTimes([]byte(whole), now); len(bare) != len(whole) {
		return append(form, bare...)
	}
	if strings.Trim(fraction, "0") == "" {
		number = whole
	} else if !strings.ContainsAny(fraction, "eE") {
		number = strings.TrimRight(number, "0")
	}
	if number == "0" {
		return form
	}
	return append(form, number...)
}

// withoutTimes returns a text with a zero byte for each time.
func withoutTimes(text []byte, now time.Time) []byte {
	var out []byte
	copied := 0
	for v := Next(text, 0); v.From < v.To; v = Next(text, v.To) {
		if _, isTime := v.TimeNear(now); isTime && v.Form != ID {
			out, copied = append(append(out, text[copied:v.From]...), 0), v.To
		}
	}
	if copied == 0 {
		return text
	}
	return append(out, text[copied:]...)
}
