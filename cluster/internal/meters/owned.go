package meters

import (
	"cmp"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// maxOwnedRead bounds the queues, and the limiters, that a scrape reads.
const maxOwnedRead = 10 * maxNames

// readOwned reads the queues or the limiters of the leaders on this node.
func readOwned[T any](ps *Parts, what string, read func(l *leader.Leader, most int) ([]T, error)) (all []T) {
	for _, l := range ps.Replicas.Leaders() {
		owned, err := read(l, maxOwnedRead-len(all))
		if err != nil && !errors.Is(err, api.ErrNotLeading) {
			ps.Log.Warn("could not read the "+what, "error", err)
		}
		all = append(all, owned...)
	}
	return all
}

// fairShare keeps [maxNames] items. Task hubs take turns, so one with very many does not silence the alerts of others.
func fairShare[T any](all []T, nameOf func(T) (history.TaskHub, string)) (kept []T) {
	slices.SortFunc(all, func(a, b T) int { // so each scrape keeps the same ones
		hubA, nameA := nameOf(a)
		hubB, nameB := nameOf(b)
		return cmp.Or(cmp.Compare(hubA, hubB), cmp.Compare(nameA, nameB))
	})
	rounds, taken := make([][]T, len(all)), make(map[history.TaskHub]int)
	for _, item := range all {
		hub, _ := nameOf(item)
		rounds[taken[hub]] = append(rounds[taken[hub]], item)
		taken[hub]++
	}
	for _, round := range rounds {
		kept = append(kept, round[:min(len(round), maxNames-len(kept))]...)
	}
	return kept
}
