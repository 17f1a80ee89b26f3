package rpc

import (
	"encoding/json"
	"reflect"

	"github.com/vmihailenco/msgpack/v5"
)

// Encoding says how the request and the answer of a [Method] become bytes.
type Encoding struct{ request, answer codec }

// The encodings.
var (
	JSON    = both(codec{json.Marshal, json.Unmarshal})
	Msgpack = both(codec{msgpack.Marshal, msgpack.Unmarshal})
	// Verbatim sends a string or a byte slice as it is. The type may have a name of its own.
	Verbatim = both(codec{marshalVerbatim, unmarshalVerbatim})
)

// AnsweredIn returns an encoding whose answers have another form than its requests.
func (e Encoding) AnsweredIn(other Encoding) Encoding { return Encoding{e.request, other.answer} }

func both(c codec) Encoding { return Encoding{c, c} }

// codec encodes values, and decodes into pointers.
type codec struct {
	marshal   func(value any) ([]byte, error)
	unmarshal func(body []byte, into any) error
}

func (c codec) encode(value any) ([]byte, error) {
	if _, none := value.(None); none {
		return nil, nil
	}
	return c.marshal(value)
}

func (c codec) decode(body []byte, into any) error {
	if _, none := into.(*None); none {
		return nil
	}
	return c.unmarshal(body, into)
}

func marshalVerbatim(value any) ([]byte, error) {
	return reflect.ValueOf(value).Convert(reflect.TypeFor[[]byte]()).Bytes(), nil
}

func unmarshalVerbatim(body []byte, into any) error {
	v := reflect.ValueOf(into).Elem()
	v.Set(reflect.ValueOf(body).Convert(v.Type()))
	return nil
}
