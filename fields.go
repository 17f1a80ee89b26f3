package reprise

import (
	"bytes"
	"errors"
	"reflect"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/reason"
)

// Code refuses an input or a state of which it would drop a field. The code itself checks that,
// because only it has the codec and the type. So it needs no knowledge of other releases, and no setting of a node.

// fieldCheck looks for the fields that a type drops. A nil one finds none.
type fieldCheck struct {
	codec    Codec
	declared *fields.Declared
	what     string   // names the value in errors
	only     []string // the paths of the fields that count; nil: all do
}

func newFieldCheck(r *Registry, t reflect.Type, what string) *fieldCheck {
	if t == reflect.TypeFor[Outcome]() || !fields.In(t) { // leaders write an Outcome
		return nil
	}
	return &fieldCheck{codec: r.codec, declared: fields.Declare(t, isCustom(r.codec)), what: what}
}

// ruleFor says how the input of a call is checked.
func ruleFor(call any) fields.Rule {
	if run, ok := call.(*OrchestrationCall); ok && run.h.Quiet() {
		return fields.OnReplay
	}
	return fields.NonEmpty
}

// loss returns a *[PayloadError] if value lacks a field of the payload from which it was decoded, or if the codec has a
// transient error. renamed is set if the payload also lacks a field of the value.
func (c *fieldCheck) loss(stored history.Payload, value any, rule fields.Rule) (renamed bool, _ error) {
	if c == nil || len(stored) == 0 {
		return false, nil
	}
	trip, err := roundTrip(c.codec, c.what, stored, value)
	if c.only != nil {
		trip = trip.Only(c.only)
	}
	field, lost := trip.Loss(rule, c.declared)
	if !lost {
		return false, err
	}
	why := reason.UnknownField.With(strings.ToValidUTF8(history.Shorten(field, maxFieldBytes), "?"))
	return trip.AddsField(), &PayloadError{c.what, why.Mark(errors.New(why.Text()))}
}

// roundTrip encodes the value of a payload again. It returns only transient errors, and then a trip without a loss.
func roundTrip(c Codec, what string, stored history.Payload, value any) (trip fields.RoundTrip, _ error) {
	keys, codec := envelope.Split(c)
	if keys != nil {
		stored = keys.OpenIfPossible(stored)
	}
	err := recovered(func() error { // the codec may panic for other types than the value's
		again, err := EncodePayload(codec, what, value)
		if err != nil || bytes.Equal(again, stored) {
			return err
		}
		trip.Shorter, trip.None = len(again) < len(stored), again == nil
		if trip.Before, err = DecodePayload[any](codec, what, stored); err == nil {
			trip.After, err = DecodePayload[any](codec, what, again)
		}
		return err
	})
	if codecs.IsTransient(err) {
		return fields.RoundTrip{}, err
	}
	trip.Opaque = err != nil
	return trip, nil
}

// maxFieldBytes bounds the name of a field in an error.
const maxFieldBytes = 64

// dropsField reports whether an error is from [fieldCheck.loss], and not transient.
func dropsField(err error) bool { return codecs.ReasonOf(err).Code == reason.UnknownField }
