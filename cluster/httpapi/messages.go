package httpapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/ended"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/partition/leader"
)

func (h *Handler) raise(ctx context.Context, c *call) (answer, error) {
	event, err := c.event()
	if err != nil {
		return answer{}, err
	}
	return accepted, h.node.Runs().Raise(ctx, event)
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
	start.Identity, start.Reuse, start.SameOrchestrator = event.Identity, replace, true
	sent, err := h.node.Runs().Send(ctx, leader.SendRequest{Start: start, Name: event.Name, Data: event.Data})
	if errors.Is(err, leader.ErrExists) {
		err = leader.ErrEnded
		if in, unread := h.node.Runs().Status(ctx, leader.StatusRequest{Instance: start.Instance}); unread == nil { // else no advice
			err = fmt.Errorf("%w: %s", err, ended.Advice(in.Status, "a rewind", "replaceExisting="+in.Status.String()))
		}
	}
	if err != nil {
		return answer{}, err
	}
	return h.started(c, leader.Run(sent.Run.Execution), timeout, v)
}

// replaced reads which instances a start replaces: those with some statuses.
func (q *query) replaced(name string) leader.ReusePolicy {
	policy := leader.ReusePolicy{}
	if all, err := parse.Bool(cmp.Or(q.text(name), "false")); err != nil {
		for _, status := range q.statuses(name) {
			policy[status] = leader.Replace
		}
	} else if all {
		q.refuse(name, "the statuses in which all steps may run again, such as Failed")
	}
	return policy
}

// event returns the event of a call.
func (c *call) event() (req leader.RaiseRequest, err error) {
	if !c.saysJSON() {
		return req, invalid("an event needs the header Content-Type: application/json")
	}
	req = leader.RaiseRequest{Instance: c.ref, Name: c.path["eventName"], Trace: c.trace(), RefuseEnded: true}
	if req.Data, err = c.jsonBody(); err != nil {
		return req, err
	}
	req.Identity, err = c.identity(history.KindEventRaised, req.Name)
	return req, err
}

// identity returns the identity of a message with the header Idempotency-Key, and otherwise the zero value.
// It takes any key, because programs have sent keys before these had a meaning.
func (c *call) identity(kind history.Kind, name string) (leader.RequestIdentity, error) {
	key := strings.Join(slices.Compact(slices.Clone(c.request.Header.Values("Idempotency-Key"))), ", ")
	if bare, err := strconv.Unquote(key); err == nil && strings.HasPrefix(key, `"`) { // senders use both forms
		key = bare
	}
	if key == "" {
		return leader.RequestIdentity{}, nil
	}
	if history.ValidateMessageID(key) != nil {
		key = fmt.Sprintf("%x", sha256.Sum256([]byte(key)))
	}
	return leader.RequestIdentity{Sent: time.Now()}.OfMessage(kind, name, key)
}
