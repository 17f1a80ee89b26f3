package embedded

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
)

// nodeConsole is the console of a node. Its client has no rights of its own: each call shows the token of
// a visit, and a call without one is not sent.
type nodeConsole struct {
	address string // of the node's API
	codec   reprise.Codec
	client  *client.Client // nil before open
}

// open is [cluster.Config].Console.
func (c *nodeConsole) open(node *cluster.Node) (_ http.Handler, err error) {
	options := []client.Option{client.WithCodec(c.codec), client.WithTokenFrom(access.VisitToken), onlyHere(c.address)}
	if tls := node.ClientTLS(); tls != nil {
		options = append(options, client.WithTLS(tls))
	}
	if c.client, err = client.Dial([]string{c.address}, options...); err != nil {
		return nil, err
	}
	if node.Access().HasFile() {
		return console.New(c.client, console.Guarded(console.AnyHost), console.WithVisitors(visitorOf)), nil
	}
	return console.New(c.client), nil
}

// visitorOf returns the visitor whom [access.Web.Visit] has admitted.
func visitorOf(ctx context.Context, hub history.TaskHub) console.Visitor {
	caller := access.CallerOf(ctx)
	has := func(role api.Role) bool { return caller.Check(api.Need{Role: role}, string(hub)) == nil }
	v := console.Visitor{Name: caller.Name, MayOperate: has(api.RoleOperate), MayAdminister: has(api.RoleAdminister)}
	v.MayReadAll, v.MayAdministerAll = caller.Check(api.ReaderOfAll, "") == nil, caller.Check(api.AdminOfAll, "") == nil
	for _, name := range slices.Sorted(maps.Keys(caller.Roles)) {
		if !v.MayReadAll && caller.Roles[name]&api.RoleRead != 0 {
			v.Hubs = append(v.Hubs, history.TaskHub(name))
		}
	}
	return v
}

func (c *nodeConsole) close() error {
	if c.client == nil {
		return nil
	}
	return c.client.Close()
}
