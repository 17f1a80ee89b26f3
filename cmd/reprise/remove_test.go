package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
)

func remove(name string, force bool) error {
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

func bindRemoval(h api.Handlers) {
	answers(h, api.RemoveNode, func(r api.RemoveNodeParams) (api.None, error) { return api.None{}, remove(r.Node, r.Force) })
	answers(h, api.RevokeNode, func(r api.RemoveNodeParams) (api.Revoked, error) { return api.Revoked{}, remove(r.Node, r.Force) })
	answers(h, api.ListRevocations, func(api.None) (api.RevocationList, error) {
		return api.RevocationList{Revocations: []api.Revocation{{Node: "n2", Time: time.Unix(1, 0).UTC()}}}, nil
	})
}

func TestRemoveRevokes(t *testing.T) {
	serve(t)
	got := try(t, "", "cluster", "remove", "n2", "--force")
	if got.code != 0 || !strings.Contains(got.stdout, "n2 is removed, and its certificates are revoked") || !strings.Contains(got.stderr, "gossip key") {
		t.Errorf("%+v", got)
	}
}
