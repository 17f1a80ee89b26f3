package console

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
)

type entities struct {
	Entities []client.Entity
	Cursor   string
	Total    string
	Stay     time.Duration // of idle ones; 0: forever
}

func loadEntities(ctx context.Context, v *visit) (_ any, err error) {
	var l entities
	v.query = trimmed(v.query, "prefix")
	prefix := history.InstanceID("@" + strings.TrimPrefix(v.Get("prefix"), "@"))
	l.Entities, l.Cursor, err = v.client.EntitiesPage(ctx, prefix, v.Get("cursor"), pageRows)
	if err != nil {
		return l, err
	}
	l.Total = total(ctx, "entity", func(ctx context.Context, cursor string) (int64, string, error) {
		some, next, err := v.client.EntitiesPage(ctx, prefix, cursor, maxCounted/2)
		return int64(len(some)), next, err
	})
	hub, err := v.client.TaskHub(ctx)
	l.Stay = hub.Settings.Retain.Entities
	return l, err
}

// planExpiry sets for how long idle entities stay.
func planExpiry(ctx context.Context, v *visit) (*plan, error) {
	p := &plan{Verb: "Set the expiry", Subject: "of idle entities", Back: v.To("entities"), needs: api.SetTaskHub.Need}
	text := strings.TrimSpace(v.Get("stay"))
	if p.Asks = text == ""; p.Asks {
		p.Fields = []field{{"stay", "For how long they stay, or forever", "30d"}}
		return p, nil
	}
	var s history.HubSettings
	if _, err := parse.Word(text, "forever"); err != nil {
		if s.Retain.Entities, err = parse.Duration(text); err != nil || s.Retain.Entities == 0 || s.Check() != nil {
			return nil, badInput("expiry %.40q: want a time such as 36h or 30d, or forever", text)
		}
		p.Danger = true
	}
	p.do = func() (string, error) {
		return p.Back, v.client.SetTaskHub(ctx, v.Hub(), &s, history.HubRetainEntities)
	}
	if v.roleRefusal(p) != "" { // the dialog says so
		return p, nil
	}
	preview, err := client.Do(ctx, v.client, api.PreviewTaskHub, api.SetTaskHubParams{
		TaskHub: v.Hub(), Settings: (*api.HubSettings)(&s), Fields: []history.HubField{history.HubRetainEntities},
	})
	for _, consequence := range preview.Consequences {
		p.Consequences = append(p.Consequences, sentence(consequence))
	}
	return p, err
}

// entity answers: what is its state, and who holds it?
type entity struct {
	history.EntityDetail
	Why *explanation
}

// StatePayload returns its state for the template.
func (e entity) StatePayload() history.Payload { return history.Payload(e.State) }

// MayLetFail reports whether its next operation has panicked.
func (e entity) MayLetFail() bool { return slices.ContainsFunc(e.Causes, history.Cause.MayLetFail) }

func loadEntity(ctx context.Context, v *visit) (_ any, err error) {
	var e entity
	if e.EntityDetail, err = v.client.DescribeEntity(ctx, v.id()); err == nil {
		e.Why, err = explain(ctx, v)
	}
	return e, err
}

// planEntity plans a signal, a call, or the failure of an operation.
func planEntity(ctx context.Context, v *visit) (*plan, error) {
	if v.Get("action") == string(history.LetFail) {
		return planLetOperationFail(ctx, v)
	}
	operation := v.Get("operation")
	p := &plan{Verb: "Signal", Subject: v.Get("id"), Back: v.Of(v.id()), Fields: []field{dataField}}
	p.do = func() (string, error) { return p.Back, v.client.SignalEntity(ctx, v.id(), operation, v.data()) }
	outcome := "If it fails, the page of the entity lists it."
	if v.Get("action") == "call" {
		p.Verb, outcome = "Call", "Then you see its result or its error."
		p.do = func() (string, error) {
			result, err := v.client.AskEntity(ctx, v.id(), operation, v.data())
			if err == nil {
				p.Outcome = &result
			}
			return p.Back, err
		}
	}
	if p.Asks = operation == ""; p.Asks {
		p.Fields = []field{{"operation", "Name of the operation", "deposit"}}
		return p, nil
	}
	e, err := v.client.DescribeEntity(ctx, v.id())
	p.Consequences = []string{fmt.Sprintf("Runs the operation %q once. %s", operation, outcome)}
	if e.LockedBy != "" {
		p.Consequences = append(p.Consequences, fmt.Sprintf("It waits until %s releases its lock.", e.LockedBy))
	}
	if e.QueueLength > 0 {
		p.Consequences = append(p.Consequences, fmt.Sprintf("It waits behind %s.", count(e.QueueLength, "other request")))
	}
	return p, err
}

func planLetOperationFail(ctx context.Context, v *visit) (p *plan, err error) {
	p = &plan{Verb: "Let fail", Subject: "the next operation of " + v.Get("id"), Back: v.Of(v.id()), Danger: true}
	p.do = func() (string, error) { return p.Back, v.client.LetFail(ctx, v.id()) }
	p.Preview, err = v.client.Preview(ctx, v.id(), history.Change{Action: history.LetFail})
	return p, err
}
