package manage

import (
	"fmt"

	"github.com/reprise-run/reprise/api"
)

var (
	// ErrRemovalRefused: of [Admin.RemoveNode]: the cluster needs the node, or it is alive.
	ErrRemovalRefused = api.Errorf(api.CodeRefused, "removal refused")
	// ErrUpgradeRefused: of [Admin.UpgradeCluster]: not all nodes support the next format level.
	ErrUpgradeRefused = api.Errorf(api.CodeRefused, "upgrade refused")
	// ErrNoNode: the cluster has no node with that name.
	ErrNoNode = api.Errorf(api.CodeNoNode, "no such node")
)

// notFound returns an [api.ErrNotFound] for something that is no instance.
func notFound(format string, args ...any) error {
	return &api.Error{Code: api.CodeNotFound, Message: fmt.Sprintf(format, args...), Err: api.ErrNotFound}
}
