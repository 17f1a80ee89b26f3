package instances

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/reason"
)

// noteNothing says that no orchestration fits a filter, and helps to find a typing mistake. It asks only
// for counts that take the same time for any number of orchestrations.
func noteNothing(ctx context.Context, p *cli.Program, c *client.Client, t *cli.Target, f client.Filter) {
	all, err := c.CountBy(ctx, client.Filter{Name: f.Name}, client.ByStatus)
	if err != nil { // the command itself has succeeded
		p.Note("no orchestration fits")
		return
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
				hint = cli.Suffix("; some wait for ", strings.Join(nearest(f.WaitsFor, causes), ", "))
			}
		}
		if f.Release != "" {
			hint += "; runs record a release only if its program gives it a name, as with worker.WithProgram"
		}
		p.Note("no orchestration fits; task hub %q has %s%s%s", t.Hub, countsText(all), named, hint)
		return
	}
	hint := ""
	if f.Name != "" {
		if names, err := c.CountBy(ctx, client.Filter{}, client.ByName); err == nil {
			hint = cli.Suffix("; similar names are ", strings.Join(nearest(f.Name, names), ", "))
		}
	}
	p.Note("task hub %q has no orchestrations%s%s", t.Hub, named, hint)
}

// countsText lists groups: "7 Completed, 1 Failed".
func countsText(counts map[string]int64) string {
	var all []string
	for _, group := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, fmt.Sprintf("%d %s", counts[group], group))
	}
	return strings.Join(all, ", ")
}

// nearest returns up to three of the names of groups that look like a name, the most similar one first.
func nearest(name string, names map[string]int64) []string {
	return reason.Nearest(name, slices.Collect(maps.Keys(names)))
}
