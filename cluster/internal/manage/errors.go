package manage

import "errors"

var (
	// ErrRemovalRefused: of [Admin.RemoveNode]: the cluster needs the node, or it is alive.
	ErrRemovalRefused = errors.New("removal refused")
	// ErrUpgradeRefused: of [Admin.UpgradeCluster]: not all nodes support the next format level.
	ErrUpgradeRefused = errors.New("upgrade refused")
	// ErrNoNode: the cluster has no node with that name.
	ErrNoNode = errors.New("no such node")
)
