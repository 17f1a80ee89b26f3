package console

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// unhandled answers: what has no code dealt with?
type unhandled struct {
	Items  []history.Unhandled
	Cursor string
}

// Kinds are the choices of the filter.
func (unhandled) Kinds() []history.UnhandledKind { return history.UnhandledKinds() }

func loadUnhandled(ctx context.Context, v *visit) (any, error) { return readUnhandled(ctx, v) }

func readUnhandled(ctx context.Context, v *visit) (l unhandled, err error) {
	filter := history.UnhandledFilter{ID: v.id(), IDPrefix: history.InstanceID(v.Get("prefix"))}
	if kind := v.Get("kind"); kind != "" {
		filter.Kinds = []history.UnhandledKind{history.UnhandledKind(kind)}
	}
	if until := v.Get("until"); until != "" {
		if filter.Until, err = time.Parse(time.RFC3339Nano, until); err != nil {
			return l, fmt.Errorf("%w: until: %w", client.ErrInvalid, err)
		}
	}
	for l.Cursor = v.Get("cursor"); ; {
		if l.Items, l.Cursor, err = v.client.UnhandledPage(ctx, filter, l.Cursor); err != nil || len(l.Items) > 0 || l.Cursor == "" {
			return l, err
		}
	}
}

// shownDismissals is how many items the dialog names.
const shownDismissals = 20

// planDismiss plans to dismiss the page of items that the same parameters list.
func planDismiss(ctx context.Context, v *visit) (*plan, error) {
	l, err := readUnhandled(ctx, v)
	if err != nil {
		return nil, err
	}
	p := &plan{Verb: "Dismiss", Subject: v.Get("id"), Back: v.To("unhandled"), Danger: true}
	if v.id() != "" && v.Get("until") == "" { // the links of the list have a time
		p.Back = v.Of(v.id())
	}
	if len(l.Items) == 0 {
		p.Refusal = "There is nothing to dismiss."
		return p, nil
	}
	var newest time.Time
	var items int64
	for i, u := range l.Items {
		items += u.Count()
		if u.Time.After(newest) {
			newest = u.Time
		}
		if i < shownDismissals {
			p.Consequences = append(p.Consequences, fmt.Sprintf("No longer listed for %s: %s (%s).", u.Entity, u.Operation, history.Shorten(u.Failure.Text(), 200)))
		}
	}
	p.Seen = fmt.Sprint(items, " ", iso(newest))
	p.Consequences = append(p.Consequences, fmt.Sprintf("Deletes %s with their data, and the older ones of the same IDs and kinds.", count(items, "item")),
		"Earlier executions that were kept for steps to check are deleted. Retention no longer spares the runs.")
	p.do = func() (string, error) { return p.Back, v.client.Dismiss(ctx, l.Items...) }
	return p, nil
}
