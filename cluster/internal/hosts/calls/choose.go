package calls

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fields"
)

// call is what is known of an attempt, or of all in a queue.
type call struct {
	*activity
	options *history.TaskOptions // not nil
	canary  history.Canary
	caller  *code   // nil: it is not known
	sent    *binder // the caller's own binding; nil: it has none
	home    string  // the only release that may get it; empty: any may
	sample
	// early is set if the node has just started, so the code for this call may not have connected yet.
	early bool
}

// sample is what only an attempt says about a call.
type sample struct {
	fits []fields.Fit // of each binder; nil: all keep the input
	// orchestrator has made the call. It is only set if the input decides, and the orchestrator is written in Go.
	orchestrator string
}

// choice has the values of [history.CodeLabel] that may get an attempt now. It has none while the attempt waits for
// code that has gone.
type choice struct {
	first, others []string
	all           bool // no code that takes work is left out
	// fenced is set if an unfit worker has gone lately. If it comes back, its node knows that before this one.
	fenced bool
	// barred is the canary, if it would get the attempt but has no share.
	barred string
}

func (ch choice) codes() []string { return slices.Concat(ch.first, ch.others) }

// knowsType reports whether the caller has told the type that it sends.
func (c *call) knowsType() bool { return c.sent != nil && c.sent.input != "" }

// needsInput reports whether the input says which code fits: the type is not known, or the call would wait for it.
func (c *call) needsInput() bool {
	return c.early || c.mixed && (!c.knowsType() || !c.sent.left.IsZero())
}

// read notes what each binder does with an input.
func (c *call) read(input history.Payload) {
	if len(input) == 0 {
		return
	}
	sent := fields.Read(input)
	if !c.knowsType() {
		c.compare(sent)
		return
	}
	for i, b := range c.binders { // this input may lack the fields in which the types differ
		if fit, _ := b.read().Takes(sent); fit == fields.Keeps && b.isKin(c.sent.code) {
			c.fits[i] = fit
		}
	}
}

// compare notes what each binder does with what is sent. If that is not known, it may be any of their types.
func (c *call) compare(sent fields.Value) {
	c.fits = make([]fields.Fit, len(c.binders))
	for i, b := range c.binders {
		switch same := slices.IndexFunc(c.binders, func(other binder) bool { return other.input == b.input }); {
		case same < i:
			c.fits[i] = c.fits[same]
		case c.sent != nil && c.sent.input == b.input:
		case sent.Known() || c.sent != nil || c.early && c.caller == nil:
			c.fits[i], _ = b.read().Takes(sent)
		default:
			for _, other := range c.binders {
				if other.isExpected(c.canary) || other.mayRestart() && !other.withdrawn {
					fit, _ := b.read().Takes(other.read())
					c.fits[i] = max(c.fits[i], min(fit, fields.Drops))
				}
			}
		}
	}
}

// A rank says how well some code suits a call. The lowest is the best.
type rank int

const (
	own     rank = iota // it is of the caller's release
	keeps               // it gets all of the input
	unsure              // it may do so
	canary              // it may do so, but a canary is for its own runs
	drops               // it drops a field
	refuses             // it cannot decode the input
	foreign             // it is of another service
)

func (c *call) rankOf(i int) rank {
	b, fit := c.binders[i], fields.Keeps
	if c.fits != nil {
		fit = c.fits[i]
	}
	switch {
	case c.caller != nil && (b.id == c.caller.id || b.Release != "" && b.Release == c.caller.Release && !c.differs(b)):
		return own
	case fit <= fields.Unsure && !c.canary.IsSet() && c.assists(b):
		return own
	case c.isForeign(b) && (fit != fields.Keeps || len(b.Orchestrators) > 0): // otherwise the activity may have moved there
		return foreign
	case fit <= fields.Unsure && c.canary.IsSet() && b.Node == "" && b.Release == c.canary.Release:
		return canary
	}
	return [...]rank{fields.Keeps: keeps, fields.Unsure: unsure, fields.Drops: drops, fields.Refuses: refuses}[fit]
}

// withoutCanary takes a canary that has no share out of a choice, unless the call is its own. It is presumed to be bad,
// so the runs of other releases wait for as long as those are gone.
func (c *call) withoutCanary(ch choice) choice {
	if !c.canary.IsSet() || c.canary.Percent > 0 || c.home != "" || c.caller != nil && c.caller.Release == c.canary.Release {
		return ch
	}
	for _, b := range c.binders {
		if b.Node == "" && b.Release == c.canary.Release && slices.Contains(ch.codes(), b.Code) {
			is := func(code string) bool { return code == b.Code }
			ch.first, ch.others = slices.DeleteFunc(ch.first, is), slices.DeleteFunc(ch.others, is)
			ch.all, ch.barred = false, b.Release
		}
	}
	return ch
}

// differs reports whether a binder is known to have another input type than the caller.
func (c *call) differs(b binder) bool {
	return c.sent != nil && c.sent.input != b.input && c.sent.input != "" && b.input != ""
}

// mayDiffer is also true for a binder whose type is not known.
func (c *call) mayDiffer(b binder) bool { return c.differs(b) || b.input == "" }

// assists reports whether a binder is no other release of the caller's program, but is there to share its load: it has only
// activities, or one of the two is a node and the other a worker.
func (c *call) assists(b binder) bool {
	return c.sent != nil && !c.mayDiffer(b) && (len(b.Orchestrators) == 0 || (b.Node == "") != (c.sent.Node == ""))
}

// isForeign reports whether the name means something else to a binder than to the caller. If the caller's own
// binding is not known, those of the releases that have its orchestrator stand for it.
func (c *call) isForeign(b binder) bool {
	if c.sent != nil {
		return c.differs(b) && !b.isKin(c.sent.code)
	}
	if c.caller != nil && !c.caller.retired { // it does not bind the activity, which may have moved to any service
		return false
	}
	foreign := false
	for _, home := range c.binders {
		if home.binds(c.orchestrator) {
			if home.input == b.input || home.input == "" || b.isKin(home.code) {
				return false
			}
			foreign = b.input != "" && len(b.Orchestrators) > 0
		}
	}
	return foreign
}

// choose finds the best rank among the code that is expected, and returns what of it takes work now.
func (c *call) choose() (ch choice) {
	best, ranks := foreign, make([]rank, len(c.binders))
	if c.early && c.caller == nil {
		best = own
	} else if c.early {
		best = canary // the worst that drops nothing
	}
	stopped, kept := foreign, false // the best rank that may restart; whether the input is safe without it
	for i, b := range c.binders {
		if ranks[i] = c.rankOf(i); !c.admits(b) {
			continue
		}
		if b.isExpected(c.canary) {
			best, kept = min(best, ranks[i]), kept || ranks[i] <= keeps || ranks[i] < drops && !c.mayDiffer(b)
		} else if b.mayRestart() {
			stopped = min(stopped, ranks[i])
		}
	}
	if !kept {
		best = min(best, stopped)
	}
	ch.all = c.home == "" && (best != own || !c.canary.IsSet()) // another node may have a worker of which this one has not heard yet
	for i, b := range c.binders {
		ch.fenced = ch.fenced || !b.left.IsZero() && b.Node == "" && (ranks[i] >= drops || c.mayDiffer(b)) && ranks[i] > best
		if !b.left.IsZero() || !c.admits(b) || slices.Contains(ch.codes(), b.Code) {
			continue
		}
		switch r := ranks[i]; {
		case r == best && r != foreign:
			ch.first = append(ch.first, b.Code)
		case best == own && r == keeps && !c.canary.IsSet() && !c.isForeign(b), best == keeps && r == unsure && !c.mayDiffer(b):
			ch.others = append(ch.others, b.Code)
		default:
			ch.all = false
		}
	}
	return c.withoutCanary(ch)
}

// isFree reports whether the dispatcher may choose among all code.
func (ch choice) isFree() bool {
	if ch.fenced && len(ch.first)+len(ch.others) > 0 {
		return false
	}
	return ch.all && (len(ch.first) == 0 || len(ch.others) == 0)
}
