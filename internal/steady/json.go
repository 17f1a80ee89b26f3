package steady

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
)

// JSON returns the steady form of JSON, or false if text is none. Besides the times, the form lacks what another sender
// may write differently: spaces, escapes, and the order of fields. No text is the same as null.
func JSON(text []byte, now time.Time) (form []byte, ok bool) {
	return (&reader{text: text, now: now}).all()
}

// WithoutZeros is like [JSON], but also leaves out fields with a zero value. They may be entries of maps.
func WithoutZeros(text []byte, now time.Time) (form []byte, ok bool) {
	return (&reader{text: text, now: now, dropsZeros: true}).all()
}

// Text returns the steady form of any payload.
func Text(text []byte, now time.Time) []byte {
	if form, ok := JSON(text, now); ok {
		return form
	}
	return withoutTimes([]byte{notJSON}, text, now)
}

// DigestOf returns the digest of an input that may be plain JSON.
func DigestOf(input history.Payload, now time.Time) history.InputDigest {
	if form, ok := JSON(input, now); ok {
		return history.DigestInput(nil, form)
	}
	return history.UnknownInput
}

const (
	// maxDepth is that of package json.
	maxDepth = 10_000
	// A longer text or object has only its hash in the form. So a form stays small, and no byte is copied for each level.
	maxInlineBytes = 256
	// These begin parts of a form, besides the first bytes of JSON values.
	hashed, notJSON = '#', '!'
)

// reader makes the form of JSON in one pass. Each start with a chosen ID needs one, and a decoder takes many times the
// time and memory. It accepts some malformed numbers and strings, whose bytes then count.
type reader struct {
	text       []byte // what is left
	now        time.Time
	dropsZeros bool
	malformed  bool

	form    []byte
	fields  [][2]int32 // where those of the open objects are in form
	scratch []byte
}

func (r *reader) all() (form []byte, ok bool) {
	if len(r.text) == 0 {
		return nil, true
	}
	r.form = make([]byte, 0, len(r.text)+16)
	zero := r.value(0)
	if r.skipSpace(); r.malformed || len(r.text) > 0 {
		return nil, false
	}
	if zero && (r.dropsZeros || string(r.form) == "null,") {
		return nil, true
	}
	return r.form, true
}

// value appends the form of the next value, and reports whether that is a zero value.
func (r *reader) value(depth int) (zero bool) {
	switch {
	case depth > maxDepth:
		r.malformed = true
		return false
	case r.take('{'):
		return r.object(depth)
	case r.take('['):
		r.form, zero = append(r.form, '['), true
		for ; r.hasMore(']', zero); zero = false {
			r.value(depth + 1)
		}
		r.form = append(r.form, ']')
		return zero
	case r.take('"'):
		text := r.restOfString()
		r.scratch = withoutTimes(r.scratch[:0], text, r.now)
		r.appendPart('"', r.scratch)
		return len(text) == 0
	}
	return r.scalar()
}

func (r *reader) object(depth int) (zero bool) {
	begin, outer := len(r.form), len(r.fields)
	for first := true; r.hasMore('}', first); first = false {
		from := len(r.form)
		r.expect('"')
		r.appendPart('"', r.restOfString())
		r.expect(':')
		if r.value(depth+1) && r.dropsZeros {
			r.form = r.form[:from]
		} else {
			r.fields = append(r.fields, [2]int32{int32(from), int32(len(r.form))})
		}
	}
	fields := r.fields[outer:]
	slices.SortFunc(fields, func(a, b [2]int32) int { return bytes.Compare(r.form[a[0]:a[1]], r.form[b[0]:b[1]]) })
	r.scratch = r.scratch[:0]
	for _, f := range fields {
		r.scratch = append(r.scratch, r.form[f[0]:f[1]]...)
	}
	r.form, r.fields = r.form[:begin], r.fields[:outer]
	r.appendPart('{', r.scratch)
	return len(fields) == 0
}

func (r *reader) appendPart(kind byte, part []byte) {
	if len(part) > maxInlineBytes {
		sum := sha256.Sum256(part)
		r.form = append(append(r.form, hashed, kind), sum[:]...)
	} else {
		r.form = append(binary.AppendUvarint(append(r.form, kind), uint64(len(part))), part...)
	}
}

// restOfString returns the text of a string whose first quote was taken.
func (r *reader) restOfString() []byte {
	end := bytes.IndexByte(r.text, '"')
	if end >= 0 && bytes.IndexByte(r.text[:end], '\\') < 0 {
		text := r.text[:end]
		r.text = r.text[end+1:]
		return text
	}
	for end = 0; end < len(r.text) && r.text[end] != '"'; end++ {
		if r.text[end] == '\\' {
			end++
		}
	}
	var text string
	if end >= len(r.text) || json.Unmarshal(slices.Concat([]byte{'"'}, r.text[:end+1]), &text) != nil {
		r.malformed, r.text = true, nil
		return nil
	}
	r.text = r.text[end+1:]
	return []byte(text)
}

func (r *reader) scalar() (zero bool) {
	size := 0
	for size < len(r.text) && r.text[size] > ' ' && r.text[size] != ',' && r.text[size] != ']' && r.text[size] != '}' {
		size++
	}
	word := r.text[:size]
	r.text = r.text[size:]
	switch string(word) {
	case "true":
	case "false", "null":
		zero = true
	default:
		if size == 0 || slices.ContainsFunc(word, func(c byte) bool { return c-'0' > 9 && strings.IndexByte("+-.eE", c) < 0 }) {
			r.malformed = true
		}
		whole, fraction, _ := bytes.Cut(word, []byte{'.'})
		if r.scratch = withoutTimes(r.scratch[:0], whole, r.now); len(r.scratch) != len(whole) {
			word = r.scratch
		} else if len(fraction) > 0 && !bytes.ContainsAny(fraction, "eE") {
			word = bytes.TrimSuffix(bytes.TrimRight(word, "0"), []byte{'.'})
		}
		zero = string(word) == "0"
	}
	r.form = append(append(r.form, word...), ',')
	return zero
}

// hasMore takes the end of an array or an object, or else the comma before its next item.
func (r *reader) hasMore(end byte, first bool) bool {
	if r.take(end) {
		return false
	}
	if !first {
		r.expect(',')
	}
	return !r.malformed
}

func (r *reader) expect(c byte) {
	if !r.take(c) {
		r.malformed = true
	}
}

// take skips c if that comes next.
func (r *reader) take(c byte) bool {
	if len(r.text) > 0 && r.text[0] <= ' ' {
		r.skipSpace()
	}
	if len(r.text) == 0 || r.text[0] != c {
		return false
	}
	r.text = r.text[1:]
	return true
}

func (r *reader) skipSpace() {
	r.text = bytes.TrimLeft(r.text, " \n\t\r")
}

// withoutTimes appends a text with a zero byte for each time.
func withoutTimes(out, text []byte, now time.Time) []byte {
	copied := 0
	for v := Next(text, 0); v.From < v.To; v = Next(text, v.To) {
		if _, isTime := v.TimeNear(now); isTime && v.Form != ID {
			out, copied = append(append(out, text[copied:v.From]...), 0), v.To
		}
	}
	return append(out, text[copied:]...)
}
