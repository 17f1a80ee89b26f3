package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/internal/eventjson"
)

// bindStarts binds the operations that start an orchestration, and read it.
func (m *Rooms) bindStarts(h api.Handlers) {
	api.Bind(h, api.Start, func(ctx context.Context, c api.Call, p api.StartParams) (api.Started, error) {
		req, err := startOf(c, p)
		if err != nil {
			return api.Started{}, err
		}
		a, err := m.Runs.StartInstance(ctx, req)
		return api.Started{ID: req.Instance.ID, Run: a.Execution, Started: a.Started}, err
	})
	api.Bind(h, api.GetInstance, func(ctx context.Context, c api.Call, p api.InstanceParams) (api.RunStatus, error) {
		in, err := m.Runs.Status(ctx, api.StatusRequest{Instance: c.Instance(p.ID), Run: c.Run, Payloads: !c.NoPayloads, Execution: p.Execution})
		if err == nil && p.Execution != "" && in.Execution != p.Execution { // a leader of release 0.6 reads only the current one
			return api.RunStatus{}, fmt.Errorf("%w: execution %q", api.ErrNotFound, p.Execution)
		}
		return in.RunStatus(), err
	})
	api.Bind(h, api.Wait, func(ctx context.Context, c api.Call, p api.WaitParams) (api.RunStatus, error) {
		in, err := m.Runs.Wait(ctx, api.WaitRequest{Instance: c.Instance(p.ID), Run: c.Run, Ended: !p.UntilBegun, Payloads: !c.NoPayloads})
		return in.RunStatus(), err
	})
	api.Bind(h, api.GetHistory, m.getHistory)
}

// startOf returns the request to the leader for a start without a message.
func startOf(c api.Call, p api.StartParams) (req api.StartRequest, err error) {
	if c.Identity, err = messageIdentity(c, history.KindExecutionStarted, p.Name, p.Message); err != nil {
		return req, err
	}
	id := p.ID
	if id == "" {
		if p.Once || len(p.ReplaceExisting) > 0 {
			return req, fmt.Errorf("%w: the ID is empty, so the start cannot use or replace an existing instance", api.ErrInvalid)
		}
		id = copyID(c, "")
	}
	if req, err = newRun(c, id, p.NewRun); err != nil {
		return req, err
	}
	req.SameOrchestrator, req.RandomID = p.Once, p.ID == "" && p.MessageID == ""
	if p.Once {
		req.Reuse.KeepOthers()
	}
	return req, nil
}

// newRun checks the description of a run, and returns its start.
func newRun(c api.Call, id history.InstanceID, r api.NewRun) (req api.StartRequest, err error) {
	switch err := decision.CheckInstanceTags(r.Tags); {
	case err != nil:
		return req, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	case r.Name == "":
		return req, fmt.Errorf("%w: the name of the orchestration is empty", api.ErrInvalid)
	case r.Queue == "" && (r.QueueKey != "" || r.QueueLimits != nil || r.Priority != 0):
		return req, fmt.Errorf("%w: queueKey, queueLimits and priority need queue", api.ErrInvalid)
	case r.Delay < 0 || r.Delay > 0 && !r.StartAt.IsZero():
		return req, fmt.Errorf("%w: want either startAt or a delay that is not negative", api.ErrInvalid)
	}
	req = api.StartRequest{
		Instance: c.Instance(id), Execution: newExecutionID(), Name: r.Name, Version: r.Version, Input: history.Payload(r.Input),
		Tags: r.Tags, ScheduledStart: r.StartAt.UTC(), Timeout: time.Duration(r.Timeout), Trace: c.Trace, Identity: c.Identity,
		Reuse: api.ReusePolicy{}, // not nil, for which a leader of release 0.6 may replace an ended instance
	}
	if r.Delay > 0 {
		req.ScheduledStart = time.Now().UTC().Add(time.Duration(r.Delay))
	}
	if r.Queue != "" {
		req.Queue = &history.QueueEntry{Queue: r.Queue, Key: r.QueueKey, Limits: r.QueueLimits, Priority: r.Priority}
	}
	for _, status := range r.ReplaceExisting {
		req.Reuse[status] = api.ReuseReplace
	}
	return req, nil
}

// historyCursor has the episode with which a page begins, the number of events before it, and the execution.
const historyCursor = "%d.%d.%x"

func (m *Rooms) getHistory(ctx context.Context, c api.Call, p api.HistoryParams) (api.HistoryEvents, error) {
	req := api.HistoryRequest{Instance: c.Instance(p.ID), Run: c.Run, Execution: p.Execution, Earlier: true}
	var position int64
	if p.Cursor != "" {
		if _, err := fmt.Sscanf(p.Cursor, historyCursor, &req.FromEpisode, &position, &req.Execution); err != nil || req.FromEpisode <= 0 {
			return api.HistoryEvents{}, fmt.Errorf("%w: the cursor is not one of a history", api.ErrInvalid)
		}
	}
	page, err := m.Runs.History(ctx, req)
	if err != nil {
		return api.HistoryEvents{}, err
	}
	answer := api.HistoryEvents{Execution: page.Execution}
	for _, e := range page.Events {
		position++
		event, err := historyEvent(position, e)
		if err != nil {
			return api.HistoryEvents{}, fmt.Errorf("describe event %d: %w", position, err)
		}
		answer.Events = append(answer.Events, event)
	}
	if page.NextEpisode != 0 {
		answer.Cursor = fmt.Sprintf(historyCursor, page.NextEpisode, position, page.Execution)
	}
	return answer, nil
}

// historyEvent has the fields of [eventjson.FieldsOf]. But payloads and failures stand apart, where an [api.Conversion]
// finds them.
func historyEvent(position int64, e history.Event) (out api.HistoryEvent, err error) {
	out = api.HistoryEvent{Position: position, ID: e.ID, Time: e.Time.UTC(), Type: e.Body.Kind().String()}
	body := reflect.Indirect(reflect.ValueOf(e.Body))
	e.Body = api.WithoutPayloads(e.Body).(history.Body)
	fields := eventjson.FieldsOf(e)
	take := func(name, field string) api.Value {
		if _, isPayload := fields[name].(json.RawMessage); !isPayload {
			return nil
		}
		delete(fields, name)
		return body.FieldByName(field).Bytes()
	}
	out.Input = take("input", "Input")
	if out.Result = take("result", "Result"); out.Result == nil {
		out.Result = take("reason", "Reason")
	}
	if _, failed := fields["failure"].(*eventjson.Failure); failed {
		out.Failure = body.FieldByName("Failure").Interface().(*history.Failure)
		delete(fields, "failure")
	}
	delete(fields, "removed")
	note, _ := e.Note() // the fields have the error
	for _, step := range note.Removed {
		for _, e := range step.Events() {
			removed, failure := historyEvent(0, e)
			out.Removed, err = append(out.Removed, removed), cmp.Or(err, failure)
		}
	}
	if len(fields) > 0 && err == nil {
		out.Fields, err = api.Encode(fields)
	}
	return out, err
}
