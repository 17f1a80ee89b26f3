package console

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// failedSignals answers: which signals had no effect? With the parameter events: which events found no open run?
type failedSignals struct {
	Signals []history.FailedSignal
	Cursor  string
}

func loadFailedSignals(ctx context.Context, v *visit) (_ any, err error) {
	var l failedSignals
	page := v.client.FailedSignalsPage
	if v.Get("events") != "" {
		page = v.client.DroppedEventsPage
	}
	l.Signals, l.Cursor, err = page(ctx, history.InstanceID(v.Get("prefix")), v.Get("cursor"))
	return l, err
}

func planDismiss(ctx context.Context, v *visit) (*plan, error) {
	p := &plan{Verb: "Dismiss failed signals", Subject: v.Get("id"), Back: v.Of(v.id()), Danger: true}
	e, err := v.client.DescribeEntity(ctx, v.id())
	if len(e.Failed) == 0 {
		p.Refusal = "It has no failed signals."
		return p, err
	}
	newest := e.Failed[0].Time
	p.Seen = iso(newest)
	p.Consequences = []string{fmt.Sprintf("Deletes %s, inputs included. The entity does not change.", count(len(e.Failed), "failed signal"))}
	p.do = func() (string, error) { return p.Back, v.client.DismissFailedSignals(ctx, v.id(), newest) }
	return p, err
}

// planDismissEvents plans to delete the dropped events for an ID, up to the one whose link was followed.
func planDismissEvents(ctx context.Context, v *visit) (*plan, error) {
	p := &plan{Verb: "Dismiss dropped events", Subject: v.Get("id"), Back: v.To("failed-signals", "events", 1), Danger: true}
	until, err := time.Parse(time.RFC3339Nano, v.Get("until"))
	if err != nil {
		return nil, fmt.Errorf("%w: until: %w", client.ErrInvalid, err)
	}
	p.Consequences = []string{"Deletes this event and the older ones for the same ID, data included."}
	p.do = func() (string, error) { return p.Back, v.client.DismissDroppedEvents(ctx, v.id(), until) }
	return p, nil
}
