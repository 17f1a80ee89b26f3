package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// retained are the statuses that have a retention, by their settings.
var retained = []struct {
	field  history.HubField
	status history.Status
}{
	{history.HubRetainCompleted, history.Completed}, {history.HubRetainFailed, history.Failed},
	{history.HubRetainCanceled, history.Canceled}, {history.HubRetainTerminated, history.Terminated},
}

// hubChange is what "hub set" is about to do.
type hubChange struct {
	name     history.TaskHub      // empty: all task hubs without settings of their own
	settings *history.HubSettings // nil: those of all others
	fields   []history.HubField
}

func (c hubChange) affects(hub client.TaskHub) bool {
	return hub.Name == c.name || c.name == "" && !hub.Own
}

// next returns the settings that a task hub gets. others are those of all task hubs without their own.
func (c hubChange) next(hub client.TaskHub, others history.HubSettings) (history.HubSettings, error) {
	if c.settings == nil {
		return others, nil
	}
	return hub.Settings.With(*c.settings, c.fields...)
}

// confirm asks if the change lets a task hub that is not empty keep less.
func (c hubChange) confirm(ctx context.Context, p *cli.Program, to *client.Client, consent cli.Confirmation) error {
	if consent.Yes {
		return nil
	}
	hubs, err := to.TaskHubs(ctx)
	if err != nil || len(hubs) == 0 {
		return err
	}
	var losses []string
	for _, hub := range hubs[1:] {
		if !c.affects(hub) || hub.Open+hub.Ended+hub.Bytes == 0 {
			continue
		}
		next, err := c.next(hub, hubs[0].Settings)
		if err != nil {
			return err
		}
		losses = append(losses, next.Losses(hub.Settings)...)
	}
	if slices.Sort(losses); len(losses) == 0 {
		return nil
	}
	return consent.Ask(ctx, p, "%s", strings.Join(slices.Compact(losses), ", and "))
}

// noteRetention says for how long orchestrations will stay, and how many that purges.
func noteRetention(ctx context.Context, p *cli.Program, c *client.Client, change hubChange) error {
	retains := change.settings == nil || slices.Contains(change.fields, history.HubRetainEntities)
	for _, r := range retained {
		for _, field := range change.fields {
			if field == r.field {
				retains = true
				noteStay(p, r.status, change.settings.Retain)
			}
		}
	}
	if !retains {
		return nil
	}
	if err := notePurges(ctx, p, c, change); err != nil {
		if ctx.Err() != nil {
			return err
		}
		p.Note("it is not known how many orchestrations this purges: %v", err)
	}
	return nil
}

func noteStay(p *cli.Program, status history.Status, keep history.Retention) {
	p.Note("%s orchestrations stay %s", strings.ToLower(status.String()), stayInWords(keep.Of(status)))
}

// notePurges says what each time that gets shorter purges.
func notePurges(ctx context.Context, p *cli.Program, c *client.Client, change hubChange) error {
	hubs, err := c.TaskHubs(ctx)
	if err != nil || len(hubs) == 0 {
		return err
	}
	if change.settings == nil {
		for _, r := range retained {
			noteStay(p, r.status, hubs[0].Settings.Retain)
		}
	}
	noteExpiry(ctx, p, c, hubs, change)
	for _, hub := range hubs[1:] {
		if hub.Ended == 0 || !change.affects(hub) {
			continue
		}
		next, err := change.next(hub, hubs[0].Settings)
		if err != nil {
			return err
		}
		for _, r := range retained {
			stay := next.Retain.Of(r.status)
			if !history.ShorterStay(stay, hub.Settings.Retain.Of(r.status)) {
				continue
			}
			due, soon, err := countDue(ctx, c.InTaskHub(hub.Name), r.status, stay)
			if err != nil {
				return err
			}
			if due+soon > 0 {
				p.Note("in task hub %q, this purges %d %s orchestrations now, and %d more within an hour; %s",
					hub.Name, due, strings.ToLower(r.status.String()), soon, fateOfPurged(next.Archive))
			}
		}
	}
	return nil
}

// noteExpiry says if idle entities will stay for a shorter time.
func noteExpiry(ctx context.Context, p *cli.Program, c *client.Client, hubs []client.TaskHub, change hubChange) {
	own := max(slices.IndexFunc(hubs, func(h client.TaskHub) bool { return h.Name == change.name }), 0)
	before, stay := hubs[own].Settings.Retain.Entities, hubs[0].Settings.Retain.Entities
	if change.settings != nil {
		stay = change.settings.Retain.Entities
	}
	if !history.ShorterStay(stay, before) {
		return
	}
	p.Note("this deletes each entity that has been idle %s, also those that exist now; %s", stayInWords(stay), fateOfPurged(""))
	// No index has entities by time, so a count reads them all. It must leave time for the change.
	patience := 10 * time.Second
	if end, ok := ctx.Deadline(); ok {
		patience = time.Until(end) / 3
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, hub := range hubs[1:] {
		if !change.affects(hub) {
			continue
		}
		due, soon, err := countIdle(ctx, c.InTaskHub(hub.Name), stay)
		if err != nil {
			p.Note("the count of idle entities stopped at %d in task hub %q, so there may be more; try a longer --timeout: %v", due, hub.Name, err)
			break
		}
		p.Note("in task hub %q, this deletes up to %d entities now, and %d more within an hour", hub.Name, due, soon)
	}
}

// countIdle is [countDue] for entities. It also counts those that stay for a failed signal or a scheduled
// operation, because a list does not show that. With an error, it returns what it has counted so far.
func countIdle(ctx context.Context, c *client.Client, stay time.Duration) (due, soon int64, err error) {
	edge := time.Now().Add(-stay)
	for cursor := ""; ; {
		var page []client.Entity
		page, cursor, err = c.EntitiesPage(ctx, "", cursor, 1000)
		for _, e := range page {
			switch {
			case e.LockedBy != "", e.Backlog > 0, strings.HasPrefix(string(e.ID), "@reprise."):
			case !e.Modified.After(edge):
				due++
			case e.Modified.Before(edge.Add(time.Hour)):
				soon++
			}
		}
		if err != nil || cursor == "" {
			return due, soon, err
		}
	}
}

// countDue counts the orchestrations whose time is over, and those whose time ends within an hour.
func countDue(ctx context.Context, c *client.Client, status history.Status, stay time.Duration) (due, soon int64, err error) {
	edge, of := time.Now().Add(-stay), []history.Status{status}
	if due, err = countPurged(ctx, c, client.Filter{Status: of, Completed: client.Period{To: edge}}); err != nil {
		return 0, 0, err
	}
	soon, err = countPurged(ctx, c, client.Filter{Status: of, Completed: client.Period{From: edge, To: edge.Add(time.Hour)}})
	return due, soon, err
}

// countPurged counts the orchestrations that fit a filter, without those that retention keeps for a person.
func countPurged(ctx context.Context, c *client.Client, f client.Filter) (int64, error) {
	n, err := c.Count(ctx, f)
	if n == 0 || err != nil {
		return n, err
	}
	f.WaitsFor = history.WaitsForUnread.String()
	unread, err := c.Count(ctx, f)
	if err != nil && !errors.Is(err, client.ErrInvalid) { // an older release keeps none
		return 0, err
	}
	n, f.WaitsFor = max(n-unread, 0), history.WaitsForCheck.String()
	for in, err := range c.List(ctx, f) {
		if err != nil {
			return 0, err
		}
		if in.KeptForCheck && history.CountUntakenEvents(in.Untaken) == 0 && n > 0 { // it may have ended since the count
			n--
		}
	}
	return n, nil
}

func fateOfPurged(archive string) string {
	if archive == "" {
		return "nothing brings them back"
	}
	return fmt.Sprintf("they are written to the archive %q first", archive)
}

// stayInWords returns a time of retention so that nobody takes minutes for months.
func stayInWords(d time.Duration) string {
	if d == 0 {
		return "forever"
	}
	words := "for"
	for _, unit := range []struct {
		name string
		size time.Duration
	}{{"day", 24 * time.Hour}, {"hour", time.Hour}, {"minute", time.Minute}, {"second", time.Second}, {"millisecond", time.Millisecond}} {
		switch n := int64(d / unit.size); {
		case n == 1:
			words += " 1 " + unit.name
		case n > 1:
			words += fmt.Sprintf(" %d %ss", n, unit.name)
		}
		d %= unit.size
	}
	return words
}
