package bulkview

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// NothingFits says that no orchestration fits a filter, and helps to find a typing mistake. It asks only
// for counts that take the same time for any number of orchestrations.
func NothingFits(ctx context.Context, c *client.Client, f client.Filter) string {
	all, err := c.CountBy(ctx, client.Filter{Name: f.Name}, client.ByStatus)
	if err != nil { // the search itself has succeeded
		return "no orchestration fits"
	}
	named := ""
	if f.Name != "" {
		named = fmt.Sprintf(" with the name %q", f.Name)
	}
	if len(all) > 0 {
		hint := ""
		if f.WaitsFor != "" {
			if causes, err := c.CountBy(ctx, client.Filter{Name: f.Name}, client.ByCause); err == nil {
				delete(causes, f.WaitsFor) // another filter excludes it
				hint = nearest("; some wait for ", f.WaitsFor, causes)
			}
		}
		if len(f.Status) > 0 && !slices.ContainsFunc(f.Status, func(s history.Status) bool { return all[s.String()] > 0 }) {
			hint += "; the selection has only " + strings.ReplaceAll(strings.Trim(fmt.Sprint(f.Status), "[]"), " ", ", ")
		} else if f.Release != "" {
			hint += "; runs record a release only if its program gives it a name, as with worker.WithProgram"
		}
		return fmt.Sprintf("no orchestration fits; task hub %q has %s%s%s", c.TaskHubName(), CountsText(all), named, hint)
	}
	hint := ""
	if f.Name != "" {
		if names, err := c.CountBy(ctx, client.Filter{}, client.ByName); err == nil {
			hint = nearest("; similar names are ", f.Name, names)
		}
	}
	return fmt.Sprintf("task hub %q has no orchestrations%s%s", c.TaskHubName(), named, hint)
}

// CountsText lists groups: "7 Completed, 1 Failed".
func CountsText(counts map[string]int64) string {
	var all []string
	for _, group := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, fmt.Sprintf("%d %s", counts[group], group))
	}
	return strings.Join(all, ", ")
}

// nearest lists up to three of the groups that look like a name, after some words. It is empty if there are none.
func nearest(words, name string, groups map[string]int64) string {
	similar := reason.Nearest(name, slices.Collect(maps.Keys(groups)))
	if len(similar) == 0 {
		return ""
	}
	return words + strings.Join(similar, ", ")
}
