package reprise

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/internal/patches"
)

// Edition says by which rules the orchestrators of a registry run. Give a new program the newest one:
//
//	registry := reprise.NewRegistry(reprise.Edition(2))
//
// Edition 0 is the default, and edition 1 is [Recommended]. Edition 2 adds four rules to that:
//
//   - A call returns what has happened, also after a cancellation.
//   - Nothing outlives its block.
//   - Messages are taken in the order in which they arrived, and only by code that reads them.
//   - A cancellation belongs to its scope.
//
// A run that has begun in edition 2 keeps it, whatever the code says later. One that has begun in an earlier edition gets
// at most edition 1, until it continues as new. Below format level 7, a run of edition 2 waits before it begins.
// docs/reference/editions.md says how to move a program.
func Edition(n int) RegistryOption {
	return func(r *Registry) {
		if err := checkEdition(n); err != nil {
			r.errs = append(r.errs, err)
		} else if r.edition = n; n > 0 {
			Recommended()(r)
		}
	}
}

func checkEdition(n int) error {
	if n < 0 || n > patches.NewestEdition {
		return fmt.Errorf("there is no edition %d: this release has the editions 0 to %d", n, patches.NewestEdition)
	}
	return nil
}

// Edition returns a declaration whose function has another [Edition] than its registry. Only [Bind] looks at that:
//
//	reprise.Bind(r, Fulfil.Version("1.0").Edition(1), fulfilOld)
//
// Edition 0 needs a registry of edition 0.
func (d Orchestrator[In, Out]) Edition(n int) Orchestrator[In, Out] {
	d.plain.edition, d.plain.hasEdition = n, true
	return d
}

// editionIn returns the edition of new runs.
func (d orchestrator) editionIn(r *Registry) (int, error) {
	switch {
	case !d.hasEdition:
		return r.edition, nil
	case d.edition == 0 && r.recommended:
		return 0, errors.New("edition 0 would lack the protections of its registry; use edition 1")
	}
	return d.edition, checkEdition(d.edition)
}

// Edition returns the [Edition] of this run. Use it while one function has open runs of several editions. Ask only
// whether it is below 2: a deployment can change it between 0 and 1.
func (o *Orchestration) Edition() int {
	if o.registry.recommended {
		return max(o.h.Edition(), 1)
	}
	return 0
}

// protected returns a registry with the options of r and those of [Recommended]. It may lack the functions.
func (r *Registry) protected() *Registry {
	if r.recommended {
		return r
	}
	p := &Registry{registryOptions: r.registryOptions}
	Recommended()(p)
	p.codec = markingOutages(p.codec)
	return p
}

// beginRun gives an execution its edition, and the options that follow from that.
func (r *Registry) beginRun(h *engine.Handle, editionOfCode int) *Orchestration {
	h.BeginEdition(editionOfCode)
	options := r
	if editionOfCode > 0 || h.Edition() > 0 {
		options = r.protected()
	}
	if options.parks {
		h.ParkOnPanic()
	}
	if options.undated {
		h.IgnoreTimestamps()
	}
	if options.recommended {
		h.GuardRewinds()
	}
	return newOrchestration(h, options)
}
