package main

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// hubBackend has the settings of the task hubs that a test sets.
type hubBackend struct {
	mu     sync.Mutex // guards the fields below
	own    map[history.TaskHub]history.HubSettings
	others history.HubSettings
	gone   bool // everything was deleted
}

func (b *hubBackend) hub(name history.TaskHub) api.TaskHub {
	b.mu.Lock()
	defer b.mu.Unlock()
	s, own := b.own[name]
	if !own {
		s = b.others
	}
	hub := api.TaskHub{Name: name, Own: own, Settings: s}
	if !b.gone {
		hub.Open, hub.Ended, hub.Bytes = 3, 4, 5_600_000
	}
	return hub
}

func (b *hubBackend) bindHubs(h api.Handlers) {
	api.Bind(h, api.GetTaskHub, func(_ context.Context, c api.Call, _ api.None) (api.TaskHub, error) { return b.hub(c.Hub), nil })
	answers(h, api.ListTaskHubs, func(api.None) (api.TaskHubList, error) {
		orders := b.hub("orders")
		b.mu.Lock()
		defer b.mu.Unlock()
		return api.TaskHubList{TaskHubs: []api.TaskHub{{Settings: b.others}, orders}}, nil
	})
	answers(h, api.PreviewTaskHub, func(api.SetTaskHubParams) (api.TaskHubPreview, error) { return api.TaskHubPreview{}, nil })
	answers(h, api.SetTaskHub, func(r api.SetTaskHubParams) (api.None, error) {
		if r.Settings != nil {
			r.Settings.PlainArchive = r.PlainArchive
		}
		return api.None{}, b.setHub(r.TaskHub, (*history.HubSettings)(r.Settings), r.Fields...)
	})
	answers(h, api.DeleteTaskHub, func(api.TaskHubName) (api.None, error) { // it needs no time
		b.mu.Lock()
		defer b.mu.Unlock()
		b.gone = true
		return api.None{}, nil
	})
}

func (b *hubBackend) setHub(name history.TaskHub, s *history.HubSettings, fields ...history.HubField) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(fields) > 0 {
		now, own := b.own[name]
		if !own {
			now = b.others
		}
		changed, err := now.With(*s, fields...)
		if err != nil {
			return err
		}
		s = &changed
	}
	switch {
	case name == "":
		b.others = *s
	case s == nil:
		delete(b.own, name)
	default:
		if b.own == nil {
			b.own = make(map[history.TaskHub]history.HubSettings)
		}
		b.own[name] = *s
	}
	return nil
}

func TestHubCommands(t *testing.T) {
	serve(t)
	for _, c := range []struct {
		args string
		code int
		want string // parts of what it prints
	}{
		{"hub set --others --retain-completed 7d --yes", cli.ExitOK, "(all others) 0 0 0 bytes 7d forever"},
		{"hub set orders --retain-failed 36h --open-instances 50 --yes", cli.ExitOK, "orders 3 4 5.6 MB 7d 36h0m0s forever forever open-instances=50"},
		{"hub set --task-hub orders --retain-completed forever", cli.ExitOK, "orders 3 4 5.6 MB forever 36h0m0s forever forever open-instances=50"},
		{"hub show orders -o json", cli.ExitOK, `"retainFailed": "36h0m0s",`},
		{"hub set orders --stored-bytes 1.5GiB --concurrent-activities 20", cli.ExitOK, "open-instances=50 stored-bytes=1536MiB concurrent-activities=20"},
		{"hub show orders -o json", cli.ExitOK, `"bytes": 5600000,`},
		{"hub show orders -o json", cli.ExitOK, `"storedBytes": 1610612736, "concurrentActivities": 20`},
		{"hub set orders --stored-bytes 20000000", cli.ExitOK, "stored-bytes=20MB"},
		{"hub set orders --stored-bytes 10", cli.ExitOK, `can start nothing in task hub "orders": it has stored 5.6 MB`},
		{"hub set orders --stored-bytes 0 --open-instances 3", cli.ExitOK, `can start nothing in task hub "orders": 3 orchestrations are open`},
		{"hub set orders --stored-bytes much", cli.ExitUsage, "want a size such as 500MB or 10GiB"},
		{"hub set orders --stored-bytes -1GB", cli.ExitUsage, "want a size such as 500MB or 10GiB"},
		{"hub list", cli.ExitOK, "(all others) 0 0 0 bytes 7d forever forever forever - - orders 3 4 5.6 MB forever"},
		{"hub set orders --inherit --yes", cli.ExitOK, "orders 3 4 5.6 MB 7d forever"},
		{"hub set orders", cli.ExitUsage, "name at least one setting"},
		{"hub set orders --inherit --retain-failed 3d", cli.ExitUsage, "cannot be combined with --retain-failed"},
		{"hub set orders --others --retain-failed 3d", cli.ExitUsage, "--others stands alone"},
		{"hub set orders --retain-failed 0", cli.ExitUsage, "want a time such as 36h or 30d, or forever"},
		{"hub show a/b/\x01", cli.ExitUsage, "task hub"},
		{"hub delete orders", cli.ExitRefused, "3 orchestrations that run, 4 that have ended, and all entities; nothing was changed, add --yes"},
		{"hub delete orders --yes", cli.ExitOK, "Task hub orders is deleted."},
		{"hub delete empty --yes", cli.ExitOK, "task hub empty has no orchestrations and no settings"},
	} {
		got := try(t, "", strings.Split(c.args, " ")...)
		text := strings.Join(strings.Fields(got.stdout+got.stderr), " ")
		if got.code != c.code || !strings.Contains(text, c.want) {
			t.Errorf("%s: exit code %d, %s\nwant %d, %s", c.args, got.code, text, c.code, c.want)
		}
	}
}

func TestHubKeepsExecutions(t *testing.T) {
	serve(t)
	for _, c := range []struct {
		args  string
		code  int
		shown string
	}{
		{"--keep-executions 3", 0, "(keeps earlier executions: 3)"},
		{"--open-instances 100 -o json", 0, `"keepExecutions": 3`},
	} {
		if got := try(t, "", strings.Fields("hub set "+c.args)...); got.code != c.code || !strings.Contains(got.stdout, c.shown) {
			t.Errorf("%s: %+v", c.args, got)
		}
	}
}
