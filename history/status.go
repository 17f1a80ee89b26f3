package history

import (
	"encoding/json"
	"fmt"
	"slices"
)

// Status is the runtime status of an orchestration. The numbers are stored. They are those
// of OrchestrationStatus in the Durable Task protocol.
type Status uint8

// The statuses of an orchestration.
const (
	Running        Status = 0
	Completed      Status = 1
	ContinuedAsNew Status = 2 // only in events: the instance itself keeps running
	Failed         Status = 3
	Canceled       Status = 4
	Terminated     Status = 5
	Pending        Status = 6 // no episode has run yet
	Suspended      Status = 7
)

var statusNames = [...]string{"Running", "Completed", "ContinuedAsNew", "Failed", "Canceled", "Terminated", "Pending", "Suspended"}

// String returns the name that Durable Functions uses.
func (s Status) String() string {
	if int(s) < len(statusNames) {
		return statusNames[s]
	}
	return fmt.Sprintf("Status(%d)", uint8(s))
}

// Ended reports whether an instance with this status has ended.
func (s Status) Ended() bool {
	return s == Completed || s == Failed || s == Canceled || s == Terminated
}

// MarshalJSON writes the name of the status.
func (s Status) MarshalJSON() ([]byte, error) { return json.Marshal(s.String()) }

// UnmarshalJSON reads the name of a status, in upper or lower case, or its number, which payloads of users may hold.
func (s *Status) UnmarshalJSON(data []byte) (err error) {
	var name string
	if data[0] != '"' {
		return json.Unmarshal(data, (*uint8)(s))
	}
	if err := json.Unmarshal(data, &name); err != nil {
		return err
	}
	if i := slices.Index(statusNames[:], name); i >= 0 {
		*s = Status(i)
		return nil
	}
	*s, err = ParseStatus(name)
	return err
}
