package encryption

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/userfile"
)

// ErrNoKey says that a payload is encrypted with a key that the codec lacks. The text has the ID of the key.
var ErrNoKey = envelope.ErrNoKey

// Option configures the codec.
type Option func(*options)

type options struct {
	plain reprise.Codec
}

// WithCodec sets the codec whose payloads are encrypted. The default is [reprise.JSON]. Use this option instead of
// a codec that wraps the encrypting one: that would hide the keys from the console, and leave the texts of errors readable.
func WithCodec(plain reprise.Codec) Option { return func(o *options) { o.plain = plain } }

// FromFile returns a codec with the keys of a file. It reads the file once.
func FromFile(name string, opts ...Option) (reprise.Codec, error) {
	text, err := userfile.ReadFile(name, envelope.MaxFileBytes)
	if err != nil && likeKey.MatchString(name) { // the error must not put it into a log
		return nil, errors.New("read the payload keys: want the name of a key file, not the key itself")
	}
	if err != nil {
		return nil, fmt.Errorf("read the payload keys: %w", err)
	}
	codec, err := newCodec(string(text), opts)
	if err != nil {
		return nil, fmt.Errorf("read the payload keys: %s: %w", name, err)
	}
	return codec, nil
}

// likeKey matches 32 bytes in base64.
var likeKey = regexp.MustCompile(`[A-Za-z0-9+/]{43}=`)

// FromText is like [FromFile] for the content of a key file, for example from a store of secrets.
func FromText(text string, opts ...Option) (reprise.Codec, error) {
	codec, err := newCodec(text, opts)
	if err != nil {
		return nil, fmt.Errorf("read the payload keys: %w", err)
	}
	return codec, nil
}

func newCodec(text string, opts []Option) (reprise.Codec, error) {
	o := options{plain: reprise.JSON}
	for _, opt := range opts {
		opt(&o)
	}
	if o.plain == nil {
		return nil, errors.New("the codec of WithCodec is nil")
	}
	keys, err := envelope.Parse(text)
	if err != nil {
		return nil, err
	}
	return &envelope.Codec{Keys: keys, Plain: o.plain}, nil
}
