package executor

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/private"
	"github.com/reprise-run/reprise/internal/reason"
)

// panicLog logs the panics of activities, orchestrators and entities. A bug can make thousands of attempts panic at the same place, and
// each failure has the stack. So each place is logged once. It is safe for concurrent use.
type panicLog struct {
	log    *slog.Logger
	codec  reprise.Codec
	mu     sync.Mutex // guards places
	places map[string]bool
}

const (
	maxPanicPlaces   = 1000 // later ones are only in the failures
	loggedStackBytes = 4096
)

// add logs the failure of an attempt if it is a panic at a new place.
func (p *panicLog) add(task contract.ActivityTask, f *history.Failure) {
	if f == nil || f.Type != history.FailurePanic {
		return
	}
	if f = p.open(f); p.isNew(task.Name, f) {
		p.log.Error("an activity panicked; further panics at this line are not logged", "activity", task.Name,
			"taskhub", string(task.Attempt.Hub), "instance", string(task.Attempt.Instance), "task", task.Attempt.TaskID, "attempt", task.Number, panicAttr(f))
	}
}

// open decrypts a failure, for its stack.
func (p *panicLog) open(f *history.Failure) *history.Failure { return envelope.OpenFailure(p.codec, f) }

// panicAttr describes a panic. Its stack has only functions and source lines, but its value may quote a payload.
func panicAttr(f *history.Failure) slog.Attr {
	return slog.Group("", private.Text("panic", history.Shorten(f.Message, loggedStackBytes)), "stack", history.Shorten(f.Stack, loggedStackBytes))
}

// isNew reports whether the code with a name panics at a place for the first time.
func (p *panicLog) isNew(name string, f *history.Failure) bool {
	frame := strings.SplitN(f.Stack, "\n", 3) // a function and its source line
	place := name + "\n" + strings.Join(frame[:min(2, len(frame))], "\n")
	p.mu.Lock()
	known := p.places[place] || len(p.places) == maxPanicPlaces
	if !known {
		p.places[place] = true
	}
	p.mu.Unlock()
	return !known
}

// reportPanic logs a panic that parks an instance, and returns the error for the leader. It returns other errors as
// they are.
func (e *Orchestrators) reportPanic(req *contract.EpisodeRequest, err error) error {
	p, ok := errors.AsType[*engine.ParkedPanic](err)
	if !ok {
		return err
	}
	if f := e.activities.panics.open(p.Failure); e.activities.panics.isNew(req.Name+" "+p.Site, f) {
		e.options.Logger.Error("an orchestrator panicked; further panics at this line are not logged", "name", req.Name,
			"taskhub", string(req.Key.Hub), "instance", string(req.Key.Instance), "at", p.Site, panicAttr(f))
	}
	return contract.Because(contract.ErrPanicked, strings.ToValidUTF8(p.Error(), "?"))
}

// reportPanic logs a panic that parks an entity, and returns the error for the leader.
func (e *Entities) reportPanic(req *contract.EntityRequest, operation string, p *reprise.OperationPanic) error {
	text, site := fmt.Sprintf("operation %q panicked", operation), ""
	if len(p.Sites) > 0 {
		site = p.Sites[0]
		text += " at " + site
	}
	if len(p.Sites) > 1 {
		text += " (called from " + strings.Join(p.Sites[1:], ", ") + ")"
	}
	if f := e.panics.open(p.Failure); e.panics.isNew(req.Name+" "+site, f) {
		e.options.Logger.Error("an operation of an entity panicked; further panics at this line are not logged",
			"taskhub", string(req.Key.Hub), "entity", string(req.Key.Instance), "operation", operation, "at", site, panicAttr(f))
	}
	text = strings.ToValidUTF8(text+": "+history.BriefReason(p.Failure.Message), "?")
	return reason.OperationPanicked.With().Mark(contract.Because(contract.ErrPanicked, text))
}
