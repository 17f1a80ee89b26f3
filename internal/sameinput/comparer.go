package sameinput

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"reflect"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/oneof"
)

// Comparer implements [engine.LocalInput]. It decodes both payloads, so what a codec leaves out makes no difference.
type Comparer struct {
	In      reflect.Type
	Codec   envelope.AnyCodec
	JSON    envelope.AnyCodec // reprise.JSON, to tell it from the codecs of users
	Uncoded bool              // the codec does not encode this type
}

// Type implements engine.Inputs.
func (c Comparer) Type() any { return c.In }

// Hash implements engine.Inputs.
func (c Comparer) Hash(p history.Payload) (hash uint64, ok bool, err error) {
	if c.Uncoded || len(p) == 0 {
		return 0, false, nil
	}
	v := reflect.New(c.In)
	err = c.decode(p, v.Interface())
	if err != nil && (codecs.Of(c.Codec).Codec == c.JSON && !p.Encrypted() || c.decode(p, new(any)) == nil) {
		// It has another type, unless the codec has only failed for a moment.
		if v = reflect.New(c.In); c.decode(p, v.Interface()) != nil {
			return 0, false, nil
		}
	} else if err != nil {
		return 0, false, err
	}
	return hashValue(v.Elem(), hashDepth), true, nil
}

// Equal implements engine.Inputs.
func (c Comparer) Equal(a, b history.Payload) (bool, error) {
	x, y := reflect.New(c.In), reflect.New(c.In)
	err := cmp.Or(c.decode(a, x.Interface()), c.decode(b, y.Interface()))
	return err == nil && comparison{}.equal(x.Elem(), y.Elem()), err
}

func (c Comparer) decode(p history.Payload, into any) (err error) {
	defer asError(&err)
	keys, plain := envelope.Split(c.Codec)
	if plain != c.JSON {
		return c.Codec.Decode(p, into)
	}
	if p, err = keys.Open(p); err != nil {
		return err
	}
	return oneof.Unmarshal(p, into, unmarshalExactly)
}

// unmarshalExactly decodes JSON without a loss. The receiver may have another type. So a field or a digit that the
// sender's type would lose is a difference.
func unmarshalExactly(p []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(p))
	d.UseNumber()
	d.DisallowUnknownFields()
	return d.Decode(into)
}

// Plain returns an input without the encryption of package encryption.
func (c Comparer) Plain(p history.Payload) history.Payload {
	if keys, _ := envelope.Split(c.Codec); keys != nil && p.Encrypted() {
		if plain, err := keys.Open(p); err == nil { // or it is a raw input that somebody else has encrypted
			return plain
		}
	}
	return p
}

// IsPlain reports whether [Comparer.Plain] gives JSON, or bytes that no codec has made.
func (c Comparer) IsPlain() bool {
	if c.Uncoded {
		return c.In.Kind() != reflect.Struct // an outcome has encrypted parts
	}
	_, plain := envelope.Split(c.Codec)
	return plain == c.JSON
}

// AsJSON returns the value of an input as JSON, whichever codec has encoded it.
func (c Comparer) AsJSON(p history.Payload) (text []byte, err error) {
	if c.Uncoded {
		return nil, errors.ErrUnsupported
	}
	v := reflect.New(c.In).Interface()
	if err := c.decode(p, v); err != nil {
		return nil, err
	}
	defer asError(&err)
	return json.Marshal(v)
}

// EncodesAlike reports whether the value of a plain input gets the same bytes again. A field that encrypts itself does not.
func (c Comparer) EncodesAlike(p history.Payload) bool {
	if c.Uncoded {
		return true
	}
	again, err := c.AsJSON(p)
	return err == nil && bytes.Equal(again, c.Plain(p))
}

// asError is deferred. A codec may not expect the payload or the type.
func asError(err *error) {
	if v := recover(); v != nil {
		*err = errors.New("panic: " + guard.Text(v))
	}
}
