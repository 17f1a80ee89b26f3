package manage

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/ended"
	"github.com/reprise-run/reprise/internal/tasktags"
)

// bindMessages binds the operations that talk to the code of an orchestration.
func (m *Rooms) bindMessages(h api.Handlers) {
	api.Bind(h, api.RaiseEvent, func(ctx context.Context, c api.Call, p api.EventParams) (_ api.Raised, err error) {
		if c.Identity, err = messageIdentity(c, history.KindEventRaised, p.Name, p.Message); err != nil {
			return api.Raised{}, err
		}
		if p.Start != nil {
			sent, err := m.sendOrStart(ctx, c, p, false)
			return api.Raised{Run: sent.Run.Execution, Started: sent.Run.Started}, err
		}
		return api.Raised{}, m.Runs.Raise(ctx, api.RaiseRequest{
			Instance: c.Instance(p.ID), Run: c.Run, Name: p.Name, Data: history.Payload(p.Input), Tags: p.Tags,
			Trace: c.Trace, Identity: c.Identity, RefuseEnded: true,
		})
	})
	api.Bind(h, api.Query, func(ctx context.Context, c api.Call, p api.QueryParams) (api.Reply, error) {
		a, err := m.Runs.Query(ctx, api.QueryRequest{Instance: c.Instance(p.ID), Run: c.Run, Name: p.Name, Input: history.Payload(p.Input)})
		return api.Reply{Result: api.Value(a.Result), Failure: a.Failure}, err
	})
	api.Bind(h, api.Update, func(ctx context.Context, c api.Call, p api.EventParams) (_ api.Reply, err error) {
		if c.Identity, err = messageIdentity(c, history.KindUpdateRequested, p.Name, p.Message); err != nil {
			return api.Reply{}, err
		}
		var sent api.SendAnswer
		if p.Start != nil {
			sent, err = m.sendOrStart(ctx, c, p, true)
		} else {
			sent.Reply, err = m.Runs.Update(ctx, api.UpdateRequest{
				Instance: c.Instance(p.ID), Run: c.Run, Name: p.Name, Input: history.Payload(p.Input), Tags: p.Tags, Identity: c.Identity,
			})
		}
		if err != nil {
			return api.Reply{}, err
		}
		return replyOf(sent.Reply)
	})
}

// messageIdentity returns the identity of a request that may have a message ID.
func messageIdentity(c api.Call, kind history.Kind, name string, m api.Message) (api.RequestIdentity, error) {
	if m.MessageID == "" {
		return c.Identity, nil
	}
	return c.Identity.OfMessage(kind, name, m.MessageID)
}

// sendOrStart sends an event or an update that has a start.
func (m *Rooms) sendOrStart(ctx context.Context, c api.Call, p api.EventParams, update bool) (api.SendAnswer, error) {
	start, err := newRun(c, p.ID, *p.Start)
	if err != nil {
		return api.SendAnswer{}, err
	}
	start.SameOrchestrator = true
	sent, err := m.Runs.Send(ctx, api.SendRequest{Start: start, Update: update, Name: p.Name, Data: history.Payload(p.Input), Tags: p.Tags})
	if errors.Is(err, api.ErrExists) {
		err = api.ErrEnded
		if in, unread := m.Runs.Status(ctx, api.StatusRequest{Instance: start.Instance}); unread == nil { // else no advice
			err = fmt.Errorf("%w: %s", err, ended.Advice(in.Status, "a rewind", "replaceExisting="+in.Status.String()))
		}
	}
	return sent, err
}

// replyOf returns the reply of the code. The failures that a leader sends in its place become errors.
func replyOf(r api.UpdateReply) (api.Reply, error) {
	switch f := r.Failure; {
	case f == nil:
	case f.Type == history.FailureNoHandler:
		return api.Reply{}, api.Errorf(api.CodeNoHandler, "%s", f.Message)
	case f.Type == history.FailureReplyGone:
		return api.Reply{}, api.Errorf(api.CodeReplyGone, "%s", f.Message)
	case f.Type == history.FailureEnded && r.Refused:
		return api.Reply{}, api.Errorf(api.CodeEnded, "%s; the update had no effect", f.Message)
	case f.Type == history.FailureEnded:
		return api.Reply{}, api.Errorf(api.CodeNoReply, "%s; the update may have had an effect", f.Message)
	}
	return api.Reply{Result: api.Value(r.Result), Failure: r.Failure, Refused: r.Refused}, nil
}

func (m *Rooms) bindEntities(h api.Handlers) {
	api.Bind(h, api.SignalEntity, func(ctx context.Context, c api.Call, p api.SignalParams) (_ api.None, err error) {
		if err := history.ValidateOperationName(p.Operation); err != nil {
			return api.None{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
		}
		if c.Identity, err = messageIdentity(c, history.KindEntityOperationSignaled, p.Operation, p.Message); err != nil {
			return api.None{}, err
		}
		return api.None{}, m.Runs.Signal(ctx, api.SignalRequest{
			Entity: c.Instance(p.ID), Operation: p.Operation, Input: history.Payload(p.Input), ScheduledTime: p.At.UTC(), Trace: c.Trace, Identity: c.Identity,
		})
	})
	api.Bind(h, api.CallEntity, func(ctx context.Context, c api.Call, p api.EntityCallParams) (api.Reply, error) {
		r, err := m.Runs.CallEntity(ctx, api.CallRequest{
			Entity: c.Instance(p.ID), Operation: p.Operation, Input: history.Payload(p.Input), Trace: c.Trace, Identity: c.Identity, MessageID: p.MessageID,
		})
		if err != nil {
			return api.Reply{}, err
		}
		return replyOf(api.UpdateReply{Result: r.Result, Failure: r.Failure})
	})
	api.Bind(h, api.GetEntity, func(ctx context.Context, c api.Call, p api.OneEntity) (api.EntityState, error) {
		e, err := m.Runs.Entity(ctx, api.EntityStatusRequest{Entity: c.Instance(p.ID), State: true})
		return entityState(e), err
	})
	api.Bind(h, api.ListEntities, func(ctx context.Context, c api.Call, p api.EntitiesParams) (_ api.EntityList, err error) {
		q := EntitiesQuery{
			Hub: c.Hub, Prefix: history.EntityPrefix(p.Prefix), From: p.From, To: p.To, State: p.Payloads, Transient: p.Transient, Limit: p.Limit, Token: p.Cursor,
		}
		var page EntitiesList
		if p.Key != "" {
			page, err = m.Runs.entitiesWithKey(ctx, q, p.Key)
		} else {
			page, err = m.Runs.Entities(ctx, q)
		}
		list := api.EntityList{Cursor: page.Token}
		for _, e := range page.Entities {
			list.Entities = append(list.Entities, entityState(e))
		}
		return list, err
	})
}

func entityState(e api.Entity) api.EntityState {
	return api.EntityState{ID: e.Ref.ID, Exists: e.Exists, State: api.Value(e.State), Modified: e.Modified.UTC(), Backlog: e.Backlog, LockedBy: e.LockedBy}
}

// bindAttempts binds the operations for activities that finish outside the cluster.
func (m *Rooms) bindAttempts(h api.Handlers) {
	complete := func(ctx context.Context, c api.Call, token string, req api.CompleteRequest) (_ api.None, err error) {
		if req.Token, err = c.Attempt(token); err != nil {
			return api.None{}, err
		}
		req.Identity = c.Identity
		return api.None{}, m.Runs.CompleteActivity(ctx, req)
	}
	api.Bind(h, api.CompleteActivity, func(ctx context.Context, c api.Call, p api.CompletionParams) (api.None, error) {
		return complete(ctx, c, p.Token, api.CompleteRequest{Result: history.Payload(p.Result)})
	})
	api.Bind(h, api.FailActivity, func(ctx context.Context, c api.Call, p api.FailureParams) (api.None, error) {
		if p.Failure == nil {
			return api.None{}, fmt.Errorf("%w: there is no failure", api.ErrInvalid)
		}
		return complete(ctx, c, p.Token, api.CompleteRequest{Failure: tasktags.Marked(p.Failure)})
	})
}
