package history

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// TaskHub names a set of instances. A cluster may have many task hubs. A task hub exists
// as soon as it has an instance.
type TaskHub string

// DefaultTaskHub is used if no task hub is given.
const DefaultTaskHub TaskHub = "default"

// InstanceID names an instance. It is unique in its task hub.
type InstanceID string

// ExecutionID names one execution of an instance: 32 lower-case hex digits. An instance gets
// a new execution when it continues as new, or when its ID is used again.
type ExecutionID string

// MaxInstanceIDBytes is the longest instance ID that is accepted, in bytes.
const MaxInstanceIDBytes = 256

// MaxTaskHubBytes is the longest task hub name that is accepted, in bytes.
const MaxTaskHubBytes = 64

// An InvalidIDError says why a text cannot be an instance ID or a task hub name.
type InvalidIDError struct {
	What   string // "instance ID" or "task hub"
	ID     string
	Reason string
}

func (e *InvalidIDError) Error() string {
	return fmt.Sprintf("%s %q %s", e.What, Shorten(e.ID, 64), e.Reason)
}

// ValidateOrchestrationID reports why id cannot name an orchestration: it is
// empty, not UTF-8, longer than [MaxInstanceIDBytes], has control characters or
// one of / \ # ?, or begins with @ (only IDs of entities do). The error is
// an *[InvalidIDError].
func ValidateOrchestrationID(id InstanceID) error {
	if strings.HasPrefix(string(id), "@") {
		return &InvalidIDError{"instance ID", string(id), "begins with @, which only entities may; choose another first character"}
	}
	return validateID("instance ID", string(id), MaxInstanceIDBytes)
}

// ValidateTaskHub reports why hub cannot name a task hub. The rules are those of instance
// IDs, except that @ may come first and that [MaxTaskHubBytes] is the longest.
func ValidateTaskHub(hub TaskHub) error {
	return validateID("task hub", string(hub), MaxTaskHubBytes)
}

// validateID reports why a text cannot be an ID of the given sort.
func validateID(what, id string, limit int) error {
	switch {
	case id == "":
		return &InvalidIDError{what, id, "is empty"}
	case len(id) > limit:
		return &InvalidIDError{what, id, fmt.Sprintf("has %d bytes; at most %d are allowed", len(id), limit)}
	case !utf8.ValidString(id):
		return &InvalidIDError{what, id, "is not valid UTF-8"}
	}
	for _, r := range id {
		if unicode.IsControl(r) {
			return &InvalidIDError{what, id, fmt.Sprintf("has the control character %U", r)}
		}
		if r == '/' || r == '\\' || r == '#' || r == '?' {
			return &InvalidIDError{what, id, fmt.Sprintf("has the character %q; none of / \\ # ? is allowed", r)}
		}
	}
	return nil
}
