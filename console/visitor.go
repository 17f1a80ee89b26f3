package console

import (
	"cmp"
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Visitor is a person who has signed in, with their roles in one task hub. It only decides what pages say: the
// cluster checks each call itself.
type Visitor struct {
	Name                      string
	MayOperate, MayAdminister bool
	// MayReadAll is set if the visitor may read all task hubs.
	MayReadAll bool
	// Home is a task hub that the visitor may read, if they may not read this one. The first page leads there,
	// unless its URL names a task hub.
	Home history.TaskHub
}

// WithVisitors lets pages show who is signed in, with a button that posts to /sign-out. Dialogs then name a
// missing role before the visitor confirms. It protects nothing.
//
// The console calls identify once for each request, with its context. It must not block, and must be safe for
// concurrent use.
func WithVisitors(identify func(context.Context, history.TaskHub) Visitor) Option {
	return func(o *options) { o.identify = identify }
}

// roleRefusal says which role the visitor lacks for a plan. Empty: none, or the visitor is not known.
func (v *visit) roleRefusal(p *plan) string {
	if v.Visitor == nil || p.reads {
		return ""
	}
	need, has := cmp.Or(p.needs, api.Operator), v.Visitor.MayOperate
	if need.Role == api.RoleAdminister {
		has = v.Visitor.MayAdminister
	}
	if has {
		return ""
	}
	return need.Refusal(v.Hub())
}
