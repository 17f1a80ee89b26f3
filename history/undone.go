package history

import "fmt"

// Undone says what a rewind or a fork does if it would rely on a step that a saga has undone. With the zero value,
// it is refused. The names are stored.
type Undone string

const (
	// RedoUndone runs such steps again, under new idempotency keys.
	RedoUndone Undone = "redo"
	// KeepUndone keeps their results. It is for an operator who has restored their effects by hand.
	KeepUndone Undone = "keep"
)

// Validate reports an unknown choice.
func (u Undone) Validate() error {
	if u != "" && u != RedoUndone && u != KeepUndone {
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
