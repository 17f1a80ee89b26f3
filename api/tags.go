package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Tag changes the tags of a run. The code of the run does not see the change, and cannot undo it, until it continues as new.
var Tag = declare[TagParams, None](Operation{
	Name: "Tag", Need: Operator, Effect: Changes,
	Summary: "Sets and removes tags of an orchestration, which may have ended.",
})

// TagParams is the request of [Tag].
type TagParams struct {
	ID history.InstanceID `json:"instanceId"`
	TagChange
}

// TagChange says which tags change. The others stay. No name may begin with "reprise.".
type TagChange struct {
	// Set has the new values by name.
	Set map[string]string `json:"set,omitempty"`
	// Remove names the tags to remove. The run need not have them.
	Remove []string `json:"remove,omitempty"`
}

// TagRequest asks the leader of an instance for a [TagChange].
type TagRequest struct {
	Instance InstanceRef
	Run      Run
	Change   TagChange
	Identity RequestIdentity
}

// Validate returns [ErrInvalid] if no run can have the change.
func (c TagChange) Validate() error {
	if len(c.Set)+len(c.Remove) == 0 {
		return fmt.Errorf("%w: name a tag to set or to remove", ErrInvalid)
	}
	if err := history.ValidateTags(c.Set); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(c.Set)), c.Remove) {
		if strings.HasPrefix(strings.ToLower(name), "reprise.") {
			return fmt.Errorf("%w: the tag %.64q cannot be changed, because names that begin with \"reprise.\" belong to the cluster", ErrInvalid, name)
		}
	}
	for _, name := range c.Remove {
		if _, set := c.Set[name]; set || name == "" {
			return fmt.Errorf("%w: the tag %.64q cannot be removed: it is also set, or has no name", ErrInvalid, name)
		}
	}
	return nil
}
