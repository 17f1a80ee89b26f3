package console

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/bulkview"
)

// unhandled answers: what has no code dealt with?
type unhandled struct {
	Items  []history.Unhandled
	Cursor string
	Total  string
}

// Kinds are the choices of the filter.
func (unhandled) Kinds() []history.UnhandledKind { return history.UnhandledKinds() }

func loadUnhandled(ctx context.Context, v *visit) (any, error) {
	v.query = trimmed(v.query, "prefix")
	filter, err := unhandledFilter(v)
	l := unhandled{Cursor: v.Get("cursor")}
	for more := err == nil; more; more = err == nil && len(l.Items) == 0 && l.Cursor != "" {
		l.Items, l.Cursor, err = v.client.UnhandledPage(ctx, filter, l.Cursor)
	}
	if len(l.Items) > 0 {
		l.Total = total(ctx, "item", func(ctx context.Context, cursor string) (n int64, _ string, _ error) {
			some, next, err := v.client.UnhandledPage(ctx, filter, cursor)
			for _, u := range some {
				n += u.Count()
			}
			return n, next, err
		})
	}
	return l, err
}

func unhandledFilter(v *visit) (f history.UnhandledFilter, err error) {
	f = history.UnhandledFilter{ID: v.id(), IDPrefix: history.InstanceID(v.Get("prefix"))}
	if kind := v.Get("kind"); kind != "" {
		f.Kinds = []history.UnhandledKind{history.UnhandledKind(kind)}
	}
	if until := v.Get("until"); until != "" {
		if f.Until, err = time.Parse(time.RFC3339Nano, until); err != nil {
			return f, badInput("the parameter until: %w", err)
		}
		f.Until = history.Bound(f.Until)
	}
	return f, nil
}

// planDismiss plans to dismiss all items that the same parameters list.
func planDismiss(ctx context.Context, v *visit) (*plan, error) {
	filter, err := unhandledFilter(v)
	if err != nil {
		return nil, err
	}
	d, err := bulkview.PlanDismissal(ctx, v.client, filter)
	if err != nil {
		return nil, err
	}
	p := &plan{Verb: "Dismiss", Subject: v.Get("id"), Back: v.To("unhandled"), Danger: true}
	if v.id() != "" && v.Get("until") == "" { // the links of the list have a time
		p.Back = v.Of(v.id())
	}
	if d.Count == 0 {
		p.Refusal = "There is nothing to dismiss."
		return p, nil
	}
	newest := slices.MaxFunc(d.Newest, func(a, b history.Unhandled) int { return a.Time.Compare(b.Time) })
	p.Seen = fmt.Sprint(d.Count, " ", iso(newest.Time))
	p.Consequences = []string{fmt.Sprintf("Deletes %s with their data. Retention no longer spares a run for them.", count(d.Count, "item"))}
	if d.Checks > 0 {
		p.Consequences = append(p.Consequences, fmt.Sprintf("That includes %s to check. The earlier executions that were kept for such steps are deleted, and the runs can be purged.", count(d.Checks, "step")))
	}
	rest := d.Count
	for _, u := range d.First {
		if line := fmt.Sprintf("No longer listed for %s: %s (%s).", u.Entity, u.Operation, history.Shorten(u.Failure.Text(), 200)); !slices.Contains(p.Consequences, line) {
			p.Consequences, rest = append(p.Consequences, line), rest-u.Count()
		}
	}
	if rest > 0 {
		p.Consequences = append(p.Consequences, fmt.Sprintf("And %s more.", number(rest)))
	}
	p.do = func() (string, error) { return p.Back, v.client.Dismiss(ctx, d.Newest...) }
	return p, nil
}
