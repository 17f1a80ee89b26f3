//go:build long

package nodetest

import (
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
)

// rules says under which rules the new runs of a registry begin.
type rules bool

const (
	newRules rules = false
	oldRules rules = true // as runs that an earlier release has stored
)

func (r rules) options() []reprise.RegistryOption {
	if r == oldRules {
		return []reprise.RegistryOption{oldrules.Option()}
	}
	return nil
}

// underEachRules runs a test as programs run, and again for runs that began under old rules.
func underEachRules(t *testing.T, f func(*testing.T, rules)) {
	t.Run("new rules", func(t *testing.T) { f(t, newRules) })
	t.Run("old rules", func(t *testing.T) { f(t, oldRules) })
}
