package history

import (
	"fmt"
	"strings"
)

// An entity is an instance whose ID is "@name@key". The name says which operations the
// entity has. Upper and lower case of the name are the same, and the ID has it in lower
// case. The key may have any character that an instance ID may have, also @.

// EntityID returns the instance ID of an entity.
func EntityID(name, key string) InstanceID {
	return InstanceID("@" + strings.ToLower(name) + "@" + key)
}

// IsEntity reports whether an instance ID is that of an entity.
func (id InstanceID) IsEntity() bool { return strings.HasPrefix(string(id), "@") }

// Entity returns name and key of an entity's ID. Both are empty for other IDs.
func (id InstanceID) Entity() (name, key string) {
	if !id.IsEntity() {
		return "", ""
	}
	name, key, _ = strings.Cut(string(id[1:]), "@")
	return name, key
}

// Canonical returns the ID, or the beginning of IDs, with the name of an entity in lower case.
func (id InstanceID) Canonical() InstanceID {
	name, _ := id.Entity()
	if lower := strings.ToLower(name); lower != name {
		return InstanceID("@"+lower) + id[1+len(name):]
	}
	return id
}

// EntityPrefix returns the prefix of entity IDs for a text, in which the first @ may be missing, and the name may have
// capitals.
func EntityPrefix(text string) InstanceID {
	if text == "" {
		return ""
	}
	name, key, hasKey := strings.Cut(strings.TrimPrefix(text, "@"), "@")
	if !hasKey {
		return InstanceID("@" + strings.ToLower(name))
	}
	return EntityID(name, key)
}

// MaxEntityIDBytes is the longest ID of an entity, in bytes. The Durable Task SDKs expect
// this limit of a server.
const MaxEntityIDBytes = 100

// ValidateEntityID reports why id cannot name an entity. The error is an
// *[InvalidIDError].
func ValidateEntityID(id InstanceID) error {
	name, _ := id.Entity()
	switch {
	case !id.IsEntity() || !strings.Contains(string(id[1:]), "@"):
		return &InvalidIDError{"entity ID", string(id), `is not of the form "@name@key"`}
	case name == "":
		return &InvalidIDError{"entity ID", string(id), "has no name between the two @"}
	case name != strings.ToLower(name):
		return &InvalidIDError{"entity ID", string(id), "has a name that is not in lower case"}
	case len(id) > MaxEntityIDBytes:
		return &InvalidIDError{"entity ID", string(id), fmt.Sprintf("has a length of %d bytes; at most %d are allowed", len(id), MaxEntityIDBytes)}
	}
	return validateID("entity ID", string(id), MaxEntityIDBytes)
}

// Batch is the outcome of one run over the operations of an entity.
type Batch struct {
	// Results say how the operations ended, in their order. Operations without a result
	// were not run.
	Results []OperationResult
	// State is the entity's state after the run. Nil: it has no state, so the entity does
	// not exist (any more).
	State Payload
	// Decided holds what the successful operations sent, in order, with the entity's own
	// sequence numbers: *[EntityOperationSignaled], *[EventSent], detached
	// *[SubOrchestrationInstanceCreated], and *[SubOrchestrationInstanceCanceled] with an Instance.
	Decided []Event
	// Writer identifies the release of the Go code that has run. 0: it is not known.
	Writer uint64
	// KeepsWriter says that an older release has at most given the state a new key, and so is not its writer.
	KeepsWriter bool
	// KeepsEvents says that the events which find no open run are kept. Only a node or worker of release 0.6 leaves it out.
	KeepsEvents bool
	// Postponed, if set, is called when there is no room yet for what the run has sent. The executor is asked for
	// the same operations later, and need not run them again. It must not block.
	Postponed func() `json:"-" msgpack:"-"`
}

// OperationResult is how an operation ended. Failure is nil if it succeeded.
type OperationResult struct {
	Result  Payload
	Failure *Failure
	// Changed is true if Go code has changed the state. Clients are not told; see [Note].Changed.
	Changed bool `json:"-" msgpack:"-"`
	// ReadOnly is true if Go code has neither changed the state nor sent anything.
	ReadOnly bool `json:"-" msgpack:"-"`
	// FreesID is set in the reply to a call that has not used up its message ID. Clients do not return it.
	FreesID bool `json:"-" msgpack:",omitempty"`
}

// CallIDLevel is the format level from which a client's call of an entity can have a message ID.
const CallIDLevel = 8

// ActivityMessage begins the message IDs that a client derives in an activity.
const ActivityMessage = "reprise.activity-"
