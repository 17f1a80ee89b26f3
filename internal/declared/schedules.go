package declared

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/schedule"
)

var errNotReady = errors.New("the program does not run all its code yet")

// declaration is a schedule of the program, and what this process knows of it.
type declaration struct {
	spec schedule.Spec
	seen bool // it has existed, so if it is missing, an operator has deleted it
	// heard is set once the declaration has counted, or has agreed with the schedule. From then on, another process of
	// the same release may replace it: that one has started later, perhaps with another configuration.
	heard   bool
	differs bool // the log has said so
}

// needless reports whether a declaration could change nothing that this process should change.
func (s *declaration) needless(known schedule.Declaration, release string, same bool) bool {
	own := known.Release == release
	return s.heard && (known.Status == schedule.Applied && (same || own) || known.Status == schedule.Differs && own && !same)
}

func (p *Program) declare(ctx context.Context, s *declaration) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	hub, name := p.hub, s.spec.Name
	known, found, err := hub.Get(ctx, name)
	if err != nil || !found && s.seen {
		return err
	}
	spec := withStoredInput(p.registry.Codec(), s.spec, known.Spec)
	if found && s.needless(known.Declared, hub.Release, spec.Equal(known.Spec)) {
		return nil
	}
	if found && hub.Ready != nil && !hub.Ready() { // old code would get the new input
		return errNotReady
	}
	changed, err := hub.Declare(ctx, spec)
	if err != nil {
		return err
	}
	if changed && found {
		p.log.Info("changed a schedule to what the program declares", "schedule", name)
	} else if changed {
		p.log.Info("created a schedule that the program declares", "schedule", name)
	}
	if known, found, err = hub.Get(ctx, name); err != nil || !found { // a canary creates none
		return err
	}
	if changed || !s.seen {
		for _, warning := range known.Warnings {
			p.log.Warn("a schedule that the program declares may run at other times than intended", "schedule", name, "warning", warning)
		}
	}
	p.note(s, known)
	return nil
}

// note takes what a schedule is after a declaration.
func (p *Program) note(s *declaration, known schedule.View) {
	spec, own, said := withStoredInput(p.registry.Codec(), s.spec, known.Spec), known.Declared.Release == p.hub.Release, s.differs
	s.seen, s.differs = true, !spec.Equal(known.Spec) && !(own && known.Declared.Status == schedule.Applied)
	if s.heard = s.heard || own || !s.differs; !s.differs || said {
		return
	}
	facts := []any{"schedule", spec.Name}
	if stored, declared := envelope.KeyID(known.Spec.Target.Input), envelope.KeyID(spec.Target.Input); stored != declared {
		facts = append(facts, "storedKey", cmp.Or(stored, "none"), "declaredKey", cmp.Or(declared, "none"))
	}
	switch known.Declared.Status {
	case schedule.Applied, schedule.Resetting:
		p.log.Info("a schedule follows another release, because this one is older or a canary", append(facts, "program", known.Declared.Release)...)
	case "":
		p.log.Warn("a schedule differs from that which the program declares, and stays as it is during an upgrade or a canary", facts...)
	default:
		p.log.Warn(`a schedule differs from that which the program declares, and stays as it is until "reprise schedule reset"`, facts...)
	}
}
