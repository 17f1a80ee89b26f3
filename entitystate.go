package reprise

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/guard"
)

// takeState gives the operation a decoded state of its own.
func (r *EntityRun) takeState(e *EntityContext) (err error) {
	if e.value, r.value = r.value, nil; e.value != nil {
		return nil
	}
	e.unfit = history.UnfitState
	if e.value, err = r.code.decode(e.state); err != nil {
		return err
	}
	best, older := r.info.Fit == history.FitBest, r.info.Older && r.info.Fit != history.FitAny
	if e.state == nil || r.rewritten || !best && !older && r.code.fields == nil {
		return nil
	}
	e.unfit = history.UnfitSecondChoice
	var renamed bool
	if r.code.fields != nil {
		renamed, e.loss = r.code.fields.loss(e.state, reflect.ValueOf(e.value).Elem().Interface(), older)
	} else {
		renamed, e.loss = r.code.lossOf(e.state, e.value, older)
	}
	if best {
		return e.loss
	}
	if renamed || errors.Is(e.loss, ErrTransient) {
		return e.refuseLoss() // after a renaming, even an operation that only reads would see a wrong value
	}
	return nil
}

// keepState encodes the state after an operation, and decodes it for the next one. So an operation
// fails if it leaves a state that would park the entity.
func (r *EntityRun) keepState(e *EntityContext) error {
	if e.deleted && dropsField(e.loss) && strings.EqualFold(e.operation, DeleteOperation) {
		return nil // it is meant to lose all fields
	}
	if e.deleted {
		return e.refuseLoss()
	}
	state, err := r.code.encode(e.value)
	if err != nil || e.state != nil && bytes.Equal(state, e.state) {
		return err
	}
	if r.value, err = r.code.decode(state); err != nil {
		return err
	}
	// Other bytes need not be another value: the codec may encrypt, or the stored ones have unknown fields.
	if e.state != nil && !r.rewritten && !e.rewrite {
		e.unfit = history.UnfitState
		before, err := r.code.decode(e.state)
		if err != nil {
			return err
		}
		if e.unfit = 0; reflect.DeepEqual(before, r.value) || reflect.DeepEqual(before, e.value) {
			if r.value = nil; !r.info.Older && e.loss == nil {
				if e.state, err = r.code.renewed(e.state, state); err != nil {
					return err
				}
			}
			e.state = r.code.underPresentKey(e.state)
			return nil
		}
	}
	e.state, e.encoded = state, true
	return e.refuseLoss()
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
	what := fmt.Sprintf("state of entity %q", c.name)
	result := stored
	if (mayHaveKeys || c.shape.Decodes) && len(again) >= len(stored) { // all that a codec tells if it needs a type
		result = again
	}
	var err error
	guard.Run(func() { // the codec may panic for other types than the state's
		var before, after any
		if before, err = DecodePayload[any](c.codec, what, stored); err != nil {
			return
		}
		if after, err = DecodePayload[any](c.codec, what, again); err != nil {
			return
		}
		if result = stored; hasNewValue(before, after) {
			result = again
			return
		}
		if !mayHaveKeys {
			return
		}
		if _, lost := missingField(after, before, func(v any) bool { return v != nil }, nil); !lost {
			result = again
		}
		// A codec may treat raw JSON in another way than the state's type, for example leave it unencrypted.
		var raw history.Payload
		if raw, err = c.recoded(what, again, after); len(raw) != len(again) {
			return
		}
		sameBytes := bytes.Equal(raw, again)
		if raw, err = c.recoded(what, stored, before); raw != nil && (sameBytes || bytes.Equal(result, stored)) {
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
func (c *EntityCode) recoded(what string, state history.Payload, untyped any) (history.Payload, error) {
	text, err := DecodePayload[json.RawMessage](c.codec, what, state)
	if err != nil {
		return nil, err
	}
	again, err := EncodePayload(c.codec, what, text)
	if err != nil {
		return nil, err
	}
	if after, err := DecodePayload[any](c.codec, what, again); err != nil || !reflect.DeepEqual(untyped, after) {
		return nil, err
	}
	return again, nil
}

// hasNewValue reports whether decoding has made a value that the stored state lacks, as a migration does. Code that
// merely does not know a field makes none. Both are decoded without a type.
func hasNewValue(stored, again any) bool {
	had, fields := fieldsOf(stored), fieldsOf(again)
	switch {
	case again == nil:
		return false
	case stored != nil && reflect.TypeOf(stored) != reflect.TypeOf(again):
		return true
	case fields == nil && stored == nil:
		return !isEmpty(again) && again != time.Time{}.Format(time.RFC3339)
	case fields == nil:
		return !reflect.DeepEqual(stored, again)
	}
	for name, value := range fields {
		if hasNewValue(had[name], value) {
			return true
		}
	}
	return false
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

// lossOf says what the encoding of value lacks of the state from which it was decoded; nil if nothing. That happens
// to a field that only another release knows. renamed is set if the state also lacks a field of the encoding.
// With wary, it assumes a loss where it cannot be sure. It also returns a transient error of the codec.
func (c *EntityCode) lossOf(state history.Payload, value any, wary bool) (renamed bool, loss error) {
	again, err := c.encode(value)
	if err == nil && bytes.Equal(again, state) {
		return false, nil
	}
	var before, after any
	what := fmt.Sprintf("state of entity %q", c.name)
	if err == nil {
		before, err = DecodePayload[any](c.codec, what, state)
	}
	if err == nil {
		after, err = DecodePayload[any](c.codec, what, again)
	}
	if errors.Is(err, ErrTransient) {
		return false, err
	}
	if err != nil || again == nil {
		if wary && len(again) < len(state) { // all that a codec tells if it needs a type, as gob does
			return false, errors.New("the code does not know a part of the state")
		}
		return false, nil
	}
	// Even a zero may differ from a missing field: other code may have a pointer there, or a default.
	field, lost := missingField(after, before, func(v any) bool { return wary && v != nil || !isEmpty(v) }, nil)
	if !lost {
		return false, nil
	}
	_, renamed = missingField(before, after, func(any) bool { return true }, nil)
	return renamed, fmt.Errorf("the code does not know field %q of the state", field)
}

// missingField looks for a field at any depth of whole that part lacks, and whose value counts. Both are decoded
// without a type. It returns the first by name, and no path, because the keys of maps may be secret.
// With d, it overlooks what the type ignores, spells in another way, omits, moves within a list, or has decoded into another form.
func missingField(part, whole any, counts func(any) bool, d *declared) (first string, found bool) {
	if d != nil && part != nil && reflect.TypeOf(part) != reflect.TypeOf(whole) {
		return "", false
	}
	kept := fieldsOf(part)
	list, isList := part.([]any)
	hasItem := itemsOf(list)
	for name, value := range fieldsOf(whole) {
		inner, ok := kept[name]
		if k := reflect.ValueOf(value).Kind(); ok && k != reflect.Map && k != reflect.Slice {
			continue // it has no fields
		}
		below, ignored := d.field(name)
		if !ok {
			inner, ok = below.keptIn(kept, name)
		}
		missing := !ok && !ignored && (kept == nil || counts(value)) // an unknown case of a oneof becomes null
		if ok {
			name, missing = missingField(inner, value, counts, below)
		}
		if missing && (!found || name < first) && (d == nil || !isList || !hasItem(value)) {
			first, found = name, true
		}
	}
	return first, found
}

// fieldsOf returns the parts of a value that was decoded without a type.
func fieldsOf(v any) map[string]any {
	switch v := v.(type) {
	case map[string]any:
		return v
	case map[any]any:
		fields := make(map[string]any, len(v))
		for name, value := range v {
			fields[fmt.Sprint(name)] = value
		}
		return fields
	case []any:
		fields := make(map[string]any, len(v))
		for i, value := range v {
			fields[fmt.Sprint(i)] = value
		}
		return fields
	}
	return nil
}

// isEmpty reports whether a value that was decoded without a type usually says as much as a missing one.
func isEmpty(v any) bool {
	fields := fieldsOf(v)
	if fields == nil {
		return v == nil || reflect.ValueOf(v).IsZero()
	}
	_, list := v.([]any)
	for _, value := range fields {
		if list || !isEmpty(value) {
			return false
		}
	}
	return true
}
