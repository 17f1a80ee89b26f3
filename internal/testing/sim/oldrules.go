//go:build long

package sim

import (
	"strconv"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
)

// newRegistry returns an empty registry for a node or a Go worker, whose name is a letter and a number. Every third
// process begins runs under old rules. These stand for the runs that an earlier release has stored, so all other
// processes must continue them.
func newRegistry(process peer.NodeID, options ...reprise.RegistryOption) *reprise.Registry {
	number, err := strconv.Atoi(string(process[1:]))
	if err != nil {
		panic(err)
	}
	if number%3 == 0 {
		return reprise.NewRegistry(append([]reprise.RegistryOption{oldrules.Option()}, options...)...)
	}
	return reprise.NewRegistry(options...)
}

// hasOldRules reports whether a history began under old rules.
func hasOldRules(events []history.Event) bool { return history.EditionIn(events) < 2 }
