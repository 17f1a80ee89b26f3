package history

import (
	"fmt"
	"strings"
)

// Undone says what a rewind or a fork does if it would rely on a step that a saga has undone. With the zero value,
// it is refused. The names are stored.
type Undone string

const (
	// RedoUndone runs such steps again, under new idempotency keys.
	RedoUndone Undone = "redo"
	// KeepUndone keeps their results. It is for an operator who has restored their effects by hand.
	KeepUndone Undone = "keep"
)

const withRepeats = "+repeats"

// AllowRepeats returns the choice, which may be empty, for a rewind that is not refused because a step might act twice.
// It sends calls of entities again whose answers are missing, and a redo may change the inputs of other steps.
// It also allows a fork, which may repeat or undo the steps of its original.
func (u Undone) AllowRepeats() Undone { return u.Choice() + withRepeats }

// AllowsRepeats reports whether u comes from [Undone.AllowRepeats].
func (u Undone) AllowsRepeats() bool { return u != u.Choice() }

// Choice returns u as it was before [Undone.AllowRepeats].
func (u Undone) Choice() Undone { return Undone(strings.TrimSuffix(string(u), withRepeats)) }

// Validate reports an unknown choice.
func (u Undone) Validate() error {
	if u = u.Choice(); u != "" && u != RedoUndone && u != KeepUndone {
		return fmt.Errorf("there is no choice %q for undone steps; use %s or %s", Shorten(string(u), 100), RedoUndone, KeepUndone)
	}
	return nil
}

// UndoneStep is a step that a saga has undone, or may have.
type UndoneStep struct {
	Instance InstanceID `json:"instanceId"`
	Step     string     `json:"step"`
}

// UndoneText names steps for people. There must be one at least.
func UndoneText(steps []UndoneStep) string {
	switch len(steps) {
	case 1:
		return steps[0].Step
	case 2:
		return steps[0].Step + " and " + steps[1].Step
	}
	return steps[0].Step + ", " + steps[1].Step + " and more"
}
