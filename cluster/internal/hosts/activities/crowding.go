package activities

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// A runner that is not full still refuses an attempt if its activity has had its share of the slots or of the
// memory. It says who has them, and tells the refused node when that activity would be taken.

// crowding says why a node has no room for an activity.
type crowding struct {
	User    slots.User
	Verdict verdict
	// Reason names the node, and who has its slots or its memory.
	Reason string
}

// crowdedOut is an activity for which a node waits.
type crowdedOut struct {
	node      peer.NodeID
	user      slots.User
	forWorker bool
}

// maxCrowdedOut bounds what a runner checks whenever an attempt ends. Other nodes and activities are not told; they
// try again by themselves.
const maxCrowdedOut = 256

func userOf(task *contract.ActivityTask) slots.User {
	return slots.User{Hub: task.Attempt.Hub, Activity: task.Name}
}

// crowds returns the verdict for an attempt that must leave the rest of the slots or of the memory to others, or 0.
// Call with mu held.
func (w *Runner) crowds(from peer.NodeID, task *contract.ActivityTask) verdict {
	if !task.ForWorker && w.cfg.spare(task.Name) > 0 {
		return 0
	}
	who, bytes := crowdedOut{from, userOf(task), task.ForWorker}, w.memory.need(task)
	v := w.shortOf(who, bytes)
	if v != 0 && len(w.crowdedOut) < maxCrowdedOut {
		w.crowdedOut[who] = bytes
	}
	return v
}

// shortOf returns the verdict for what an attempt cannot get now, or 0. Call with mu held.
func (w *Runner) shortOf(who crowdedOut, bytes int) verdict {
	switch {
	case !who.forWorker && !w.slots.Admits(who.user, w.cfg.Capacity):
		return verdictNoSlot
	case !w.memory.admits(who.user, bytes):
		return verdictNoMemory
	}
	return 0
}

// tellCrowdedOut tells the nodes whose attempts would be taken now.
func (w *Runner) tellCrowdedOut() {
	var told []crowdedOut
	w.mu.Lock()
	for who, bytes := range w.crowdedOut {
		if w.shortOf(who, bytes) == 0 {
			delete(w.crowdedOut, who)
			if who.user.Hub, who.forWorker = "", false; !slices.Contains(told, who) { // the message has only the name
				told = append(told, who)
			}
		}
	}
	w.mu.Unlock()
	for _, who := range told {
		w.tellRoom(who.node, who.user.Activity)
	}
}

// explain says who has what an attempt was refused. The reason is empty if the verdict is not about room.
func (w *Runner) explain(v verdict, task *contract.ActivityTask) crowding {
	c := crowding{User: userOf(task), Verdict: v}
	w.mu.Lock()
	defer w.mu.Unlock()
	if task.ForGoWorker && v == verdictNoSlot {
		v = verdictNoWorker // the slots are those of workers
	}
	switch v {
	case verdictFull, verdictNoSlot:
		c.Reason = describeSlots(w.cfg.Self, w.cfg.Capacity, w.slots.Held(), w.cfg.onlyNamed(c.User.Hub))
	case verdictNoMemory:
		c.Reason = w.memory.describe(w.cfg.Self, w.cfg.onlyNamed(c.User.Hub))
	case verdictNoWorker:
		held := maps.Clone(w.lent.byUser)
		maps.DeleteFunc(held, func(u slots.User, _ int) bool { return u.Hub != c.User.Hub })
		if c.Reason = describeWorkers(w.cfg.Self, held); c.Verdict == verdictNoSlot {
			c.Reason = cmp.Or(c.Reason, "large results wait to be recorded") + "; the rest of the slots or of the memory is kept for other activities"
		}
	}
	return c
}

// onlyNamed returns the one task hub that an explanation for a task hub may name; empty: it may name all.
func (c *Config) onlyNamed(hub history.TaskHub) history.TaskHub {
	if c.Isolated != nil && c.Isolated() {
		return hub
	}
	return ""
}

// describeSlots says who has the slots of a node; empty: nobody.
func describeSlots(node peer.NodeID, capacity int, held map[slots.User]int, only history.TaskHub) string {
	if len(held) == 0 {
		return ""
	}
	free := capacity
	for _, n := range held {
		free -= n
	}
	text := fmt.Sprintf("of the %d slots of node %s, %s", capacity, node, slots.DescribeFor(only, held, strconv.Itoa))
	if free > 0 && free <= slots.Reserve(capacity) {
		text += "; the rest is kept for other activities"
	}
	return text
}

// describeWorkers says who has the slots of the workers of a node; empty: nobody.
func describeWorkers(node peer.NodeID, held map[slots.User]int) string {
	if len(held) == 0 {
		return ""
	}
	return fmt.Sprintf("of the slots of the workers at node %s, %s", node, slots.Describe(held, strconv.Itoa))
}
