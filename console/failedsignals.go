package console

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// failedSignals answers: which signals had no effect?
type failedSignals struct {
	Signals []history.FailedSignal
	Cursor  string
}

func loadFailedSignals(ctx context.Context, v *visit) (_ any, err error) {
	var l failedSignals
	l.Signals, l.Cursor, err = v.client.FailedSignalsPage(ctx, history.InstanceID(v.Get("prefix")), v.Get("cursor"))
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
