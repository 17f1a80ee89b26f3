//go:build long

package httpapi

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
)

const markUTF8 = "\uFEFF"

func TestDecodeBody(t *testing.T) {
	for _, c := range []struct {
		body, charset string
		isJSON        bool
		want, fault   string
	}{
		{body: "Z\xfcrich \x80", charset: "ISO-8859-1", want: "Zürich €"},
		{body: "Z\xfcrich", charset: "Windows-1252", want: "Zürich"},
		{body: "\xa3\xf3d\x9f", charset: "windows-1250", want: "Łódź"},
		{body: "\xa4", charset: "iso-8859-15", want: "€"},
		{body: "Zürich", charset: "ISO-8859-1", want: "Zürich"},
		{body: "plain", charset: "unheard-of", want: "plain"},
		{body: `"Zürich"`, charset: "utf-16", isJSON: true, want: `"Zürich"`},
		{body: "a\x00b", want: "a\x00b"},
		{body: "", charset: "utf-16", want: ""},
		{body: "\x00N", charset: "utf-16", want: "一"},
		{body: "\xff\xfea\x00", charset: "windows-1252", want: "a"},
		{body: "Z\xfcrich", fault: "line 1, column 2: not UTF-8"},
		{body: "Z\xfcrich", charset: "utf-8", fault: "line 1, column 2"},
		{body: "a\x81", charset: "windows-1252", fault: "line 1, column 2: bytes that are no character"},
		{body: "\x82\xa0", charset: "Shift_JIS", want: "あ"},
		{body: "\x82", charset: "Shift_JIS", fault: "bytes that are no character"},
		{body: "\x82\xa0", charset: "unheard-of", fault: `charset "unheard-of" cannot be read`},
		{body: "`O", charset: "UTF16", want: "你"},
		{body: "\xff\xfe\x00\x001\x00\x00\x00", isJSON: true, fault: "UTF-32"},
		{body: "1\x002", isJSON: true, fault: "UTF-16 without a byte order mark"},
	} {
		got, err := decodeBody([]byte(c.body), c.charset, c.isJSON)
		if string(got) != c.want || (err == nil) != (c.fault == "") || err != nil && !strings.Contains(err.Error(), c.fault) {
			t.Errorf("%q as %q: got %q, %v; want %q %s", c.body, c.charset, got, err, c.want, c.fault)
		}
	}
	if _, err := decodeBody([]byte(strings.Repeat("\x80", history.MaxPayloadBytes/2)), "latin1", false); !errors.Is(err, errLargeBody) {
		t.Errorf("a body that grows beyond the limit: %v", err)
	}
}

// Any bytes give UTF-8 or an error, and each encoding of a text gives the same as the clean form.
func FuzzDecodeBody(f *testing.F) {
	f.Add("Zoë 😀", "utf-16")
	f.Add("\xff\xfea", "latin1")
	f.Fuzz(func(t *testing.T, text, charset string) {
		for _, isJSON := range []bool{false, true} {
			if got, err := decodeBody([]byte(text), charset, isJSON); err == nil && !utf8.Valid(got) {
				t.Errorf("%q as %q gives %q", text, charset, got)
			}
		}
		if !utf8.ValidString(text) || strings.ContainsAny(text, "\x00\ufeff\ufffe") {
			return // no text has these
		}
		encode := func(text string, order binary.AppendByteOrder) (body []byte) {
			for _, unit := range utf16.Encode([]rune(text)) {
				body = order.AppendUint16(body, unit)
			}
			return body
		}
		check := func(body []byte, charset string, isJSON bool, want string) {
			if got, err := decodeBody(body, charset, isJSON); string(got) != want || err != nil {
				t.Errorf("%q as %q: got %q, %v; want %q", body, charset, got, err, want)
			}
		}
		quoted, _ := json.Marshal(text) // a string always has a JSON form
		check([]byte(markUTF8+text), charset, false, text)
		for name, order := range map[string]binary.AppendByteOrder{"UTF-16LE": binary.LittleEndian, "UTF-16BE": binary.BigEndian} {
			check(encode(markUTF8+text, order), charset, false, text)
			check(encode(string(quoted), order), name, true, string(quoted))
			if body := encode(text, order); !strings.HasPrefix(string(body), markUTF8) {
				check(body, name, false, text)
			}
		}
	})
}
