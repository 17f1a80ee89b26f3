package preview

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func (s *consequences) ofSuspend(in api.Instance, recursive bool) {
	above := holderAbove(in)
	switch {
	case suspendedItself(in):
		s.add("It is suspended already, but without its sub-orchestrations.")
	case above != "":
		s.add("It is suspended with its ancestor %q. It then stays suspended when that is resumed.", above)
	default:
		s.add("Its code does not run until it is resumed. Events, results and timers that become due are kept.")
	}
	if awaitedOf(in, history.WaitsForActivity) > 0 {
		s.add("Attempts of activities that run go on, but no other attempt begins.")
	}
	if recursive {
		s.count(awaitedOf(in, history.WaitsForChild),
			"1 sub-orchestration is suspended, with all below it.", "%d sub-orchestrations are suspended, with all below them.")
	} else if above == "" {
		s.childrenRunOn(in)
	}
	if len(in.Sections) > 0 {
		s.add("It keeps its locks, and those that it waits for. Others that need these entities must wait.")
	}
	if !in.Deadline.IsZero() {
		s.add("Its deadline stays at %s.", in.Deadline.UTC().Format(time.RFC3339))
	}
}

func (s *consequences) ofResume(in api.Instance) {
	if above := holderAbove(in); above != "" {
		s.add("Its own suspension ends, but it stays suspended with its ancestor %q.", above)
		return
	}
	s.add("Its code runs again, and gets everything that has arrived meanwhile.")
	s.count(awaitedOf(in, history.WaitsForActivity), "1 pending activity goes on.", "%d pending activities go on.")
	if in.SuspendsChildren {
		s.count(awaitedOf(in, history.WaitsForChild),
			"1 sub-orchestration goes on, unless it was suspended itself.", "%d sub-orchestrations go on, unless they were suspended themselves.")
	}
	if !in.CancelRequested.IsZero() {
		s.add("It was asked to end, and that request still counts.")
	}
}

// addsSuspension reports whether a change gives a suspended instance a suspension of its own, or extends that to its children.
func addsSuspension(c history.Change, in api.Instance) bool {
	if c.Action != history.Suspend {
		return false
	}
	if suspendedItself(in) {
		return c.Recursive && !in.SuspendsChildren && awaitedOf(in, history.WaitsForChild) > 0
	}
	return holderAbove(in) != ""
}

func suspendedItself(in api.Instance) bool {
	return slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.Kind == history.WaitsForResume && c.Subject == "" })
}

// holderAbove returns the ancestor with which an instance is suspended; empty: there is none.
func holderAbove(in api.Instance) string {
	for _, c := range in.Causes {
		if c.Kind == history.WaitsForResume && c.Subject != "" {
			return c.Subject
		}
	}
	return ""
}
