package history

import (
	"encoding/json"
	"fmt"
	"slices"
)

// Outcome says how an orchestration ended. The entity that started it gets this as the input of a
// signal. It is always JSON, whatever codec the program uses.
type Outcome struct {
	Instance InstanceID
	Status   Status
	// Failure is why it did not complete; nil if it did. It has no stack and no data, and its texts have
	// at most [MaxOutcomeTextBytes]. With the type [FailureExists], the orchestration was not started,
	// because an instance has its ID.
	Failure *Failure
}

// MaxOutcomeTextBytes bounds the texts of the failure of an [Outcome], together.
const MaxOutcomeTextBytes = 8 << 10

// NewOutcome returns an outcome that is within the bounds.
func NewOutcome(id InstanceID, status Status, f *Failure) Outcome {
	switch {
	case status == Completed:
		return Outcome{Instance: id, Status: status}
	case f == nil:
		f = &Failure{Message: fmt.Sprintf("orchestration %q ended without a reason", id)}
	}
	room := failureRoom{text: MaxOutcomeTextBytes, noStacks: true}
	return Outcome{id, status, room.bound(f)}
}

// outcomeJSON is the JSON form of an [Outcome].
type outcomeJSON struct {
	Instance InstanceID `json:"instance"`
	Status   string     `json:"status"`
	Failure  *Failure   `json:"failure,omitempty"`
}

// MarshalJSON writes the name of the status.
func (o Outcome) MarshalJSON() ([]byte, error) {
	return json.Marshal(outcomeJSON{o.Instance, o.Status.String(), o.Failure})
}

// UnmarshalJSON reads what MarshalJSON wrote.
func (o *Outcome) UnmarshalJSON(data []byte) error {
	var read outcomeJSON
	if err := json.Unmarshal(data, &read); err != nil {
		return err
	}
	status := slices.Index(statusNames[:], read.Status)
	if status < 0 {
		return fmt.Errorf("the outcome of orchestration %q has the unknown status %q", read.Instance, read.Status)
	}
	*o = Outcome{read.Instance, Status(status), read.Failure}
	return nil
}
