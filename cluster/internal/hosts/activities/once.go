package activities

import "github.com/reprise-run/reprise/internal/contract"

// Some activities run at most once for each attempt. The request to run an attempt may come
// twice: after its result was recorded and forgotten, or to another process of the node. So
// the runner remembers the newest fence. A leader gives such attempts to a node in the order
// of their fences, one message at a time.

// unspent reports whether an attempt has certainly not begun here before. Call with the
// runner's mu held.
func (p *workPartition) unspent(task contract.ActivityTask, process uint64) bool {
	if task.Options == nil || !task.Options.AtMostOnce {
		return true
	}
	fence := task.Attempt.Fence
	return task.Process == process && fence.Compare(p.once) > 0
}

// spend notes that an attempt begins. Call with the runner's mu held.
func (p *workPartition) spend(task contract.ActivityTask) {
	if task.Options != nil && task.Options.AtMostOnce && task.Attempt.Fence.Compare(p.once) > 0 {
		p.once = task.Attempt.Fence
	}
}
