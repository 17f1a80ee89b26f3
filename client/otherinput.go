package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/steady"
)

// The leader compares the inputs of two starts by their digests. It has no keys, and cannot tell a new field of a struct
// from a new entry of a map. So it refuses in doubt, and the client compares the inputs themselves.

// do makes the call of a start. If the leader has mistaken a repetition for another input, it calls again.
func (s *starting) do(ctx context.Context, what call, try attempt) error {
	refusal := s.client.do(ctx, what, try)
	if !errors.Is(refusal, ErrOtherInput) {
		return refusal
	}
	switch same, err := s.repeatsFirst(ctx); {
	case same:
		s.digest = history.UnknownInput
		return s.client.do(ctx, what, try)
	case err != nil && !errors.Is(err, ErrNotFound) && !errors.Is(err, ErrReplaced):
		return fmt.Errorf("%s: the run exists; compare its input: %w", what.what, err)
	}
	return refusal
}

// repeatsFirst reports whether the run with the ID was started with the same input. The error is [ErrReplaced] if it has
// continued as new, so that its first input is gone.
func (s *starting) repeatsFirst(ctx context.Context) (bool, error) {
	whole := *s.client
	whole.noPayloads = false
	in, err := whole.Status(ctx, s.id)
	if err != nil {
		return false, err
	}
	if keys, _ := envelope.Split(s.client.config.codec); keys != nil {
		in.Input, err = keys.Open(in.Input)
	}
	if err != nil || !s.hasInput(in.Input) {
		return false, err
	}
	_, err = s.client.only(in.Execution).Status(ctx, s.id)
	return err == nil, err
}

// hasInput reports whether a payload that is not encrypted has the input of the start. For a typed input, a field of a
// struct that one of them lacks is the same as a zero value.
func (s *starting) hasInput(other history.Payload) bool {
	c, now := s.client, s.client.config.now()
	_, codec := envelope.Split(c.config.codec)
	own, _, _ := c.steadyJSON(datum{s.input, s.value})
	if _, raw := s.value.(reprise.Raw); s.value != nil && !raw {
		if codec == reprise.JSON { // decoding may drop a field that has a value
			a, _ := steady.WithoutZeros(own, now)
			if b, _ := steady.WithoutZeros(other, now); !bytes.Equal(a, b) {
				return false
			}
		}
		v := reflect.New(reflect.TypeOf(s.value))
		if len(other) > 0 && codec.Decode(other, v.Interface()) != nil {
			return false
		}
		again, err := reprise.EncodePayload(codec, "", v.Elem().Interface())
		if err != nil {
			return false
		}
		other, _, _ = c.steadyJSON(datum{again, v.Elem().Interface()})
	}
	return bytes.Equal(steady.Text(own, now), steady.Text(other, now))
}
