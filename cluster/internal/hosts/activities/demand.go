package activities

import (
	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
)

// demand is what an attempt asks of a node. It is the same for all nodes, and finding it takes the locks of other
// parts. So it is found once, and before the dispatcher's lock, which all leaders of the node share.
type demand struct {
	slots.User
	options  *history.TaskOptions
	function string  // the name under which a node binds it
	yielded  bool    // the nodes leave it to the workers of its task hub
	scope    string  // of its task hub
	spare    int     // its room beyond the capacity of a node
	group    goGroup // nil: no Go worker binds it
}

func (d *Dispatcher) demandOf(u slots.User, options *history.TaskOptions) demand {
	f := d.cfg.function(u)
	return demand{
		User: u, options: options, function: f.Activity, scope: hubScope(u.Hub), spare: d.cfg.spare(u.Activity), group: d.inGo.Load().groups[f],
		yielded: d.cfg.Yielded != nil && d.cfg.Yielded(history.Work{Hub: f.Hub, Kind: history.ActivityWork, Name: f.Activity}),
	}
}

// boundBy reports whether a node has the activity for the task hub.
func (m *demand) boundBy(t *target) bool { return !m.yielded && t.binds(m.function) }

// runsOn reports whether it also has the labels.
func (m *demand) runsOn(t *target) bool { return m.boundBy(t) && t.hasLabels(m.options) }
