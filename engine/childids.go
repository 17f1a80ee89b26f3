package engine

import "github.com/reprise-run/reprise/history"

// childIDs generates the instance IDs of children. An ID has the key of its step, or in older runs the number of its
// decision. After a rewind, a new decision gets another one. So a child that the code starts again gets the ID that it had before.
type childIDs struct {
	// unused has the IDs that the code has not got again since the last rewind.
	unused map[history.InstanceID]bool
	// kept has the IDs of the last rewind that have a fingerprint, by that.
	kept map[int64][]history.InstanceID
	// reserved has the IDs that any rewind has kept. No other child may get one of them.
	reserved map[history.InstanceID]bool
	// rewound is the execution that began with the last rewind.
	rewound history.ExecutionID
	// removed has the IDs of the children that rewinds have taken out of the history, until the code starts them again.
	// moreRemoved is set if a rewind could not list all.
	removed     map[history.InstanceID]bool
	moreRemoved bool
}

// noteRewinds reads the events of an episode before the code runs. If a rewind goes back to the very
// beginning, its event follows ExecutionStarted, and that already runs the code.
func (c *childIDs) noteRewinds(arrived []history.Event) {
	for _, e := range arrived {
		b, ok := e.Body.(*history.ExecutionRewound)
		if !ok {
			continue
		}
		if c.reserved == nil {
			c.reserved = make(map[history.InstanceID]bool)
		}
		c.noteRemoved(e)
		// The event of a fork lists no children, so a fork gets none of the other instance.
		c.unused, c.kept, c.rewound = make(map[history.InstanceID]bool), make(map[int64][]history.InstanceID), b.Execution
		for _, child := range b.Children {
			if child.Fingerprint != 0 {
				c.kept[child.Fingerprint] = append(c.kept[child.Fingerprint], child.Instance)
			}
			c.unused[child.Instance], c.reserved[child.Instance] = true, true
		}
	}
}

func (c *childIDs) noteRemoved(rewound history.Event) {
	note, err := rewound.Note()
	c.removed, c.moreRemoved = make(map[history.InstanceID]bool), err != nil || note.MoreRemoved > 0
	for _, step := range note.Removed {
		if child, ok := step.Body.(*history.SubOrchestrationInstanceCreated); ok {
			c.removed[child.Instance] = true
		}
	}
}

// takeRemoved reports whether a child with a chosen ID may stand for one that a rewind has removed. The rewind decides
// whether that runs again.
func (c *childIDs) takeRemoved(id history.InstanceID) bool {
	defer delete(c.removed, id)
	return c.removed[id] || c.moreRemoved
}

// chooseID gives the child a generated instance ID if it has none. On replay the history says whether it got a
// kept ID. Its input cannot say that: the codec may have another key by now.
func (ks *Keys) chooseID(child *history.SubOrchestrationInstanceCreated) {
	if child.Instance != "" {
		return
	}
	x, c := ks.x, &ks.children
	var id history.InstanceID
	if r := x.replay; r.active && r.cursor < len(r.recorded) {
		recorded, _ := history.IntentOf(r.recorded[r.cursor].Body)
		id = recorded.Target
	} else if ks.x.kept.MayRepeat() {
		if d := ks.x.kept.findKept(child, func(id history.InstanceID) bool { return c.unused[id] }); d != nil {
			id = d.Intent.Target
		}
	}
	switch {
	case c.unused[id]:
		delete(c.unused, id)
		child.Instance = id
	case !x.keys.steps.ids.IsZero():
		x.keys.nameChild(child)
	case x.replay.active:
		child.Instance = c.fresh(x.self.Execution, x.nextID)
	default:
		child.Instance = c.take(child, x.self.Execution, x.nextID)
	}
}

// take returns the kept ID that has the fingerprint of a child, or else a new one.
func (c *childIDs) take(child *history.SubOrchestrationInstanceCreated, parent history.ExecutionID, decision int32) history.InstanceID {
	if len(c.kept) > 0 {
		for fingerprint := child.Fingerprint(); len(c.kept[fingerprint]) > 0; {
			id := c.kept[fingerprint][0]
			c.kept[fingerprint] = c.kept[fingerprint][1:]
			if c.unused[id] {
				delete(c.unused, id)
				return id
			}
		}
	}
	return c.fresh(parent, decision)
}

// fresh returns an ID that no earlier child has.
func (c *childIDs) fresh(parent history.ExecutionID, decision int32) history.InstanceID {
	if id := history.ChildInstance(parent, decision); !c.reserved[id] {
		return id
	}
	return history.ChildInstance(c.rewound, decision)
}
