package reprise

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

// strays are functions that may outlive a sub-orchestration, and that the cluster does not find under its ID. Its
// failure names them, so that its parent can wait for them.
type strays struct {
	// below are its descendants whose activities may run on.
	below []InstanceID
	// unseen is true if only the whole grace is safe: a local activity runs on, or below is full.
	unseen bool
}

// runsOnBelow is the type of an inner failure whose message is one of [strays].below.
const runsOnBelow = "runs-on-below"

const maxStraysBelow = 16

func (s *strays) add(id InstanceID) {
	switch {
	case slices.Contains(s.below, id):
	case len(s.below) == maxStraysBelow || history.ValidateOrchestrationID(id) != nil:
		s.unseen = true
	default:
		s.below = append(s.below, id)
	}
}

// straysIn returns those that a failure names.
func (r *running) straysIn(f *history.Failure) (s strays) {
	for one := range f.All() {
		switch one.Type {
		case history.FailureRunsOn:
			s.unseen = true
		case runsOnBelow:
			s.add(InstanceID(envelope.OpenFailure(r.codec, one).Message))
		}
	}
	return s
}

// withStrays returns the failure of the orchestration for its parent.
func (r *running) withStrays(f *history.Failure) *history.Failure {
	if r.h.Started().Detached() || r.h.FormatLevel() < history.EffectsLevel {
		return f
	}
	named, with := r.straysIn(f), *f
	if r.strays.unseen && !named.unseen {
		return f.AsRunningOn()
	}
	for _, id := range r.strays.below {
		if !named.unseen && !slices.Contains(named.below, id) {
			with.Inner = append(slices.Clip(with.Inner), &history.Failure{Type: runsOnBelow, Message: string(id)})
		}
	}
	return &with
}

// noteStrays notes what the present attempt leaves behind when it ends with f.
func (a *attempts) noteStrays(f *history.Failure) {
	t, own := &a.future.trail, &a.o.strays
	if t.last.Child == "" {
		own.unseen = own.unseen || t.last.Local && f.RunsOn()
		return
	}
	if !t.last.left.IsZero() {
		own.add(t.last.Child)
	}
	named, stray := a.o.straysIn(f), t.last
	stray.left = a.o.h.Now()
	if f == nil && t.last.left.IsZero() {
		t.completed = stray
	}
	if named.unseen {
		own.unseen, stray.Local = true, true
		t.earlier = append(t.earlier, stray)
		return
	}
	for _, stray.Child = range named.below {
		own.add(stray.Child)
		t.earlier = append(t.earlier, stray)
	}
}
