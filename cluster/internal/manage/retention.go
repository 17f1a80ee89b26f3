package manage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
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

// hubPreview collects what a change of settings would do.
type hubPreview struct {
	api.TaskHubPreview
	runs         *Runs
	now          time.Time
	before, next history.HubSettings
	hubs         []api.TaskHub // those that get the settings, and are not empty
}

// previewChange answers [api.PreviewTaskHub]. It asks the partitions only if the change keeps less.
func (hs *Hubs) previewChange(ctx context.Context, r api.SetTaskHubParams) (none api.TaskHubPreview, err error) {
	if err := checkHubChange(r); err != nil {
		return none, err
	}
	if r.Settings != nil {
		if err := history.HubSettings(*r.Settings).Check(); err != nil {
			return none, fmt.Errorf("%w: %w", api.ErrInvalid, err)
		}
	}
	p := hubPreview{runs: hs.runs, now: hs.clock()}
	if p.before, p.next, err = hs.settingsAround(ctx, r); err != nil {
		return none, err
	}
	p.sayStays(r.Fields)
	losses := p.next.Losses(p.before)
	if len(losses) == 0 {
		return p.TaskHubPreview, nil
	}
	all, err := hs.TaskHubs(ctx)
	if err != nil {
		return none, err
	}
	for _, hub := range all {
		if (hub.Name == r.TaskHub || r.Others && !hub.Own) && hub.Open+hub.Ended+hub.Bytes > 0 {
			p.hubs, p.Losses = append(p.hubs, hub), losses
		}
	}
	p.sayExpiry(ctx)
	if err := p.sayPurges(ctx); err != nil {
		p.Incomplete = true
		p.say("it is not known how many orchestrations this purges: %v", err)
	}
	return p.TaskHubPreview, ctx.Err()
}

func (p *hubPreview) say(format string, args ...any) {
	p.Consequences = append(p.Consequences, fmt.Sprintf(format, args...))
}

// sayStays says for how long instances will stay, as far as the fields are about that. No fields stand for all.
func (p *hubPreview) sayStays(fields []history.HubField) {
	changes := func(f history.HubField) bool { return len(fields) == 0 || slices.Contains(fields, f) }
	for _, r := range retained {
		if changes(r.field) {
			p.say("%s orchestrations stay %s", strings.ToLower(r.status.String()), stayInWords(p.next.Retain.Of(r.status)))
		}
	}
	switch stay := p.next.Retain.Entities; {
	case !changes(history.HubRetainEntities):
	case stay == 0:
		p.say("entities stay until somebody deletes them")
	case history.ShorterStay(stay, p.before.Retain.Entities):
		p.say("this deletes each entity that has been idle %s, also those that exist now; %s", stayInWords(stay), fateOfPurged(""))
		p.say("schedules stay, and so does an entity that is locked, or has failed signals or operations to run")
	default:
		p.say("idle entities stay %s", stayInWords(stay))
	}
}

// sayPurges says what each time that gets shorter purges.
func (p *hubPreview) sayPurges(ctx context.Context) (err error) {
	for _, hub := range p.hubs {
		for _, r := range retained {
			stay := p.next.Retain.Of(r.status)
			if hub.Ended == 0 || !history.ShorterStay(stay, p.before.Retain.Of(r.status)) {
				continue
			}
			d, edge := api.Deletion{TaskHub: hub.Name, Field: r.field}, p.now.Add(-stay)
			f := history.Filter{Status: []history.Status{r.status}, Completed: history.Period{To: edge}}
			if d.Now, err = p.countPurged(ctx, hub.Name, f); err != nil {
				return err
			}
			f.Completed = history.Period{From: edge, To: edge.Add(time.Hour)}
			if d.Soon, err = p.countPurged(ctx, hub.Name, f); err != nil {
				return err
			}
			if d.Now+d.Soon > 0 {
				p.Deletions = append(p.Deletions, d)
				p.say("in task hub %q, this purges %d %s orchestrations now, and %d more within an hour; %s",
					hub.Name, d.Now, strings.ToLower(r.status.String()), d.Soon, fateOfPurged(p.next.Archive))
			}
		}
	}
	return nil
}

// sayExpiry says how many idle entities a shorter time deletes.
func (p *hubPreview) sayExpiry(ctx context.Context) {
	if !history.ShorterStay(p.next.Retain.Entities, p.before.Retain.Entities) {
		return
	}
	// No index has entities by time, so a count reads them all. It must leave the caller time for the change.
	patience := 10 * time.Second
	if end, ok := ctx.Deadline(); ok {
		patience = time.Until(end) / 3
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, hub := range p.hubs {
		d, err := p.countIdle(ctx, hub.Name)
		if err != nil {
			p.Incomplete = true
			p.say("the count of idle entities stopped at %d in task hub %q, so there may be more; try a longer timeout: %v", d.Now, hub.Name, err)
			return
		}
		p.Deletions = append(p.Deletions, d)
		p.say("in task hub %q, this deletes up to %d entities now, and %d more within an hour", hub.Name, d.Now, d.Soon)
	}
}

// countIdle counts the entities that expire. It also counts those that stay for a failed signal or a scheduled
// operation, because a list does not show that. With an error, it returns what it has counted so far.
func (p *hubPreview) countIdle(ctx context.Context, hub history.TaskHub) (api.Deletion, error) {
	d, edge := api.Deletion{TaskHub: hub, Field: history.HubRetainEntities}, p.now.Add(-p.next.Retain.Entities)
	for q := (EntitiesQuery{Hub: hub, Prefix: history.EntityPrefix(""), Transient: true, Limit: maxEntitiesPage}); ; {
		page, err := p.runs.Entities(ctx, q)
		for _, e := range page.Entities {
			switch {
			case e.LockedBy != "", e.Backlog > 0, strings.HasPrefix(string(e.Ref.ID), "@reprise."):
			case !e.Modified.After(edge):
				d.Now++
			case e.Modified.Before(edge.Add(time.Hour)):
				d.Soon++
			}
		}
		if q.Token = page.Token; err != nil || q.Token == "" {
			return d, err
		}
	}
}

// countPurged counts the orchestrations that fit a filter, without those that retention keeps for a person.
func (p *hubPreview) countPurged(ctx context.Context, hub history.TaskHub, f history.Filter) (int64, error) {
	all, err := p.runs.CountInstances(ctx, CountQuery{Hub: hub, Filter: f})
	if err == nil && all.Incomplete {
		err = errors.New("the lists still lack orchestrations of the older release")
	}
	if all.Groups[""] == 0 || err != nil {
		return 0, err
	}
	f.WaitsFor = history.WaitsForUnread.String()
	unread, err := p.runs.CountInstances(ctx, CountQuery{Hub: hub, Filter: f})
	if err != nil && !errors.Is(err, api.ErrInvalid) { // an older release keeps none
		return 0, err
	}
	n := all.Groups[""] - unread.Groups[""]
	f.WaitsFor = history.WaitsForCheck.String()
	for q := (InstancesQuery{Hub: hub, Filter: f}); ; {
		page, err := p.runs.Instances(ctx, q)
		if err != nil {
			return 0, err
		}
		for _, in := range page.Instances {
			if s := in.RunStatus(); s.KeptForCheck && history.CountUntakenEvents(s.Untaken) == 0 {
				n--
			}
		}
		if q.Cursor = page.Cursor; len(q.Cursor) == 0 {
			return max(n, 0), nil // some may have ended since the count
		}
	}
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
