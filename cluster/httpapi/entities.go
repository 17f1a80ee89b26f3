package httpapi

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
)

// entityStatus is the JSON form of an entity in a list.
type entityStatus struct {
	ID struct {
		Name string `json:"name"`
		Key  string `json:"key"`
	} `json:"entityId"`
	Modified time.Time `json:"lastOperationTime"`
	State    any       `json:"state,omitempty"`
}

func (h *Handler) entity(ctx context.Context, c *call) (answer, error) {
	e, err := h.node.Runs().Entity(ctx, api.EntityStatusRequest{Entity: c.ref, State: true})
	if err == nil && !e.Exists {
		err = api.ErrNotFound
	}
	return found(eventjson.Payload(e.State)), err
}

func (h *Handler) listEntities(ctx context.Context, c *call) (answer, error) {
	q := cluster.EntitiesQuery{
		Hub: c.ref.Hub, From: c.query.time("lastOperationTimeFrom"), To: c.query.time("lastOperationTimeTo"),
		State: c.query.flag("fetchState", false), Limit: c.query.count("top"), Token: c.continuation(),
	}
	if c.query.err != nil {
		return answer{}, c.query.err
	}
	if name := c.part("entityName"); name != "" {
		q.Prefix = history.EntityID(name, "")
	}
	list, err := h.node.Runs().Entities(ctx, q)
	if err != nil {
		return answer{}, fmt.Errorf("list entities: %w", err)
	}
	all := []entityStatus{}
	for _, e := range list.Entities {
		s := entityStatus{Modified: e.Modified.UTC()}
		s.ID.Name, s.ID.Key = e.Ref.ID.Entity()
		if q.State {
			s.State = eventjson.Payload(e.State)
		}
		all = append(all, s)
	}
	return page(all, list.Token), nil
}

func (h *Handler) signal(ctx context.Context, c *call) (_ answer, err error) {
	req := api.SignalRequest{Entity: c.ref, Operation: c.query.text("op"), Trace: c.trace()}
	if c.takesText() {
		req.Input = textPayload(string(c.body))
		err = c.checkPlain(req.Input)
	} else {
		req.Input, err = c.jsonBody()
	}
	if err != nil {
		return answer{}, err
	}
	return h.sendSignal(ctx, c, req)
}

func (h *Handler) deleteEntity(ctx context.Context, c *call) (answer, error) {
	return h.sendSignal(ctx, c, api.SignalRequest{Entity: c.ref, Operation: "delete", Trace: c.trace()})
}

func (h *Handler) sendSignal(ctx context.Context, c *call, req api.SignalRequest) (_ answer, err error) {
	if req.Identity, err = c.identity(history.KindEntityOperationSignaled, req.Operation); err != nil {
		return answer{}, err
	}
	return accepted, h.node.Runs().Signal(ctx, req)
}
