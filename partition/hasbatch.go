package partition

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// noteBatch sets [Record].HasBatch if a child is a batch. A child has a time only from the format level of that field on.
func noteBatch(r *Record, c Child) {
	r.HasBatch = r.HasBatch || builtin.IsBatch(c.Name) && !c.Since.IsZero()
}

// noteEarlyBatch is [noteBatch] for the end of a batch that was started before the format level, and has waited for it.
func noteEarlyBatch(s Reader, a Address, r *Record, t Turn) error {
	if r.compact || r.HasBatch || r.Children == 0 || t.beginOfWaits().IsZero() {
		return nil
	}
	for _, m := range t.Messages {
		switch m.Event.Body.(type) {
		case *history.SubOrchestrationInstanceCompleted, *history.SubOrchestrationInstanceFailed:
			id, _ := history.OutcomeOf(m.Event.Body)
			c, err := ReadChild(s, a, id)
			if err != nil {
				return err
			}
			r.HasBatch = r.HasBatch || c != nil && builtin.IsBatch(c.Name)
		}
	}
	return nil
}
