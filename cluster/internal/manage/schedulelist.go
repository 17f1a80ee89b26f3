package manage

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// afterName begins a cursor of [Flow.schedulesByName]. A cursor of [Flow.Schedules] has no dot.
const afterName = "after."

// schedulesByName is [Flow.Schedules] in the order of the names. Each page reads all partitions.
func (fl *Flow) schedulesByName(ctx context.Context, hub history.TaskHub, cursor string, limit int) (views []schedule.View, next string, err error) {
	encoded, sorted := strings.CutPrefix(cursor, afterName)
	if !sorted && (cursor != "" || fl.layouts.FormatLevel() < schedule.Level) { // a node of release 0.6 may get the next request
		return fl.Schedules(ctx, hub, cursor, limit)
	}
	after, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return nil, "", fmt.Errorf("%w: the cursor %.100q is not one of a list of schedules", api.ErrInvalid, cursor)
	}
	parts, err := fl.runs.partitions()
	if err != nil {
		return nil, "", err
	}
	var first []api.Entity
	var beyond history.InstanceID // the lowest ID that did not fit on the page; empty: all fit
	for _, p := range parts {
		req := api.EntitiesRequest{Partition: p.ID, Hub: hub, Prefix: schedule.EntityID(""), State: true, Limit: limit + 1}
		req.After = schedule.EntityID(string(after))
		for req.After != "" && (beyond == "" || req.After < beyond) {
			page, err := route.Entities.Read(ctx, fl.router, req)
			if err != nil {
				return nil, "", fmt.Errorf("list the schedules of partition %d: %w", p.ID, err)
			}
			first, beyond = firstPage(append(first, page.Entities...), beyond, limit)
			req.After = page.Next
		}
	}
	for _, e := range first {
		name, _ := schedule.NameOf(e.Ref.ID)
		s, err := decodeSchedule(name, e)
		if err != nil {
			return nil, "", err
		}
		if views = append(views, s.View(time.Now().UTC())); beyond != "" {
			next = afterName + base64.RawURLEncoding.EncodeToString([]byte(name))
		}
	}
	return views, next, nil
}

// firstPage sorts entities, and keeps those before an ID that fit on a page. It also returns the lowest ID that is left out.
func firstPage(all []api.Entity, beyond history.InstanceID, limit int) ([]api.Entity, history.InstanceID) {
	slices.SortFunc(all, func(a, b api.Entity) int { return cmp.Compare(a.Ref.ID, b.Ref.ID) })
	size := 0
	for i, e := range all {
		if beyond != "" && e.Ref.ID > beyond {
			return all[:i], beyond
		}
		if size += len(e.State) + listItemBytes; i == limit || i > 0 && size > listBytes {
			return all[:i], e.Ref.ID
		}
	}
	return all, beyond
}
