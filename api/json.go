package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/jsonrules"
)

const (
	// maxFieldBytes limits a request apart from its payload. A decoded list of empty objects takes many times its size.
	maxFieldBytes = 1 << 20
	// maxValueBytes is the size of the largest payload in base64.
	maxValueBytes = history.MaxPayloadBytes/3*4 + 4
)

// Encode returns the JSON of a request or an answer.
func Encode(message any) ([]byte, error) { return jsonrules.MarshalVerbatim(message) }

// MaxRequestBytes returns how large the JSON of a request may be.
func (o *Operation) MaxRequestBytes() int {
	if hasPayloads(o.Request) {
		return maxFieldBytes + maxValueBytes
	}
	return maxFieldBytes
}

// DecodeRequest returns a request of the operation's type. Empty data is a request without fields. An unknown field is
// an error: it is a typo, or a wish that this release would ignore. Errors: [ErrInvalid], [ErrTooLarge].
func (o *Operation) DecodeRequest(data []byte) (any, error) {
	if len(data) > o.MaxRequestBytes() {
		return nil, fmt.Errorf("%w: the request has %d bytes; %s takes at most %d", ErrTooLarge, len(data), o.Name, o.MaxRequestBytes())
	}
	request := reflect.New(o.Request)
	err := DecodeFromGRPC(data, request.Interface(), decodeStrictly)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = wrongType(wrong)
	} else if err != nil || hasOwnDecoding(o.Request) {
		err = cmp.Or(unknownField(data, o.Request), err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: read the request of %s: %w", ErrInvalid, o.Name, err)
	}
	return request.Elem().Interface(), nil
}

func decodeStrictly(data []byte, into any) error {
	if !utf8.Valid(data) { // the decoder would change names in silence
		return errors.New("it is not UTF-8")
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil && err != io.EOF {
		return err
	}
	if _, err := d.Token(); err != io.EOF {
		return errors.New("more text follows the object")
	}
	return nil
}
