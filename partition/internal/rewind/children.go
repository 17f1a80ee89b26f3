package rewind

import (
	"cmp"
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

// WantedChildren returns the children that the code wants again. Several tries may share an ID. isRefused says that a
// start fails without running.
func (w *Plan) WantedChildren(of history.InstanceID, isRefused func(history.Event) bool) (wanted []*history.WantedChild) {
	all := make(map[history.InstanceID]*history.WantedChild)
	for _, d := range w.Past.InDecidedOrder() {
		id, f := childOf(d), d.failure()
		if id == "" {
			continue
		}
		c := cmp.Or(all[id], &history.WantedChild{ID: id})
		all[id] = c
		// The type of a failure does not tell whether it has begun: it may pass on the refused start of its own child.
		c.MustExist = c.MustExist || d.IsUnclear() || f != nil && !f.NotBegun()
		if c.Canceled = c.Canceled || max(d.askedRow, d.CanceledRow) >= 0; !w.RunsAgain(d) || w.MarkOf(d).KeepsFailure(w.Guard) {
			continue
		}
		if c.TakenIn, c.TakenTask = "", 0; f != nil && f.Type == history.FailureExists {
			c.TakenIn, c.TakenTask = d.EndedUnder, d.ID
		}
		if c.Parent == "" && !d.Void && !isRefused(d.Event) {
			c.Parent, c.Name, c.Conditional = of, d.Name(), d.Row >= w.Cut
			wanted = append(wanted, c)
		}
	}
	return wanted
}
