package main

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/internal/certs"
)

func (b *backend) RemoveNode(_ context.Context, name string, force bool) error {
	switch {
	case name == "unchecked":
		return access.ErrIssuerDown
	case name != "n2":
		return fmt.Errorf("%w: %q", cluster.ErrNoNode, name)
	case !force:
		return fmt.Errorf("%w: n2 is alive", cluster.ErrRemovalRefused)
	}
	return nil
}

func (b *backend) RevokeNode(ctx context.Context, name string, force bool) ([]string, bool, error) {
	return nil, false, b.RemoveNode(ctx, name, force)
}

func (b *backend) Revocations(context.Context) (certs.Revoked, error) {
	return certs.Revoked{}.WithNode("n2", time.Unix(1, 0))
}

func TestRemoveRevokes(t *testing.T) {
	serve(t)
	got := try(t, "", "cluster", "remove", "n2", "--force")
	if got.code != 0 || !strings.Contains(got.stdout, "n2 is removed, and its certificates are revoked") || !strings.Contains(got.stderr, "gossip key") {
		t.Errorf("%+v", got)
	}
}
