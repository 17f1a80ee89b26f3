package decision

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// The tags that say which part an activity or a child has in a saga. They count only if the code can clean up.
const (
	StepTag      = "reprise.step"
	SagaTag      = "reprise.saga"
	UndoesTag    = "reprise.undoes"
	UndoGroupTag = "reprise.undo-group"
	OwnKeysTag   = "reprise.own-keys"
	ShieldedTag  = "reprise.shielded"
)

// IsSagaTag reports whether a tag is one of these.
func IsSagaTag(name string) bool {
	return slices.Contains([]string{StepTag, SagaTag, UndoesTag, UndoGroupTag, OwnKeysTag, ShieldedTag}, name)
}

// CheckInstanceTags refuses a tag of a start that looks like a setting, and is none. The run would lack the queue or
// the limit that its caller expects. As for [CheckQueueTags], stored runs and schedules may have such tags.
func CheckInstanceTags(tags map[string]string) error {
	var unknown []string
	for name := range tags {
		const prefix = "reprise."
		if len(name) >= len(prefix) && strings.EqualFold(name[:len(prefix)], prefix) &&
			name != history.QueueTag && name != history.QueueKeyTag && name != history.QueuePriorityTag && name != schedule.TimeTag && !IsSagaTag(name) {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	return fmt.Errorf("tag %.64q is unknown for an orchestration, which takes %s, %s and %s; give a tag of your own another prefix",
		slices.Min(unknown), history.QueueTag, history.QueueKeyTag, history.QueuePriorityTag)
}
