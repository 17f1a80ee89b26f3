package main

import (
	"context"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
)

func (b *backend) Strained() bool { return false }

// Changes says the same three times. Then the caller loses the right.
func (b *backend) Changes(_ context.Context, seen uint64) (cluster.News, error) {
	if seen == 3 {
		return cluster.News{}, access.ErrRevoked
	}
	return cluster.News{Number: seen + 1, Notices: []string{"Node n2 is down."}}, nil
}

func TestClusterWatch(t *testing.T) {
	serve(t)
	for form, want := range map[string]string{"table": "  Node n2 is down.\n", "json": `{"notices":["Node n2 is down."]}` + "\n"} {
		got := try(t, "", "cluster", "watch", "-o", form)
		if got.code != 5 || !strings.HasSuffix(got.stdout, want) || strings.Count(got.stdout, "\n") != 1 {
			t.Errorf("%s: %+v", form, got)
		}
	}
}
