package httpapi

import (
	"bytes"
	"errors"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/userfile"
)

// decodeBody returns a body as UTF-8 without a byte order mark. charset is from its Content-Type, and may be empty.
// Its names mean what they mean in browsers.
//
// A byte order mark counts more than the charset. So does valid UTF-8: many clients declare ISO-8859-1 for whatever
// they send, and a text that really has this charset is hardly ever valid UTF-8.
func decodeBody(body []byte, charset string, isJSON bool) ([]byte, error) {
	name := strings.Replace(strings.ToLower(charset), "utf16", "utf-16", 1)
	isUTF16 := strings.HasPrefix(name, "utf-16")
	if isJSON { // it has ASCII characters, so it has zero bytes if and only if it is UTF-16
		isUTF16 = bytes.IndexByte(body, 0) >= 0
	}
	if !isUTF16 && utf8.Valid(body) {
		return bytes.TrimPrefix(body, []byte("\uFEFF")), nil
	}
	declared, unknown := htmlindex.Get(name)
	text, err := userfile.ReadIn(bytes.NewReader(body), declared, history.MaxPayloadBytes)
	switch {
	case errors.Is(err, userfile.ErrTooLarge):
		return nil, errLargeBody
	case err != nil && unknown != nil && name != "":
		return nil, invalid("the body is not UTF-8, and its charset %q cannot be read; send it as UTF-8", history.Shorten(charset, 64))
	case err != nil:
		return nil, invalid("read the body: %v, or name its charset in the header Content-Type", err)
	}
	return text, nil
}
