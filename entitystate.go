package reprise

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/guard"
)

// takeState gives the operation a decoded state of its own.
func (r *EntityRun) takeState(e *EntityContext) (err error) {
	s := e.state
	e.unfit = history.UnfitState
	if e.value, r.value = r.value, nil; e.value == nil && s.value != nil {
		e.value = r.code.plan.CopyAgain(s.value)
	}
	if e.value == nil {
		if e.value, err = r.code.decode(s.data); err != nil {
			return err
		}
	}
	if s.value == nil && s.exists() {
		// A copy differs if the stored bytes have what an encoding would omit, such as an empty list.
		if copied := r.code.copy(e.value); copied != nil && reflect.DeepEqual(copied, e.value) {
			s.value = copied
		}
	}
	best, older := r.info.Fit == history.FitBest, r.info.Older && r.info.Fit != history.FitAny
	if !s.exists() || s.own || s == r.whole || !best && !older && r.code.fields == nil {
		return nil
	}
	e.unfit = history.UnfitSecondChoice
	var renamed bool
	if renamed, e.loss = r.code.lossOf(s.data, valueAt(e.value), older); e.loss == nil && s.value != nil {
		r.whole = s
	}
	if best {
		return e.loss
	}
	if renamed || errors.Is(e.loss, ErrTransient) {
		return e.refuseLoss() // after a renaming, even an operation that only reads would see a wrong value
	}
	return nil
}

// keepState takes the state that an operation has left. The operation fails if that would park the entity.
func (r *EntityRun) keepState(e *EntityContext) error {
	if e.deleted && dropsField(e.loss) && strings.EqualFold(e.operation, DeleteOperation) {
		return nil // it is meant to lose all fields
	}
	if e.deleted {
		return e.refuseLoss()
	}
	if e.state.value == nil || e.rewrite {
		return r.encodeState(e)
	}
	switch copied := r.code.copy(e.value); {
	case copied == nil:
	case !reflect.DeepEqual(copied, e.state.value):
		e.state, e.encoded = &entityState{value: copied, own: true}, true
		return e.refuseLoss()
	case e.state.own:
		return nil
	case !r.code.shape.Decodes: // see [EntityCode.renewed]
		r.keepUnchanged(e, e.state.data)
		return nil
	}
	return r.encodeState(e)
}

// encodeState is the part of keepState that works with any codec and any value. It encodes the state, and decodes it for
// the next operation.
func (r *EntityRun) encodeState(e *EntityContext) error {
	stored, err := r.code.payload(e.state)
	if err != nil {
		return err
	}
	state, err := r.code.encode(e.value)
	if errors.Is(err, fields.ErrLostField) { // the type is wrong, and not the operation
		e.unfit = history.UnfitState
	}
	if err != nil || stored != nil && bytes.Equal(state, stored) {
		return err
	}
	if r.value, err = r.code.decode(state); err != nil {
		return err
	}
	// Other bytes need not be another value: the codec may encrypt, or the stored ones have unknown fields.
	if stored != nil && !r.rewritten && !e.rewrite {
		e.unfit = history.UnfitState
		before, err := r.code.decode(stored)
		if err != nil {
			return err
		}
		if e.unfit = 0; reflect.DeepEqual(before, r.value) || reflect.DeepEqual(before, e.value) {
			if r.value = nil; !r.info.Older && e.loss == nil {
				if stored, err = r.code.renewed(stored, state); err != nil {
					return err
				}
			}
			r.keepUnchanged(e, stored)
			return nil
		}
	}
	e.state, e.encoded = &entityState{data: state, own: true}, true
	return e.refuseLoss()
}

// keepUnchanged sets the bytes to store after an operation that has changed nothing.
func (r *EntityRun) keepUnchanged(e *EntityContext, data history.Payload) {
	if data = r.code.underPresentKey(data); !bytes.Equal(data, e.state.data) {
		e.state = &entityState{data: data}
	}
}

// hasChanged reports whether a successful operation has changed the state. One that only reads a new entity has not.
func (e *EntityContext) hasChanged() bool {
	if e.exists {
		return e.deleted || e.encoded
	}
	return !e.deleted && e.encoded && !reflect.ValueOf(e.value).Elem().IsZero()
}

// refuseLoss leaves the operation to other code if this one does not know all of the state. Leaders may overrule a second
// choice after a time, but never an unfit state.
func (e *EntityContext) refuseLoss() error {
	switch {
	case dropsField(e.loss):
		e.unfit = history.UnfitState
	case e.loss != nil:
		e.unfit = history.UnfitSecondChoice
	}
	return e.loss
}

// renewed returns what to store after an operation that has changed nothing. again is the new encoding of the stored
// value. Users touch each entity before they remove a migration or an old key, so these two must be stored.
func (c *EntityCode) renewed(stored, again history.Payload) (history.Payload, error) {
	keys, plain := envelope.Split(c.codec)
	if plain == JSON && !c.shape.Decodes {
		return stored, nil
	}
	mayHaveKeys := keys == nil && plain != JSON
	result := stored
	if (mayHaveKeys || c.shape.Decodes) && len(again) >= len(stored) { // all that a codec tells if it needs a type
		result = again
	}
	var err error
	guard.Run(func() { // the codec may panic for other types than the state's
		var before, after any
		if before, err = DecodePayload[any](c.codec, c.what, stored); err != nil {
			return
		}
		if after, err = DecodePayload[any](c.codec, c.what, again); err != nil {
			return
		}
		trip := fields.RoundTrip{Before: before, After: after}
		if result = stored; trip.AddsValue(fields.Declare(c.state, plain != JSON)) {
			result = again
			return
		}
		if !mayHaveKeys {
			return
		}
		if _, lost := trip.Loss(fields.NonNull, nil); !lost {
			result = again
		}
		// A codec may treat raw JSON in another way than the state's type, for example leave it unencrypted.
		var raw history.Payload
		if raw, err = c.recoded(again, after); len(raw) != len(again) {
			return
		}
		sameBytes := bytes.Equal(raw, again)
		if raw, err = c.recoded(stored, before); raw != nil && (sameBytes || bytes.Equal(result, stored)) {
			result = raw
		}
	}, nil)
	if errors.Is(err, ErrTransient) {
		return stored, err
	}
	return result, nil
}

// recoded passes a state through the user's codec with its unknown fields, if that codec wraps JSON. Otherwise it
// returns nil. untyped is its value.
func (c *EntityCode) recoded(state history.Payload, untyped any) (history.Payload, error) {
	text, err := DecodePayload[json.RawMessage](c.codec, c.what, state)
	if err != nil {
		return nil, err
	}
	again, err := EncodePayload(c.codec, c.what, text)
	if err != nil {
		return nil, err
	}
	if after, err := DecodePayload[any](c.codec, c.what, again); err != nil || !reflect.DeepEqual(untyped, after) {
		return nil, err
	}
	return again, nil
}

// underPresentKey returns the same state with the key that package encryption uses now. So any operation helps
// to retire an old key.
func (c *EntityCode) underPresentKey(state history.Payload) history.Payload {
	keys, _ := envelope.Split(c.codec)
	if keys == nil || envelope.KeyID(state) == keys.Encrypting() {
		return state
	}
	plain, err := keys.Open(state)
	if err != nil { // the type does not use the codec
		return state
	}
	return keys.Seal(plain)
}

// lossOf is [fieldCheck.loss] for a state. If the type has no fields to check, the loss only makes this code a second choice.
func (c *EntityCode) lossOf(state history.Payload, value any, older bool) (renamed bool, loss error) {
	rule := fields.NonEmpty
	if older {
		rule = fields.NonNull
	}
	if c.fields != nil {
		return c.fields.loss(state, value, rule)
	}
	trip, err := roundTrip(c.codec, c.what, state, value)
	switch field, lost := trip.Loss(rule, nil); {
	case !lost:
		return false, err
	case trip.Opaque || trip.None:
		return false, errors.New("the code does not know a part of the state")
	default:
		_, renamed = trip.AddedField()
		return renamed, fmt.Errorf("the code does not know field %q of the state", field)
	}
}
