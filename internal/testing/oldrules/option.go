package oldrules

import (
	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// Option makes the new runs of a registry begin under the old rules.
func Option() reprise.RegistryOption {
	return func(r *reprise.Registry) { internalapi.BeginUnderOldRules(r) }
}
