package history

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/jsonrules"
)

// Unhandled is something that the cluster has accepted, and that no code has dealt with. It stays until somebody
// dismisses it or purges its ID, and counts as stored bytes of its task hub.
type Unhandled struct {
	// Entity is the ID of the entity or the orchestration.
	Entity InstanceID `json:"instanceId"`
	// Operation is the name of the operation, the event or the step.
	Operation string `json:"name,omitempty"`
	// Time is since when it needs a person.
	Time time.Time `json:"time"`
	// Input is the input of a signal, or the data of an event. InputBytes is its whole size.
	Input      Payload `json:"input,omitzero"`
	InputBytes int     `json:"inputBytes"`
	// Failure is the error of a signal, or says what has happened. Of a very large one, only the type, the code and
	// shortened texts are kept.
	Failure *Failure      `json:"failure,omitempty"`
	Kind    UnhandledKind `json:"kind,omitempty" msgpack:",omitempty"`
	// More is set in an item without a name, which stands for so many that their run only counts.
	More int64 `json:"more,omitempty" msgpack:",omitempty"`
}

// Count returns for how many items it stands.
func (f Unhandled) Count() int64 { return max(f.More, 1) }

// unhandledJSON has the input as a [JSONPayload].
type unhandledJSON struct {
	unhandledFields
	Input JSONPayload `json:"input,omitzero"`
}

type unhandledFields Unhandled

// MarshalJSON writes the input as a [JSONPayload].
func (f Unhandled) MarshalJSON() ([]byte, error) {
	return jsonrules.MarshalVerbatim(unhandledJSON{unhandledFields(f), JSONPayload(f.Input)})
}

// UnmarshalJSON reads what MarshalJSON wrote.
func (f *Unhandled) UnmarshalJSON(data []byte) error {
	var form unhandledJSON
	err := json.Unmarshal(data, &form)
	*f = Unhandled(form.unhandledFields)
	f.Input = Payload(form.Input)
	return err
}

// FailedSignal is an [Unhandled] signal or a dropped event.
type FailedSignal = Unhandled

// InputIsCut reports whether Input is not the whole input.
func (f Unhandled) InputIsCut() bool { return len(f.Input) < f.InputBytes }

// MaxFailedInputBytes is how much of an input an [EntityDetail] shows, and how much a cluster keeps below [UnhandledLevel].
const MaxFailedInputBytes = 128 << 10

// UnhandledLevel is the format level from which nothing [Unhandled] is deleted to make room, and unread events keep their run.
const UnhandledLevel = 8

// UnhandledKind says what an [Unhandled] is. It is also the kind of its [Trouble].
type UnhandledKind string

// The kinds of [Unhandled].
const (
	UnhandledSignal UnhandledKind = TroubleSignal  // a signal whose operation has failed
	UnhandledEvent  UnhandledKind = TroubleEvent   // a dropped event, which has found no open run, or a detached start whose ID was in use
	UnhandledUnread UnhandledKind = TroubleUnread  // an event that an ended run has not read
	UnhandledCheck  UnhandledKind = TroubleToCheck // a [StepToCheck]
)

// UnhandledKinds returns all kinds, in the order of the list.
func UnhandledKinds() []UnhandledKind {
	return []UnhandledKind{UnhandledCheck, UnhandledUnread, UnhandledEvent, UnhandledSignal}
}

// Check returns an error for an unknown kind.
func (k UnhandledKind) Check() error {
	if !slices.Contains(UnhandledKinds(), k) {
		return fmt.Errorf("%q is no kind of unhandled item; use check, unread, event or signal", Shorten(string(k), 100))
	}
	return nil
}

// CheckFor also returns an error if an ID cannot have items of the kind.
func (k UnhandledKind) CheckFor(id InstanceID) error {
	if err := k.Check(); err != nil || id.IsEntity() == (k == UnhandledSignal) {
		return err
	}
	return fmt.Errorf("%q cannot have items of the kind %s", id, k)
}

// UnhandledFilter selects [Unhandled] items. The zero value selects all.
type UnhandledFilter struct {
	Kinds    []UnhandledKind `json:"kinds,omitempty"` // one of these
	ID       InstanceID      `json:"instanceId,omitempty"`
	IDPrefix InstanceID      `json:"idPrefix,omitempty"`
	Until    time.Time       `json:"until,omitzero"` // the latest Time
}

// The kinds of a [Trouble] with unhandled messages.
const (
	TroubleSignal = "signal" // Count is that of the signals
	TroubleEvent  = "event"  // Count is that of the events, and Example is an ID that may have no run
	TroubleUnread = "unread" // Count is that of the runs
)
