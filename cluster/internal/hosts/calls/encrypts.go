package calls

import (
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Encrypts reports whether a task hub has Go code, and all of it encrypts its payloads. The code of nodes counts in
// each task hub. Code that is away counts until other code has replaced it, so that a restart changes nothing.
func (r *Router) Encrypts(hub history.TaskHub) bool {
	byHub := r.index.Load().encrypts
	if all, hasWorkers := byHub[hub]; hasWorkers {
		return all
	}
	return byHub[""]
}

// encryptingHubs returns the answers of [Router.Encrypts]. The empty name stands for the task hubs without Go workers.
func encryptingHubs(codes []*code) map[history.TaskHub]bool {
	if !slices.ContainsFunc(codes, func(c *code) bool { return c.Inputs.Encrypts }) {
		return nil
	}
	byHub := make(map[history.TaskHub]bool)
	for _, c := range codes {
		if c.hasUserCode() && !c.isReplaced(codes) {
			all, known := byHub[c.Hub]
			byHub[c.Hub] = c.Inputs.Encrypts && (all || !known)
		}
	}
	if nodes, haveCode := byHub[""]; haveCode && !nodes {
		return nil
	}
	return byHub
}

// hasUserCode is false for a server that only makes HTTP calls.
func (h *Host) hasUserCode() bool {
	return len(h.Orchestrators)+len(h.Entities) > 0 || slices.ContainsFunc(h.Activities, func(name string) bool { return !strings.HasPrefix(name, "reprise.") })
}

// isReplaced reports whether code is gone, and code with one of its names has run since then.
func (c *code) isReplaced(all []*code) bool {
	shares := func(a, b []string) bool {
		return slices.ContainsFunc(a, func(name string) bool { _, found := slices.BinarySearch(b, name); return found })
	}
	return !c.gone.IsZero() && (c.final || slices.ContainsFunc(all, func(next *code) bool {
		return (next.Hub == c.Hub || next.Hub == "" || c.Hub == "") && (next.gone.IsZero() || next.gone.After(c.gone)) &&
			(shares(c.Orchestrators, next.Orchestrators) || shares(c.Activities, next.Activities) || shares(c.Entities, next.Entities))
	}))
}
