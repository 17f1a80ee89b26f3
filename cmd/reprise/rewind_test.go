package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

func (b *backend) rewind(r api.RewindParams) (api.None, error) {
	in, err := b.instance(r.ID)
	if err == nil && in.Status != history.Failed {
		err = fmt.Errorf("%w: it has not failed; it is %s (%s)", api.ErrNotRewindable, in.Status, r.Reason)
	}
	return api.None{}, err
}

func TestRewind(t *testing.T) {
	serve(t)
	for _, c := range []struct {
		args   string
		code   int
		stderr string
	}{
		{"rewind failed --observe 0", 0, ""},
		{"rewind i --reason mended", 5, "it has not failed; it is Completed (mended)"},
		{"rewind failed --undone keep --observe 0", 0, ""},
		{"rewind failed", 1, "no stock"},
		{"rewind failed --undone again", 2, "use redo or keep"},
		{"rewind none", 3, "no such instance"},
		{"rewind failed --from=", 2, "--from is empty"},
		{"rewind failed --ignore=", 2, "needs the name"},
		{"rewind failed --ignore a --keep-result a", 2, "contradict"},
		{"rewind failed --observe -1s", 2, "negative"},
		{"rewind", 2, "ID | "},
	} {
		got := try(t, "", strings.Fields(c.args)...)
		rewound := c.code == cli.ExitOK || c.code == cli.ExitEnded
		if got.code != c.code || strings.Contains(got.stdout, "failed was rewound") != rewound || !strings.Contains(got.stderr, c.stderr) {
			t.Errorf("%s: %+v, want code %d and %q", c.args, got, c.code, c.stderr)
		}
	}
}
