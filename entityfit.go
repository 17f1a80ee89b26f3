package reprise

import (
	"errors"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/guard"
)

// Operations returns the names of the bound operations, in lower case and sorted.
func (c *EntityCode) Operations() []string { return slices.Sorted(maps.Keys(c.operations)) }

// EntityShapes returns a hash of the state's type for each bound entity. By it, nodes know a new build of old code.
func (r *Registry) EntityShapes() map[string]uint64 {
	shapes := make(map[string]uint64)
	for _, name := range r.Entities() {
		code, _ := r.Entity(name)
		shapes[name] = code.shape.Hash
	}
	return shapes
}

// CheckState returns why the code cannot decode a stored state, or nil. It must also know each field.
// It calls the user's code, which may panic.
func (c *EntityCode) CheckState(state history.Payload) error {
	value, err := c.decode(state)
	if err == nil {
		_, err = c.fields.loss(state, valueAt(value), fields.NonEmpty)
	}
	if err == nil && c.fits != nil {
		if err = c.fits(valueAt(value)); err != nil {
			return &PayloadError{c.what, err}
		}
	}
	return err
}

// errSecondChoice is the error that interceptors see for a [history.UnfitSecondChoice].
var errSecondChoice = errors.New("another node may have better code for the operation")

// isUnreadable reports whether the user's codec cannot decode a payload as any type. Then the codec may
// lack something, such as a key. It reports false for a codec that always needs a type.
func (c *EntityCode) isUnreadable(p history.Payload) bool {
	if c.codec.Decode(p, new(any)) == nil {
		return false
	}
	sample, err := c.codec.Encode(true)
	return err == nil && c.codec.Decode(sample, new(any)) == nil
}

// isOutOfOrder reports whether an operation has failed because the user's codec does not work at the moment, for
// example without the service that has its keys. Then it also fails for the state from before the operation.
func (c *EntityCode) isOutOfOrder(failed error, state history.Payload) bool {
	if _, ok := errors.AsType[*PayloadError](searchable(failed)); !ok {
		return false
	}
	var err error
	guard.Run(func() { // a panic says nothing: the codec may never get the zero value otherwise
		var value any
		if value, err = c.decode(state); err == nil {
			state, err = c.encode(value)
		}
		if err == nil {
			_, err = c.decode(state)
		}
	}, nil)
	return err != nil
}
