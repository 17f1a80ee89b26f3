package why

import (
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Answer says why an instance does not move.
type Answer struct {
	// Chain begins with the instance. Each further link explains the cause of the one before. It is empty
	// if the orchestration has ended, or if the entity has nothing to do.
	Chain []Link `json:"chain,omitempty"`
	// Cycle is set if the last link waits for an earlier one.
	Cycle bool `json:"cycle,omitempty"`
	// Sentences say the same for people.
	Sentences []string `json:"sentences"`
	// Advice says what to do about the last cause, the most likely remedy first. An answer with a chain
	// always has some.
	Advice []Advice `json:"advice,omitempty"`
	// Plan is that of the rewind of an orchestration that has failed. If the last link waits for a decision, it has the
	// steps that are not settled. It is nil if it could not be read.
	Plan *history.Plan `json:"plan,omitempty"`
}

// Link is an orchestration or an entity, and what it waits for.
type Link struct {
	Instance history.InstanceID `json:"instanceId"`
	Cause    history.Cause      `json:"cause"`
	// Others counts the further things for which it waits. Its status lists them.
	Others int64 `json:"others,omitempty"`
}

// Advice is something that a person can do.
type Advice struct {
	Text string `json:"text"`
	// Command has the words of a command that does it, if there is one. The values EVENT, JSON, STEP and N are for the
	// person to fill in.
	Command []string `json:"command,omitempty"`
}

// String returns the sentences, one a line.
func (a Answer) String() string { return strings.Join(a.Sentences, "\n") }
