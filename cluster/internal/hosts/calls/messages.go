package calls

import (
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/fields"
)

// reader is a release that runs an orchestrator after the release last. That is 0 if it is not known.
type reader struct {
	hub           history.TaskHub
	orchestrator  string
	release, last uint64
}

// NewFields returns the fields of messages that a release must not drop in a run; nil if there are none. Releases that
// have gone count, too: messages outlast a rollback. One whose runs were moved counts only for what it has read.
func (r *Router) NewFields(run rollout.Run, release uint64) *codecs.NewFields {
	x := r.index.Load()
	if !x.withMessages[run.Work.Name] {
		return nil
	}
	key := reader{run.Work.Hub, run.Work.Name, release, run.Last}
	found, ok := x.newFields.Load(key)
	if !ok {
		found, _ = x.newFields.LoadOrStore(key, x.newFieldsFor(key))
	}
	return found.(*codecs.NewFields)
}

func (x *index) newFieldsFor(r reader) *codecs.NewFields {
	var own history.Inputs
	if c := x.byID[r.release]; c != nil {
		own = c.Inputs
	}
	n := &codecs.NewFields{OfAny: map[string][]string{}, OfLast: map[string][]string{}}
	for _, c := range x.codes {
		if c.isProgramOf(x.byID[r.release]) || c.Hub != "" && c.Hub != r.hub || !c.binds(r.orchestrator) {
			continue
		}
		if !c.moved {
			fields.AddNew(n.OfAny, c.Inputs.Messages, own.Messages)
		}
		if c.id == r.last || r.last == 0 {
			fields.AddNew(n.OfLast, c.Inputs.Messages, own.Messages)
		}
	}
	if len(n.OfAny)+len(n.OfLast) == 0 {
		return nil
	}
	return n
}

// isProgramOf reports whether both are one release, whatever they bind. other may be nil.
func (c *code) isProgramOf(other *code) bool {
	return other != nil && (c.id == other.id || c.Release != "" && c.Release == other.Release)
}
