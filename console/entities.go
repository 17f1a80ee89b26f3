package console

import (
	"context"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

type entities struct {
	Entities []client.Entity
	Cursor   string
}

func loadEntities(ctx context.Context, v *visit) (_ any, err error) {
	var l entities
	prefix := history.InstanceID("@" + strings.TrimPrefix(v.Get("prefix"), "@"))
	l.Entities, l.Cursor, err = v.client.EntitiesPage(ctx, prefix, v.Get("cursor"), pageRows)
	return l, err
}

// entity answers: what is its state, and who holds it?
type entity struct {
	history.EntityDetail
	Why *explanation
}

func loadEntity(ctx context.Context, v *visit) (_ any, err error) {
	var e entity
	if e.EntityDetail, err = v.client.DescribeEntity(ctx, v.id()); err == nil {
		e.Why, err = explain(ctx, v)
	}
	return e, err
}

// planEntity plans a signal, a call, or the dismissal of failed signals.
func planEntity(ctx context.Context, v *visit) (*plan, error) {
	if v.Get("action") == "dismiss" {
		return planDismiss(ctx, v)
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
