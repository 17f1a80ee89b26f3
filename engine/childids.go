package engine

import "github.com/reprise-run/reprise/history"

// childIDs generates the instance IDs of children. An ID has the number of its decision, and a rewind may
// change these numbers. So a child that the code starts again gets the ID that it had before.
type childIDs struct {
	// kept has the IDs that the code has not got again since the last rewind, by fingerprint.
	kept map[int64][]history.InstanceID
	// reserved has the IDs that any rewind has kept. No other child may get one of them.
	reserved map[history.InstanceID]bool
	// rewound is the execution that began with the last rewind.
	rewound history.ExecutionID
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
		// The event of a fork lists no children, so a fork gets none of the other instance.
		c.kept, c.rewound = make(map[int64][]history.InstanceID), b.Execution
		for _, child := range b.Children {
			c.kept[child.Fingerprint] = append(c.kept[child.Fingerprint], child.Instance)
			c.reserved[child.Instance] = true
		}
	}
}

// take returns the ID for the child that a decision starts.
func (c *childIDs) take(child *history.SubOrchestrationInstanceCreated, parent history.ExecutionID, decision int32) history.InstanceID {
	if len(c.kept) > 0 {
		fingerprint := child.Fingerprint()
		if ids := c.kept[fingerprint]; len(ids) > 0 {
			c.kept[fingerprint] = ids[1:]
			return ids[0]
		}
	}
	if id := history.ChildInstance(parent, decision); !c.reserved[id] {
		return id
	}
	return history.ChildInstance(c.rewound, decision)
}
