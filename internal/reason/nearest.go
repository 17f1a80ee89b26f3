package reason

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/internal/builtin"
)

// Nearest returns up to three of some names that look like a name, the most similar one first.
func Nearest(name string, names []string) []string {
	name = strings.ToLower(name)
	distances := make(map[string]int)
	for _, other := range names {
		lower := strings.ToLower(other)
		d := editDistance(name, lower)
		if d <= max(2, len(name)/3) || strings.Contains(lower, name) {
			distances[other] = d
		}
	}
	near := slices.SortedFunc(maps.Keys(distances), func(a, b string) int {
		return cmp.Or(cmp.Compare(distances[a], distances[b]), cmp.Compare(a, b))
	})
	return near[:min(len(near), 3)]
}

// Meant returns the known name of which a name may be a misspelling, or "". For the name of an activity, it is
// that of its job. Otherwise only a job is taken for a job.
func Meant(name string, known []string) string {
	if slices.Contains(known, name) {
		return ""
	}
	if job := builtin.JobOf(name); slices.Contains(known, job) {
		return job
	}
	if activity, isJob := builtin.ActivityOf(name); isJob {
		var activities []string
		for _, other := range known {
			if other, ok := builtin.ActivityOf(other); ok {
				activities = append(activities, other)
			}
		}
		if near := Nearest(activity, activities); len(near) > 0 {
			return builtin.JobOf(near[0])
		}
	} else if near := Nearest(name, builtin.Without(known)); len(near) > 0 {
		return near[0]
	}
	return ""
}

// Offer returns the words that follow an unknown name, for a result of [Meant].
func Offer(meant string) string {
	if meant == "" {
		return ""
	}
	return fmt.Sprintf(" (did you mean %q?)", meant)
}

// editDistance returns how many bytes must be inserted, deleted or replaced to make b out of a.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1) // from the part of a so far to each beginning of b
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replaced := diagonal
			if a[i] != b[j] {
				replaced++
			}
			diagonal = row[j+1]
			row[j+1] = min(replaced, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
