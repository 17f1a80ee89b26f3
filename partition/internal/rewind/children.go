package rewind

import (
	"strings"

	"github.com/reprise-run/reprise/history"
)

// KeptChildren returns the children with generated IDs whose starts the history lacks after a cut. First come
// those that it loses now, then those of earlier rewinds that the code has not started again.
func (p *Past) KeptChildren(cut int64) (lost []history.KeptChild) {
	var earlier []history.KeptChild
	var self history.ExecutionID // generated IDs come from it, or from the execution of their decision
	unused := make(map[history.InstanceID]bool)
	for row := p.forkedIn; row < int64(len(p.Rows)); row++ {
		for _, e := range p.Rows[row] {
			switch b := e.Body.(type) {
			case *history.ExecutionStarted:
				self = b.ExecutionID
			case *history.ExecutionRewound:
				if b.Fork != "" {
					self = b.Execution
				}
				earlier = b.Children
				for _, c := range earlier {
					unused[c.Instance] = true
				}
			case *history.SubOrchestrationInstanceCreated:
				execution := p.Decisions[e.ID].execution
				// A worker names a child after its action. Extra is set if that has another ID than the decision.
				namedAfterAction := len(e.ExtraBehindNote()) > 0 && strings.HasPrefix(string(b.Instance), string(execution)+":")
				generated := b.Generated || unused[b.Instance] || namedAfterAction ||
					b.Instance == history.ChildInstance(self, e.ID) || b.Instance == history.ChildInstance(execution, e.ID)
				if generated && row >= cut {
					lost = append(lost, history.KeptChild{Instance: b.Instance})
				}
				delete(unused, b.Instance)
			}
		}
	}
	for _, c := range earlier {
		if unused[c.Instance] {
			lost = append(lost, c)
		}
	}
	return lost
}

// ChildrenThatRan returns the IDs of the children, except those that never began. The type of a failure does not tell
// that: a child may pass on the refused start of its own child.
func (p *Past) ChildrenThatRan() map[history.InstanceID]bool {
	ran := make(map[history.InstanceID]bool)
	for _, d := range p.Decisions {
		b, ok := d.Body.(*history.SubOrchestrationInstanceCreated)
		if f := d.failure(); ok && (d.IsUnclear() || f != nil && !f.NotBegun()) {
			ran[b.Instance] = true
		}
	}
	return ran
}

// CanceledChildren returns the IDs of the children that the code has asked to end.
func (p *Past) CanceledChildren() map[history.InstanceID]bool {
	canceled := make(map[history.InstanceID]bool)
	for _, d := range p.Decisions {
		if b, ok := d.Body.(*history.SubOrchestrationInstanceCreated); ok && max(d.askedRow, d.CanceledRow) >= 0 {
			canceled[b.Instance] = true
		}
	}
	return canceled
}

// TakenIDs returns the IDs of the children whose last start has failed because an ID was taken, and runs again. That
// may also be the ID of a child's own child.
func (w *Plan) TakenIDs() map[history.InstanceID]*Decision {
	taken := make(map[history.InstanceID]*Decision)
	for _, d := range w.Past.InDecidedOrder() {
		if b, ok := d.Body.(*history.SubOrchestrationInstanceCreated); ok && w.RunsAgain(d) {
			if delete(taken, b.Instance); d.failure() != nil && d.failure().Type == history.FailureExists {
				taken[b.Instance] = d
			}
		}
	}
	return taken
}
