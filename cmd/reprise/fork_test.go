package main

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
)

func (b *backend) fork(r api.ForkParams) (api.Forked, error) {
	switch _, err := b.instance(r.ID); {
	case err != nil:
		return api.Forked{}, err
	case r.NewID == "i":
		return api.Forked{}, api.ErrExists
	case r.Event == 12 && !r.Undone.AllowsRepeats():
		return api.Forked{}, fmt.Errorf("%w: add --allow-repeats", api.ErrNotForkable)
	case r.Event == 9:
		return api.Forked{}, fmt.Errorf("%w: it waits for an entity", api.ErrNotForkable)
	}
	return api.Forked{ID: cmp.Or(r.NewID, "0123456789abcdef0123456789abcdef"), Event: int(r.Event / 3 * 3)}, nil
}

func TestFork(t *testing.T) {
	serve(t)
	for _, c := range []struct {
		args           string
		code           int
		stdout, stderr string
	}{
		{"fork i --event 6 --id copy", 0, "copy\n", ""},
		{"fork i --event 8 --id copy", 0, "copy\n", "the fork has started; it begins after event 6"},
		{"fork i --event 12 --id copy", 5, "", "add --allow-repeats"},
		{"fork i --event 12 --id copy --allow-repeats", 0, "copy\n", ""},
		{"fork i --event 9", 5, "", "it waits for an entity"},
		{"fork i --event 6 --id i", 5, "", `exists: "i"; choose another --id`},
		{"fork i --event 6 --id @a@b", 2, "", "only entities"},
		{"fork i", 2, "", "--event N"},
		{"fork none --event 6", 3, "", "no such instance"},
	} {
		got := try(t, "", strings.Fields(c.args)...)
		if got.code != c.code || got.stdout != c.stdout || !strings.Contains(got.stderr, c.stderr) || c.stderr == "" && got.stderr != "" {
			t.Errorf("%s: %+v, want code %d, %q and %q", c.args, got, c.code, c.stdout, c.stderr)
		}
	}
}
