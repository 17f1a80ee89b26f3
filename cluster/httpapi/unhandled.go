package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/parse"
)

func (h *Handler) listUnhandled(ctx context.Context, c *call) (answer, error) {
	q := manage.UnhandledQuery{Hub: c.ref.Hub, Filter: c.query.unhandledFilter(), Token: c.continuation()}
	if c.query.err != nil {
		return answer{}, c.query.err
	}
	list, err := h.node.Runs().Unhandled(ctx, q)
	all := []eventjson.Unhandled{}
	for _, u := range list.Signals {
		all = append(all, eventjson.UnhandledOf(u))
	}
	return page(all, list.Token), err
}

// dismissUnhandled dismisses the items of one ID, up to the newest one that the caller has seen.
func (h *Handler) dismissUnhandled(ctx context.Context, c *call) (answer, error) {
	// If a misspelled filter were ignored, it would delete too much.
	c.query.only("instanceId", "kind", "until", "taskHub", "connection", "code")
	c.query.notEmpty("kind", "taskHub")
	q := manage.UnhandledQuery{Hub: c.ref.Hub, Filter: c.query.unhandledFilter()}
	switch {
	case c.query.err != nil:
		return answer{}, c.query.err
	case q.Filter.ID == "" || q.Filter.Until.IsZero():
		return answer{}, invalid("a dismissal needs the parameters instanceId and until")
	}
	c.about.Instance = string(q.Filter.ID)
	for done := map[history.UnhandledKind]bool{}; ; {
		list, err := h.node.Runs().Unhandled(ctx, q)
		for _, u := range list.Signals {
			if err == nil && !done[u.Kind] {
				done[u.Kind], err = true, h.node.Runs().Dismiss(ctx, api.DismissRequest{
					Entity: api.InstanceRef{Hub: q.Hub, ID: u.Entity}, Until: q.Filter.Until,
					Checks: u.Kind == history.UnhandledCheck, Unread: u.Kind == history.UnhandledUnread,
				})
			}
		}
		if err != nil {
			return answer{}, fmt.Errorf("dismiss the items of %q: %w", q.Filter.ID, err)
		}
		if q.Token = list.Token; q.Token == "" {
			return answer{status: http.StatusNoContent}, nil
		}
	}
}

func (q *query) unhandledFilter() history.UnhandledFilter {
	f := history.UnhandledFilter{ID: history.InstanceID(q.text("instanceId")), IDPrefix: history.InstanceID(q.text("instanceIdPrefix")), Until: q.time("until")}
	for _, kind := range parse.List(strings.Join(q.list("kind"), ",")) {
		f.Kinds = append(f.Kinds, history.UnhandledKind(kind))
	}
	return f
}
