package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Visitor is a person who has signed in, with their roles in one task hub. It only decides what pages say: the
// cluster checks each call itself.
type Visitor struct {
	Name                      string
	MayOperate, MayAdminister bool
	// MayReadAll and MayAdministerAll are set if the visitor has the role for all task hubs.
	MayReadAll, MayAdministerAll bool
	// Hubs are the task hubs that the visitor may read, if that is not all. The first page leads to them, unless its URL
	// names a task hub.
	Hubs []history.TaskHub
}

// WithVisitors lets pages show who is signed in, with a button that posts to /sign-out. Dialogs then name a
// missing role before the visitor confirms. It protects nothing.
//
// The console calls identify once for each request, with its context. It must not block, and must be safe for
// concurrent use.
func WithVisitors(identify func(context.Context, history.TaskHub) Visitor) Option {
	return func(o *options) { o.identify = identify }
}

// home returns where a visitor begins who may not read the task hub of the view; empty for all others.
func (v *visit) home() string {
	switch {
	case v.Visitor == nil || v.Visitor.MayReadAll || len(v.Visitor.Hubs) == 0 || slices.Contains(v.Visitor.Hubs, v.Hub()):
		return ""
	case len(v.Visitor.Hubs) == 1:
		return v.To("", "hub", v.Visitor.Hubs[0])
	}
	return v.To("hubs")
}

// roleRefusal says which role the visitor lacks for a plan. Empty: none, or the visitor is not known.
func (v *visit) roleRefusal(p *plan) string {
	if v.Visitor == nil || p.reads {
		return ""
	}
	need, has := cmp.Or(p.needs, api.Operator), v.Visitor.MayOperate
	if need.Role == api.RoleAdminister {
		has = v.Visitor.MayAdministerAll || v.Visitor.MayAdminister && need.Where == api.InHub
	}
	if has {
		return ""
	}
	return need.Refusal(v.Hub())
}
