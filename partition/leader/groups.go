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
	// maxFailureGroups is lower, because people read them.
	maxFailureGroups = 1000
)

// BoundGroups keeps a count from having too many groups. It adds the smallest groups of failures together,
// and returns an error for other groups.
func BoundGroups(groups map[string]int64, by history.GroupBy) error {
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

// JoinNames joins the groups of a count by failure that differ only in names. The more of the count it sees, the better.
func JoinNames(groups map[string]int64) {
	joined := history.JoinGroups(groups)
	for _, group := range slices.Sorted(maps.Keys(joined)) {
		groups[joined[group]] += groups[group]
		delete(groups, group)
	}
}
