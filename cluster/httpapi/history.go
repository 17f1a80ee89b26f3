package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
)

const (
	// maxHistoryBytes limits the history in an answer, on a node with much memory.
	maxHistoryBytes = 64 << 20
	// eventBytes is about the size of an event without its texts and payloads.
	eventBytes = 256
)

// event is the JSON form of an event. Durable Functions writes these names with capitals.
type event struct {
	EventType           string
	Timestamp           time.Time
	ScheduledTime       time.Time `json:",omitzero"`
	FireAt              time.Time `json:",omitzero"`
	FunctionName        string    `json:",omitempty"`
	Name                string    `json:",omitempty"`
	OrchestrationStatus string    `json:",omitempty"`
	Input               any       `json:",omitempty"`
	Result              any       `json:",omitempty"`
	Reason              string    `json:",omitempty"`
	Details             string    `json:",omitempty"`
	// Removed are the events that a rewind has taken out of the history.
	Removed []*event `json:",omitempty"`

	merged bool // its outcome stands for it
}

// history returns the condensed history of an instance.
func (h *Handler) history(ctx context.Context, in api.Instance, v view) ([]*event, error) {
	c := newCondenser(v)
	if total := h.memory.Total; total > 0 {
		c.limitBytes = int(min(total/16, maxHistoryBytes))
	}
	taken := false
	req := api.HistoryRequest{Instance: in.Ref, Execution: in.Execution, Outline: !v.input && !v.results}
	for more := true; more; more = req.FromEpisode != 0 {
		p, err := h.node.Runs().History(ctx, req)
		if err != nil {
			return nil, fmt.Errorf("read the history: %w", err)
		}
		if err := c.add(p.Events); err != nil {
			return nil, err
		}
		if req.FromEpisode = p.NextEpisode; req.FromEpisode != 0 && !taken { // it may become long
			_, end, err := intake.Large(ctx, &h.memory, intake.Brief, c.limitBytes/4)
			if err != nil {
				return nil, err
			}
			defer end()
			taken = true
		}
	}
	return slices.DeleteFunc(c.events, func(e *event) bool { return e.merged }), nil
}

// condenser merges the calls of activities and sub-orchestrations into their outcomes.
type condenser struct {
	view                  view
	events                []*event
	calls                 map[int32]*event // by decision
	sizeBytes, limitBytes int
}

func newCondenser(v view) *condenser {
	return &condenser{view: v, limitBytes: maxHistoryBytes, events: []*event{}, calls: map[int32]*event{}}
}

func (c *condenser) add(events []history.Event) error {
	for _, e := range events {
		if e.Body.Kind() == history.KindOrchestratorStarted || history.EditionOf(e.Body) > 0 { // every run has them
			continue
		}
		out := c.convert(e)
		if err := c.addRemoved(out, e); err != nil {
			return err
		}
		if decision, ok := history.OutcomeOf(e.Body); ok && c.calls[decision] != nil {
			call := c.calls[decision]
			out.ScheduledTime, out.FunctionName, out.Input, call.merged = call.Timestamp, call.FunctionName, call.Input, true
			delete(c.calls, decision)
		}
		c.events = append(c.events, out)
		if c.sizeBytes += eventBytes + len(out.FunctionName) + len(out.Name) + len(out.Reason) + len(out.Details); c.sizeBytes > c.limitBytes {
			return invalid("the history has more than %d MiB; set showInput and showHistoryOutput to false, or use \"reprise history\"", c.limitBytes>>20)
		}
	}
	return nil
}

func (c *condenser) addRemoved(to *event, e history.Event) error {
	note, err := e.Note()
	if err != nil || len(note.Removed) == 0 {
		return err
	}
	inner := newCondenser(c.view)
	inner.sizeBytes, inner.limitBytes = c.sizeBytes, c.limitBytes
	for _, s := range note.Removed {
		if err := inner.add(s.Events()); err != nil {
			return err
		}
		clear(inner.calls)
	}
	to.Removed, c.sizeBytes = slices.DeleteFunc(inner.events, func(e *event) bool { return e.merged }), inner.sizeBytes
	return nil
}

func (c *condenser) convert(e history.Event) *event {
	out := &event{EventType: e.Body.Kind().String(), Timestamp: e.Time.UTC(), FunctionName: history.StepOf(e.Body)}
	if f := history.FailureIn(e.Body); f != nil {
		out.Reason, out.Details = f.Message, cmp.Or(f.Stack, f.Text())
	}
	switch b := e.Body.(type) {
	case *history.ExecutionStarted:
		out.FunctionName, out.Input = b.Name, c.input(b.Input)
	case *history.ExecutionCompleted:
		out.OrchestrationStatus, out.Result = b.Status.String(), c.result(b.Result)
	case *history.TaskScheduled, *history.SubOrchestrationInstanceCreated:
		out.Input, c.calls[e.ID] = c.input(history.PayloadOf(b)), out
	case *history.TaskCompleted, *history.SubOrchestrationInstanceCompleted, *history.LocalTaskRun, *history.EntityOperationCompleted:
		out.Result = c.result(history.PayloadOf(b))
	case *history.TimerCreated:
		out.FireAt = b.FireAt.UTC()
	case *history.TimerFired:
		out.FireAt = b.FireAt.UTC()
	case *history.EventRaised:
		out.Name, out.Input = b.Name, c.input(b.Input)
	case *history.EventSent:
		out.Name, out.Input = b.Name, c.input(b.Input)
	case *history.EntityOperationCalled:
		out.Name, out.Input = b.Operation, c.input(b.Input)
	case *history.EntityOperationSignaled:
		out.Name, out.Input = b.Operation, c.input(b.Input)
	case *history.UpdateRequested:
		out.Name, out.Input = b.Name, c.input(b.Input)
	case *history.UpdateCompleted:
		out.Name, out.Result = b.Name, c.result(b.Result)
	case *history.ExecutionTerminated:
		out.Input = c.input(b.Reason)
	case *history.ExecutionSuspended:
		out.Reason = b.Reason
	case *history.ExecutionResumed:
		out.Reason = b.Reason
	case *history.ExecutionRewound:
		out.Reason = b.Reason
	case *history.ExecutionCancelRequested:
		out.Reason = b.Reason
	}
	return out
}

func (c *condenser) input(p history.Payload) any  { return c.payload(p, c.view.input) }
func (c *condenser) result(p history.Payload) any { return c.payload(p, c.view.results) }

func (c *condenser) payload(p history.Payload, wanted bool) any {
	if !wanted {
		return nil
	}
	c.sizeBytes += len(p)
	return eventjson.Payload(bytes.Clone(p)) // or it could keep its whole page in memory
}
