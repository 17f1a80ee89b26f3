package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// A task hub is deleted in two steps. First its settings say so. Then the leader of each partition ends
// and deletes everything in it, and clients can start nothing there. When nothing is left, the leader of
// the system group drops the settings.

// DeleteTaskHub ends and deletes everything in a task hub. It returns when that is committed, and the
// cluster does it afterwards. [TaskHub].Settings.Deleted is set until it is done. Errors: as for
// [Node.SetTaskHub].
func (n *Node) DeleteTaskHub(ctx context.Context, name history.TaskHub) error {
	if name == "" {
		return fmt.Errorf("%w: delete a task hub: it has no name", leader.ErrInvalid)
	}
	return n.SetTaskHub(ctx, name, &history.HubSettings{Deleted: true})
}

// deletedPause is how often the leader of the system group looks whether task hubs are empty.
const deletedPause = 2 * time.Second

// forgetDeletedHubs drops the settings of deleted task hubs that are empty, while this node leads the
// system group. It looks twice, because a message may be on its way from one partition to another.
func (n *Node) forgetDeletedHubs(ctx context.Context) {
	empty := make(map[history.TaskHub]bool) // at the last look
	for {
		changed := n.changed.Wait()
		hubs := n.layouts.DeletedHubs()
		if len(hubs) == 0 {
			select {
			case <-ctx.Done():
				return
			case <-changed:
			}
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(deletedPause):
		}
		if !n.control.System.Leads() {
			clear(empty)
			continue
		}
		for _, hub := range hubs {
			was := empty[hub]
			if empty[hub] = n.isEmpty(ctx, hub); !was || !empty[hub] {
				continue
			}
			_, err := n.control.System.Change(ctx, func(l *layout.Layout) *layout.Layout { return l.WithoutDeletedHub(hub) })
			if err == nil {
				n.log.Info("deleted a task hub", "hub", hub)
				delete(empty, hub)
			}
		}
	}
}

// isEmpty reports whether nothing is left in a task hub. After an upgrade, it is not known for a while.
func (n *Node) isEmpty(ctx context.Context, hub history.TaskHub) bool {
	ctx, cancel := context.WithTimeout(ctx, admitPatience)
	defer cancel()
	counts, err := n.CountInstances(ctx, CountQuery{Hub: hub})
	if err != nil || counts.Incomplete || counts.Groups[""] > 0 {
		return false
	}
	entities, err := n.Entities(ctx, EntitiesQuery{Hub: hub, Transient: true, Limit: 1})
	return err == nil && len(entities.Entities) == 0
}
