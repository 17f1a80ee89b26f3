package workerwire

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// The node checks the names that a worker withholds: it sends the histories and states of the worker's task hub.
const (
	// CallReplay has a [Replay], and is answered with a [Misfit].
	CallReplay = workerconn.Method("preflight/replay")
	// CallStates has a [States], and is answered with a [Misfit] for each state. The list ends with one that is stuck.
	CallStates = workerconn.Method("preflight/states")
	// CallVerdicts has a [Verdict] for some names, in a map. The worker changes its offer before it answers.
	CallVerdicts = workerconn.Method("preflight/verdicts")
)

// ReplaySlots is how many histories a worker replays at a time.
const ReplaySlots = 8

// Replay is a piece of a history, in whole episodes.
type Replay struct {
	// Slot is below [ReplaySlots]. The first piece of a history replaces what the slot has.
	Slot        int
	First, Last bool
	Hub         history.TaskHub
	Instance    history.InstanceID
	Execution   history.ExecutionID
	Name        string
	Version     string
	Events      []byte
}

// States are states of entities with one name.
type States struct {
	Name   string
	States []history.Payload
}

// Misfit says why code does not fit a history or a state. It is zero if the code fits.
type Misfit struct {
	Error string `msgpack:",omitempty"`
	// Site is the source line of a step that differs.
	Site string `msgpack:",omitempty"`
	// Unbound: the version or the key is missing. Stuck: the code did not return.
	Unbound bool `msgpack:",omitempty"`
	Stuck   bool `msgpack:",omitempty"`
}

// Verdict is the outcome of the check of a name. It is zero if the name has passed.
type Verdict struct {
	// Reason has no data of instances, because probes need no identity.
	Reason      string       `msgpack:",omitempty"`
	Differences []Difference `msgpack:",omitempty"`
}

// Difference is a misfit that some instances share.
type Difference struct {
	Version   string
	Error     string
	Instances int
	Example   history.InstanceID
}
