package reprise

import (
	"cmp"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/compound"
)

func init() { compound.New = func(o any) compound.Call { return &compoundCall{o: o.(*Orchestration)} } }

// compoundCall implements [compound.Call].
type compoundCall struct {
	o     *Orchestration
	first *future
}

func (c *compoundCall) Corrected(patch string) bool { return c.o.h.Corrected(patch) }

func (c *compoundCall) TakeOver(attempt any) (repeated bool) {
	f := attempt.(Awaitable).of(c.o)
	if c.first = cmp.Or(c.first, f); f.check != nil && f.check.Cause == history.OutcomeUnknown {
		f.withdrawCheck()
	}
	return f.err == nil && !f.trail.last.left.IsZero()
}

func (c *compoundCall) OnlyReads(f any) { f.(Awaitable).of(c.o).noEffect = true }

func (c *compoundCall) MayHaveActed(err error) error {
	if c.o.edition2() {
		c.first.askForCheck(history.OutcomeUnknown)
	}
	return withoutNotBegun(err)
}
