package bulkview

import (
	"context"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// namedItems is how many items a [Dismissal] names.
const namedItems = 20

// Dismissal is what the dismissal of all unhandled items that fit a filter deletes.
type Dismissal struct {
	// Count counts all items, and Checks the steps to check among them.
	Count, Checks int64
	// First are the first of them, without their inputs.
	First []history.Unhandled
	// Newest has the time of the newest item of each ID and kind, for [client.Client.Dismiss].
	Newest []history.Unhandled
}

// PlanDismissal reads all pages, because a dismissal also deletes the older items of an ID and kind.
func PlanDismissal(ctx context.Context, c *client.Client, f history.UnhandledFilter) (d Dismissal, _ error) {
	for u, err := range c.Unhandled(ctx, f) {
		if err != nil {
			return d, err
		}
		if d.Count += u.Count(); u.Kind == history.UnhandledCheck {
			d.Checks += u.Count()
		}
		if u.Input = nil; len(d.First) < namedItems {
			d.First = append(d.First, u)
		}
		if last := len(d.Newest) - 1; last < 0 || d.Newest[last].Entity != u.Entity || d.Newest[last].Kind != u.Kind {
			d.Newest = append(d.Newest, history.Unhandled{Kind: u.Kind, Entity: u.Entity, Time: u.Time})
		} else if u.Time.After(d.Newest[last].Time) {
			d.Newest[last].Time = u.Time
		}
	}
	return d, nil
}
