package history

import (
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/internal/pack"
)

// ExecutionRewound arrives when an execution that has failed runs on from an earlier place of its
// history. It is also the first event that arrives at a fork.
type ExecutionRewound struct {
	Reason string
	// Execution is the ID of the execution from here on.
	Execution ExecutionID
	// Start is only set while the event is on its way from a parent to a child. The child is
	// started with it if it does not exist any more.
	Start *ExecutionStarted
	// Fork is set if the events before this one were copied from another instance. It is the ID of
	// the fork, which begins here. See also [ExecutionStarted].ForkOf.
	Fork InstanceID
	// Failure is why the execution had failed.
	Failure string
	// Children are those with generated IDs whose starts the history has lost, in the order in which
	// the code gets their IDs again.
	Children []KeptChild
}

// Kind implements Body.
func (*ExecutionRewound) Kind() Kind { return KindExecutionRewound }

func (b *ExecutionRewound) fields(c *pack.Codec) {
	c.Array(pack.Count(2, b.Start != nil, b.Fork != "", b.Failure != "", len(b.Children) > 0), 2, 3, 4, 5, 6)
	pack.Text(c, &b.Reason)
	pack.Text(c, &b.Execution)
	pointer(c, &b.Start)
	pack.Text(c, &b.Fork)
	pack.Text(c, &b.Failure)
	list(c, &b.Children)
}

func (b *ExecutionRewound) describe(l *line) {
	l.quoted("reason", b.Reason).quoted("fork", string(b.Fork)).quoted("failure", b.Failure)
	if len(b.Children) > 0 {
		l.number("children", len(b.Children))
	}
	if b.Start != nil {
		l.quoted("start", b.Start.Name)
	}
}

// RewoundExecution returns the ID of the execution that follows when e is rewound.
func RewoundExecution(e ExecutionID) ExecutionID { return derivedExecution(e, ":rewound") }

// KeptChild is a child that was started before a rewind. A start with the same name and input gets its ID instead
// of a new one. Its [KeptDecision] has the two. Rewinds of releases before 0.4 have stored their
// [SubOrchestrationInstanceCreated.Fingerprint] instead; otherwise it is 0.
type KeptChild struct {
	Instance    InstanceID
	Fingerprint int64
}

func (k *KeptChild) fields(c *pack.Codec) {
	c.Array(2)
	pack.Text(c, &k.Instance)
	pack.Number(c, &k.Fingerprint)
}

// Fingerprint returns a hash of Name, Input and Detached. Histories store it, so it must never change.
func (b *SubOrchestrationInstanceCreated) Fingerprint() int64 {
	d := xxhash.New() // its writes never fail
	_, _ = fmt.Fprintf(d, "%t %d %s", b.Detached, len(b.Name), b.Name)
	_, _ = d.Write(b.Input)
	return int64(d.Sum64())
}
