package executor

import (
	"cmp"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/reason"
)

// checkKeys returns an error if this node cannot decrypt what the code would get from the events.
func (e *Orchestrators) checkKeys(events []history.Event) error {
	if err := envelope.MissingKeyIn(e.registry.Codec(), events); err != nil {
		return codecs.ReasonOf(err).Or(reason.NoKey).Mark(noKeyError{err})
	}
	return nil
}

// noKeyError is a [contract.ErrNoLocal] with a text of its own. As with that, other nodes are asked, the instance is
// parked if none can run it, and other instances of its orchestrator go on.
type noKeyError struct{ error }

// Unwrap returns [contract.ErrNoLocal].
func (noKeyError) Unwrap() error { return contract.ErrNoLocal }

// missingKey returns the outcome of an attempt whose input or progress this node cannot decrypt, or nil.
func (t *attempt) missingKey() *history.Failure {
	codec := t.activities.registry.Codec()
	err := cmp.Or(envelope.MissingKey(codec, t.input), envelope.MissingKey(codec, t.task.Progress))
	if err == nil {
		return nil
	}
	return &history.Failure{Type: history.FailureNoKey, Message: fmt.Sprintf("on %s %s, %v", t.activities.options.host(), t.activities.options.Node, err)}
}
