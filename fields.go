package reprise

import (
	"bytes"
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
	plan     *fields.Plan
	declared *fields.Declared
	what     string   // names the value in errors
	only     []string // the paths of the fields that count; nil: all do
}

func newFieldCheck(r *Registry, t reflect.Type, what string) *fieldCheck {
	if t == reflect.TypeFor[Outcome]() || !fields.In(t) { // leaders write an Outcome
		return nil
	}
	return fieldCheckOf(r.codec, t, what)
}

func fieldCheckOf(c Codec, t reflect.Type, what string) *fieldCheck {
	return &fieldCheck{codec: c, plan: fields.PlanOf(t), declared: fields.Declare(t, isCustom(c)), what: what}
}

// loss returns a *[PayloadError] if value lacks a field of the payload from which it was decoded, or if the codec has a
// transient error. renamed is set if the payload also lacks a field of the value.
func (c *fieldCheck) loss(stored history.Payload, value any, rule fields.Rule) (renamed bool, _ error) {
	if c == nil || len(stored) == 0 {
		return false, nil
	}
	if _, none := value.(None); !none && !isCustom(c.codec) && !c.plan.Scan(plainOf(c.codec, stored)).MayDrop {
		return false, nil
	}
	return c.lossInTrip(stored, value, rule)
}

// lossInTrip is the slow part of [fieldCheck.loss]. It works with any codec.
func (c *fieldCheck) lossInTrip(stored history.Payload, value any, rule fields.Rule) (renamed bool, _ error) {
	trip, err := roundTrip(c.codec, c.what, stored, value)
	if c.only != nil {
		trip = trip.Only(c.only)
	}
	field, lost := trip.Loss(rule, c.declared)
	if !lost {
		return false, err
	}
	missing, renamed := trip.AddedField()
	if !isCustom(c.codec) { // the plan also knows the fields that an encoding omits
		plain := plainOf(c.codec, stored)
		missing, renamed = c.plan.MissingBeside(plain, field), renamed || c.plan.Scan(plain).Stray != ""
	}
	return renamed, &PayloadError{c.what, unknownField(field, missing)}
}

// roundTrip encodes the value of a payload again. It returns only transient errors, and then a trip without a loss.
func roundTrip(c Codec, what string, stored history.Payload, value any) (trip fields.RoundTrip, _ error) {
	keys, codec := envelope.Split(c)
	if keys != nil {
		stored = keys.OpenIfPossible(stored)
	}
	err := recovered(func() error { // the codec may panic for other types than the value's
		again, err := EncodePayload(codecs.Unseen(codec), what, value)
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

// unknownField is [reason.Dropping] with names that fit into the last failure of an activity.
func unknownField(name, missing string) error {
	const maxBytes, maxOfBoth = 64, 90
	short := func(s string, n int) string { return strings.ToValidUTF8(history.Shorten(s, n), "?") }
	name = short(name, maxBytes)
	return reason.Dropping(name, short(missing, maxOfBoth-len(name)))
}

// dropsField reports whether an error is from [fieldCheck.loss], and not transient.
func dropsField(err error) bool { return codecs.ReasonOf(err).Code == reason.UnknownField }
