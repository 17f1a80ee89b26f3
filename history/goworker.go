package history

import "slices"

// GoWorker is what a worker of the Go package worker says about itself, besides its names.
type GoWorker struct {
	// Process is the same for all connections of one run of the worker.
	Process string `json:"process"`
	// Revision grows whenever the process says something new, or connects again.
	Revision uint64 `json:"-"`
	// Program identifies the release of the user's code.
	Program string `json:"program"`
	// Release is that of Reprise in the worker.
	Release string `json:"release,omitempty" msgpack:",omitempty"`
	// Code is the same for all copies of a release: it covers Program and all that the worker binds.
	Code string `json:"code"`
	// Withheld says why names have not passed preflight; an entity's is "@name". They are not in [Worker].Names.
	Withheld map[string]string `json:"withheld,omitempty" msgpack:",omitempty"`
	Labels   map[string]string `json:"labels,omitempty" msgpack:",omitempty"`
	// Versions are those of its orchestrators as "name@version", sorted.
	Versions []string `json:"versions,omitempty" msgpack:",omitempty"`
	// ActivityLimits has the limits of those of its activities that have any.
	ActivityLimits map[string]ActivityLimits `json:"-" msgpack:",omitempty"`
	// Shapes has a hash of the state's type for each of its entities.
	Shapes map[string]uint64 `json:"-" msgpack:",omitempty"`
	// Inputs has the input types of its code.
	Inputs Inputs `json:"-" msgpack:",omitempty"`
	// CutOff describes some of the work during which its connection keeps ending.
	CutOff map[string]string `json:"-" msgpack:",omitempty"`
	// Spans is set if it takes the spans of its task hub.
	Spans bool `json:"-" msgpack:",omitempty"`
	// Stopping is set if it takes no new work.
	Stopping bool `json:"stopping,omitempty" msgpack:",omitempty"`
	// Withdrawn is set by its node, together with Stopping, if its release is withdrawn.
	Withdrawn bool `json:"withdrawn,omitempty" msgpack:",omitempty"`
	// Hosted is set if its program is in TypeScript or Python.
	Hosted bool `json:"hosted,omitempty" msgpack:",omitempty"`
	// Blocked is set, together with Stopping, while the main loop of a program in TypeScript or Python does not answer.
	Blocked bool `json:"blocked,omitempty" msgpack:",omitempty"`
	// Sides are its connections to other nodes than [Worker].Node.
	Sides []SideConnection `json:"-" msgpack:",omitempty"`
}

// PlansToStop reports whether the end of its connection would be no surprise.
func (w *GoWorker) PlansToStop() bool { return w.Stopping && !w.Blocked }

// SideConnection is a further connection of a Go worker, which spares the work of one node the way through another.
type SideConnection struct {
	ID, Node string
	// Slots is how many of the worker's activities run through it at most.
	Slots int
}

// Inputs describes the input types of the code of a node or Go worker, by name; see package internal/fields. Among
// very many names, some are missing.
type Inputs struct {
	Activities map[string]string `msgpack:",omitempty" json:",omitempty"`
	// Orchestrators has a version under "name@version".
	Orchestrators map[string]string `msgpack:",omitempty" json:",omitempty"`
	// Queues has the orchestrators that declare a queue or tags, named in the same way, with the queue or "". A name
	// without a version stands for the code that a start without one gets.
	Queues map[string]string `msgpack:",omitempty" json:",omitempty"`
	// Messages has the fields of the events and updates that the process declares.
	Messages map[string]string `msgpack:",omitempty" json:",omitempty"`
	// Checked is set if the code refuses an input of which it would drop a field.
	Checked bool `msgpack:",omitempty" json:",omitempty"`
	// Encrypts is set if its codec is from package encryption, and has a key that encrypts.
	Encrypts bool `msgpack:",omitempty" json:",omitempty"`
}

// BindsInGo reports whether the worker is a Go worker that has code of this kind and name.
func (w *Worker) BindsInGo(kind WorkKind, name string) bool {
	if w.Go == nil || w.Names == nil {
		return false
	}
	_, found := slices.BinarySearch(w.Names[kind], name)
	return found
}
