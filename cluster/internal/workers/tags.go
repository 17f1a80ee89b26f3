package workers

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/tasktags"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// readsTags reports whether the tags of an execution's activities set their options. They do unless it began below
// format level 6, so that no upgrade changes what a running execution does.
func readsTags(req *leader.EpisodeRequest) bool {
	return req.Worker == nil || req.Worker.ReadsTags
}

// setOptions gives the activities that a worker has decided on the options that their tags ask for.
func (e *Executor) setOptions(x *execution, decided []history.Event) error {
	for _, d := range decided {
		call, ok := d.Body.(*history.TaskScheduled)
		if !ok || !x.readsTags {
			continue
		}
		action := d.ID
		if len(d.Extra) > 0 {
			note := &durabletask.ActionNote{}
			if err := proto.Unmarshal(d.Extra, note); err != nil {
				return fmt.Errorf("decode the note of decision %d: %w", d.ID, err)
			}
			action = note.GetId()
		}
		if unknown := x.calls.Complete(call, d.ID, action); unknown != "" && e.mayWarnOfTag() {
			e.cfg.Log.Warn("ignored an unknown tag of an activity", "hub", x.key.Hub, "instance", x.key.Instance,
				"activity", shown(call.Name), "tag", shown(unknown))
		}
	}
	return nil
}

// warnOfUnknownTags logs a tag of a new execution that looks like a setting, and is none.
func (e *Executor) warnOfUnknownTags(key leader.ExecutionKey, tags map[string]string) {
	for name := range tags {
		if name != history.QueueTag && name != history.QueueKeyTag && name != schedule.TimeTag && !tasktags.IsSagaTag(name) &&
			strings.HasPrefix(strings.ToLower(name), "reprise.") && e.mayWarnOfTag() {
			e.cfg.Log.Warn("ignored an unknown tag of an instance", "taskhub", string(key.Hub), "instance", string(key.Instance), "tag", shown(name))
		}
	}
}

// mayWarnOfTag returns true once a minute.
func (e *Executor) mayWarnOfTag() bool {
	minute := time.Now().Unix() / 60
	return e.warnedOfTag.Swap(minute) != minute
}
