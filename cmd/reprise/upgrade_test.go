package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestUpgradeCommand(t *testing.T) {
	serve(t)
	if got := try(t, "", "cluster", "upgrade"); got.code != 0 || got.stdout != "The cluster has format level 8.\n" {
		t.Errorf("%+v", got)
	}
	if got := try(t, "", "cluster", "upgrade", "-o", "json"); !strings.Contains(got.stdout, `"formatLevel": 8`) {
		t.Errorf("%+v", got)
	}
}

func TestUpgradeAfter(t *testing.T) {
	if got := try(t, "", "server", "--upgrade-after", "0"); got.code != cli.ExitUsage || !strings.Contains(got.stderr, "want a time such as 72h, or never") {
		t.Errorf("%+v", got)
	}
}

func TestVersion(t *testing.T) {
	got := try(t, "", "version", "-o", "json")
	var v version
	if err := json.Unmarshal([]byte(got.stdout), &v); err != nil || v.Release != cluster.Release || v.FormatLevel != cluster.FormatLevel || v.GoVersion == "" {
		t.Errorf("%s: %+v, %v", got.stdout, v, err)
	}
}
