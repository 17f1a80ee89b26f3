package console

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/client"
)

// tagPatience is how long a list waits for its count by a tag. The person has asked for that count.
const tagPatience = 5 * time.Second

// tagCounts are the largest groups of a count by a tag.
type tagCounts struct {
	Key    string // empty: nobody has asked
	Groups []tagCount
	// More is how many values are left out, and Without how many instances lack the tag.
	More, Without int64
	// Problem says why there is no count. The list is shown all the same.
	Problem string
}

type tagCount struct {
	Value  string
	Count  int64
	Filter client.Filter // selects them
}

func countByTag(ctx context.Context, v *visit, f client.Filter) (t tagCounts) {
	if t.Key = strings.TrimSpace(v.Get("by-tag")); t.Key == "" {
		return t
	}
	ctx, cancel := context.WithTimeout(ctx, tagPatience)
	defer cancel()
	counts, err := v.client.CountBy(ctx, f, client.ByTag(t.Key))
	if err != nil && !errors.Is(err, client.ErrIncomplete) { // the page says that
		if t.Problem = err.Error(); ctx.Err() != nil {
			t.Problem = "it takes too long to count these instances; add a filter, or use the command reprise count"
		}
		return t
	}
	t.Without = counts[client.WithoutTag]
	delete(counts, client.WithoutTag)
	largest := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) })
	for _, group := range largest[:min(len(largest), pageRows)] {
		g := tagCount{Value: strings.TrimPrefix(group, t.Key+"="), Count: counts[group], Filter: f}
		g.Filter.Tags = map[string]string{t.Key: g.Value}
		maps.Copy(g.Filter.Tags, f.Tags)
		t.Groups = append(t.Groups, g)
	}
	t.More = int64(len(largest) - len(t.Groups))
	return t
}
