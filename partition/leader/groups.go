package leader

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

const (
	// maxGroups bounds the groups of a count. Each entity is a group of those that wait for it.
	maxGroups = 10_000
	// maxTagGroupBytes bounds the names of all groups of a count by tag. One value may have 16 KiB.
	maxTagGroupBytes = 2 << 20
	// maxFailureGroups is lower, because people read them.
	maxFailureGroups = 1000
)

// BoundGroups keeps a count from having too many groups. It adds the smallest groups of failures together,
// and returns an error for other groups.
func BoundGroups(groups map[string]int64, by history.GroupBy) error {
	if key, ok := by.Tag(); ok {
		return boundTagGroups(groups, key)
	}
	if by != history.GroupByFailure {
		if len(groups) > maxGroups {
			return fmt.Errorf("%w: the orchestrations have more than %d groups; count fewer of them, for example those with one name", api.ErrInvalid, maxGroups)
		}
		return nil
	}
	if len(groups) > maxFailureGroups {
		JoinNames(groups)
	}
	if len(groups) <= maxFailureGroups {
		return nil
	}
	rest := groups[history.OtherFailures]
	delete(groups, history.OtherFailures)
	largest := slices.SortedFunc(maps.Keys(groups), func(a, b string) int {
		return cmp.Or(cmp.Compare(groups[b], groups[a]), cmp.Compare(a, b))
	})
	for _, group := range largest[maxFailureGroups-1:] {
		rest += groups[group]
		delete(groups, group)
	}
	groups[history.OtherFailures] = rest
	return nil
}

func boundTagGroups(groups map[string]int64, key string) error {
	size := 0
	for group := range groups {
		size += len(group)
	}
	const advice = "count fewer orchestrations, for example those with one status, or with a condition on the tag"
	switch {
	case len(groups) > maxGroups:
		return fmt.Errorf("%w: the tag %.64q makes more than %d groups; %s", api.ErrInvalid, key, maxGroups, advice)
	case size > maxTagGroupBytes:
		return fmt.Errorf("%w: the values of the tag %.64q have more than %d MiB together; %s", api.ErrInvalid, key, maxTagGroupBytes>>20, advice)
	}
	return nil
}

// JoinNames joins the groups of a count by failure that differ only in names. The more of the count it sees, the better.
func JoinNames(groups map[string]int64) {
	joined := history.JoinGroups(groups)
	for _, group := range slices.Sorted(maps.Keys(joined)) {
		groups[joined[group]] += groups[group]
		delete(groups, group)
	}
}
