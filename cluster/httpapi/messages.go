package httpapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
)

func (h *Handler) raise(ctx context.Context, c *call) (answer, error) {
	event, err := c.event()
	if err == nil {
		_, err = h.raiseEvent(ctx, c, event)
	}
	return accepted, err
}

// raiseEvent does the operation for a route.
func (h *Handler) raiseEvent(ctx context.Context, c *call, event api.EventParams) (api.Raised, error) {
	raised, err := h.doOperation(ctx, api.RaiseEvent.Operation, api.Call{Hub: c.ref.Hub, Trace: c.trace()}, event)
	if err != nil {
		return api.Raised{}, err
	}
	return raised.(api.Raised), nil
}

// startAndRaise takes the event from the body, so that the URL can be that of a webhook.
func (h *Handler) startAndRaise(ctx context.Context, c *call) (answer, error) {
	timeout, v, replace := c.query.timeout(), c.query.view(), c.query.replaced("replaceExisting")
	var input history.Payload
	if text := c.query.text("input"); text != "" {
		if input = history.Payload(text); !json.Valid(input) {
			c.query.refuse("input", "JSON")
		}
	}
	event, err := c.event()
	if err = cmp.Or(c.query.err, err); err != nil {
		return answer{}, err
	}
	start, err := h.startRequest(ctx, c, input)
	if err != nil {
		return answer{}, err
	}
	event.Start = &api.NewRun{Name: start.Name, Version: start.Version, Input: api.Value(input), ReplaceExisting: slices.Collect(maps.Keys(replace))}
	if start.Queue != nil {
		event.Start.Queue, event.Start.QueueKey, event.Start.Priority = start.Queue.Queue, start.Queue.Key, start.Queue.Priority
	}
	raised, err := h.raiseEvent(ctx, c, event)
	if err != nil {
		return answer{}, err
	}
	return h.started(c, api.Run(raised.Run), timeout, v)
}

// replaced reads which instances a start replaces: those with some statuses.
func (q *query) replaced(name string) api.ReusePolicy {
	policy := api.ReusePolicy{}
	if all, err := parse.Bool(cmp.Or(q.text(name), "false")); err != nil {
		for _, status := range q.statuses(name) {
			policy[status] = api.ReuseReplace
		}
	} else if all {
		q.refuse(name, "the statuses in which all steps may run again, such as Failed")
	}
	return policy
}

// event returns the event of a call.
func (c *call) event() (api.EventParams, error) {
	if !c.saysJSON() {
		return api.EventParams{}, invalid("an event needs the header Content-Type: application/json")
	}
	data, err := c.jsonBody()
	return api.EventParams{ID: c.ref.ID, Name: c.path["eventName"], Input: api.Value(data), Message: api.Message{MessageID: c.idempotencyKey()}}, err
}

// identity returns the identity of a message with the header Idempotency-Key, and otherwise the zero value.
func (c *call) identity(kind history.Kind, name string) (api.RequestIdentity, error) {
	key := c.idempotencyKey()
	if key == "" {
		return api.RequestIdentity{}, nil
	}
	return api.RequestIdentity{Sent: time.Now()}.OfMessage(kind, name, key)
}

// idempotencyKey returns the header Idempotency-Key as a message ID; empty if there is none. It takes any key, because
// programs have sent keys before these had a meaning.
func (c *call) idempotencyKey() string {
	key := strings.Join(slices.Compact(slices.Clone(c.request.Header.Values("Idempotency-Key"))), ", ")
	if bare, err := strconv.Unquote(key); err == nil && strings.HasPrefix(key, `"`) { // senders use both forms
		key = bare
	}
	if key != "" && history.ValidateMessageID(key) != nil {
		key = fmt.Sprintf("%x", sha256.Sum256([]byte(key)))
	}
	return key
}
