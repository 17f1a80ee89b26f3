package preview

import (
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func mayLetFail(in api.Instance) bool {
	return slices.ContainsFunc(in.Causes, func(c history.Cause) bool {
		c.OnWorker = in.OnWorker // a leader does not set it in causes
		return c.MayLetFail()
	})
}

func (s *consequences) ofLetFail(in api.Instance) {
	if in.OnWorker {
		s.add("A worker runs it again. If its code still does not fit the history, it fails.")
	} else {
		s.add("Its code runs again. If it still panics, its sagas undo their steps, and it fails.")
		s.add("In TypeScript and Python, catch, except and finally run no steps.")
		s.add("If the panic is in an update handler, only that update fails.")
	}
	if in.Status == history.Suspended {
		s.add("It is suspended, so this waits until it is resumed.")
	}
	s.ifChild(in, "Its parent %q is told how it has ended.")
}
