package history

import "github.com/reprise-run/reprise/internal/pack"

// ChildPoint says to where a sub-orchestration goes back when its rewound parent asks for it again. It needs [RerunLevel].
type ChildPoint struct {
	Instance InstanceID
	// Execution is the one for which the plan was made. No other goes back.
	Execution ExecutionID
	// Own has the point, and the decisions that only this run gets.
	Own Guard
	// Below are the points of its own children, in the order of their starts.
	Below []ChildPoint `msgpack:",omitempty"`
	// Followed is set if a run above it has gone on with its result. That may have replaced or refunded its steps. The plan
	// of its parent sets this.
	Followed bool `msgpack:",omitempty"`
}

// Guard returns that of the child, which also gets the decisions with names from above.
func (p *ChildPoint) Guard(above *Guard) *Guard {
	g := above.ForChildren().With(p.Own.Decisions...)
	g.From, g.Pick = p.Own.From, p.Own.Pick
	return g
}

func (p *ChildPoint) fields(c *pack.Codec) {
	c.Array(pack.Count(4, p.Followed), 4, 5)
	pack.Text(c, &p.Instance)
	pack.Text(c, &p.Execution)
	own := &p.Own
	if pointer(c, &own); own != nil {
		p.Own = *own
	}
	list(c, &p.Below)
	c.Bool(&p.Followed)
}
