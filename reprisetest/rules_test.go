package reprisetest_test

import (
	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
)

// rules says under which rules the runs of a test begin.
type rules string

const (
	newRules rules = "new rules"
	oldRules rules = "old rules" // as runs that an earlier release has stored
)

var eachRules = []rules{newRules, oldRules}

func (r rules) registry(opts ...reprise.RegistryOption) *reprise.Registry {
	if r == oldRules {
		opts = append(opts, oldrules.Option())
	}
	return reprise.NewRegistry(opts...)
}

// decide makes one choice of a rewind for the steps with these names.
func decide(choice history.Choice, steps ...string) client.RewindOptions {
	var g *history.Guard
	for _, step := range steps {
		g = g.With(history.Decision{Choice: choice, Step: step})
	}
	return client.RewindOptions{Guard: g}
}
