package reprisevet

import (
	"fmt"
	"go/token"
	"path/filepath"
	"strings"
)

// kind is a way to break the rule of replay, or a mistake that shows after a cancellation.
// Kinds are bits, so a kind can also be a set.
type kind uint32

const (
	clock kind = 1 << iota
	sleep
	goroutine
	channel
	selection
	random
	mapOrder
	network
	clientCall
	files
	environment
	lock
	global
	smuggledContext
	droppedError
	outerScope
	unshieldedCleanup
	otherError
)

// libraryKinds is what counts in a library. Its locks, channels and global variables nearly always
// belong to a cache that callers cannot observe.
const libraryKinds = ^(lock | channel | selection | global | smuggledContext)

// valueKinds is what makes the first value of a global variable differ between processes.
const valueKinds = clock | random | environment | files | network

var wording = map[kind]struct{ problem, advice string }{
	clock:           {"reads the clock", "use o.Now()"},
	sleep:           {"waits in real time", "use o.Sleep or o.Timer"},
	goroutine:       {"starts a goroutine", "use o.Go, reprise.WaitGroup or reprise.Map"},
	channel:         {"uses a Go channel", "use reprise.Channel, or a reprise.Event for data from outside"},
	selection:       {"selects on Go channels", "use reprise.Race, reprise.First or reprise.WithTimeout"},
	random:          {"draws random numbers", "use o.Rand() or o.NewID(), or an activity for secrets"},
	mapOrder:        {"depends on the order of a map", "use slices.Sorted(maps.Keys(m))"},
	network:         {"uses the network", "use an activity or package durablehttp"},
	clientCall:      {"calls the cluster as a client", "use Orchestrator.Call, Event.Send, Operation.Call or an activity"},
	files:           {"uses files", "use an activity"},
	environment:     {"depends on the environment", "use an activity, or pass the value in the input"},
	lock:            {"uses a lock", "use reprise.Mutex, reprise.WaitGroup or o.WaitUntil, or reprise.Critical between instances"},
	global:          {"uses a global variable that changes", "use a local variable, the input, or a reprise.Entity for shared state"},
	smuggledContext: {"uses a context.Context", "use o.Scope, o.Within or o.Canceled, or an activity, which gets its own context"},

	droppedError:      {"goes on after a wait that may have failed", "return the error, because a cancellation also ends the wait"},
	outerScope:        {"uses the orchestration from outside a block", "use the parameter of the block's function"},
	unshieldedCleanup: {"defers a step that a cancellation refuses", "call it in o.Shielded, or use a reprise.Saga"},
	otherError:        {"hides its error from its saga", "pass the address of the function's named result"},
}

// hazard is something that an orchestrator must not do. Its fields are exported for encoding/gob.
type hazard struct {
	Kind kind
	// Chain has the functions that lead to the cause, and then the cause.
	Chain []string
	// Place is the file and line of the cause.
	Place string
}

func (h hazard) message() string {
	chain := strings.Join(h.Chain, " -> ")
	if len(h.Chain) > 1 {
		chain += " (" + h.Place + ")"
	}
	return fmt.Sprintf("orchestrator %s: %s; %s", wording[h.Kind].problem, chain, wording[h.Kind].advice)
}

// finding is a hazard and the position at which its chain begins.
type finding struct {
	hazard
	pos token.Pos
}

func (c *checker) findingAt(pos token.Pos, k kind, cause string) finding {
	return finding{hazard{Kind: k, Chain: []string{cause}, Place: c.place(pos)}, pos}
}

func (c *checker) place(pos token.Pos) string {
	p := c.pass.Fset.Position(pos)
	return fmt.Sprintf("%s:%d", filepath.Base(p.Filename), p.Line)
}
