package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

func (b *backend) describeEntity(ctx context.Context, c api.Call, p api.OneEntity) (history.EntityDetail, error) {
	ref := c.Instance(p.ID)
	e, err := b.Entity(ctx, api.EntityStatusRequest{Entity: ref})
	d := history.EntityDetail{ID: ref.ID, Exists: e.Exists, State: history.JSONPayload(e.State), Modified: e.Modified, LockedBy: e.LockedBy, QueueLength: int64(e.Backlog)}
	if ref.ID == "@counter@locked" {
		d.Parked = `no node binds operation "ad"`
	}
	if e.LockedBy != "" {
		d.LockedSince, d.Queue = time.Unix(2, 0), []history.QueuedOperation{{From: "order-43"}}
		d.ScheduledCount, d.Scheduled = 8, []history.QueuedOperation{{Operation: "expire", Input: "12345"}}
	}
	return d, err
}

func TestEntityShowsWhatWaits(t *testing.T) {
	serve(t)
	for args, want := range map[string][]string{
		"entity @counter@A":         {"Locked since", "(lock)", "order-43", "and 1 more", "expire", "12345", "and 7 more"},
		"entity @counter@locked":    {"order-43"},
		"entity @counter@A -o json": {`"lockedSince"`, `"from": "order-43"`, `"operation": "expire"`, `"scheduledCount": 8`},
	} {
		got := try(t, "", strings.Fields(args)...)
		for _, text := range want {
			if !strings.Contains(got.stdout, text) {
				t.Errorf("%s: %+v lacks %q", args, got, text)
			}
		}
	}
}

// The commands run in order on a real node. If a dry run changed something, a later command would fail.
func TestDryRunWithAnID(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	for _, c := range []struct {
		args string
		code int
		text string
	}{
		{"start split --id t --input 13", cli.ExitOK, ""},
		{"cancel t --dry-run", cli.ExitOK, "nothing was changed"},
		{"terminate t --dry-run", cli.ExitOK, "ends at once as Terminated"},
		{"suspend t --dry-run", cli.ExitOK, "until it is resumed"},
		{"resume t --dry-run", cli.ExitRefused, "Only a suspended"},
		{"retry t 7 --dry-run", cli.ExitRefused, "Task 7 is not a pending activity"},
		{"resolve t 7 --result 1 --dry-run", cli.ExitRefused, "Task 7 is not a pending activity"},
		{"restart t --dry-run -o json", cli.ExitRefused, `"refusal"`},
		{"restart t --id u --dry-run", cli.ExitRefused, "reprise restart t --allow-repeats --dry-run --id=u"},
		{"restart t --id u --allow-repeats --dry-run", cli.ExitOK, "another ID"},
		{"rewind u --dry-run", cli.ExitNotFound, "no such instance"},
		{"raise t guests --dry-run", cli.ExitOK, "skips it"},
		{"raise t guests --data 2", cli.ExitOK, ""},
		{"wait t", cli.ExitEnded, "no such table"},
		{"purge t --recursive --dry-run", cli.ExitOK, "deleted for good"},
		{"restart t --id u --allow-repeats", cli.ExitOK, ""},
		{"restart t --id u --dry-run", cli.ExitRefused, `"u" exists`},
		{"restart t --dry-run", cli.ExitOK, "replaces this one"},
		{"rewind t --dry-run", cli.ExitOK, "look-up"},
		{"rewind t --dry-run -o json", cli.ExitOK, `"activity": "look-up"`},
		{"rewind t --yes", cli.ExitUsage, "are for filters"},
		{"rewind t --allow-repeats --dry-run", cli.ExitOK, "Repeats are allowed"},
		{"rewind t --allow-repeats --observe 1m", cli.ExitEnded, "has failed again"},
	} {
		if got := try(t, "", strings.Fields(c.args)...); got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.text) {
			t.Errorf("%s: %+v, want code %d and %q", c.args, got, c.code, c.text)
		}
	}
}
