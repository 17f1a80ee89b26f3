package workers

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/decision"
)

// readsTags reports whether the tags of an execution's activities set their options. They do unless it began below
// format level 6, so that no upgrade changes what a running execution does.
func readsTags(req *contract.EpisodeRequest) bool {
	return req.Worker == nil || req.Worker.ReadsTags
}

// refusesTags reports whether an unknown tag fails a call of the execution. For the same reason, it does not if the
// execution began below [history.TagsLevel].
func refusesTags(req *contract.EpisodeRequest) bool {
	if req.Worker != nil {
		return req.Worker.RefusesTags
	}
	return req.FormatLevel >= history.TagsLevel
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

// warnOfUnknownTags logs a tag of a new execution that looks like a setting, and is none. Such a tag comes from a
// stored run or schedule, or from a parent that does not refuse it.
func (e *Executor) warnOfUnknownTags(key contract.ExecutionKey, tags map[string]string) {
	if err := decision.CheckInstanceTags(tags); err != nil && e.mayWarnOfTag() {
		e.cfg.Log.Warn("ignored an unknown tag of an instance", "taskhub", string(key.Hub), "instance", string(key.Instance), "error", err)
	}
}

// mayWarnOfTag returns true once a minute.
func (e *Executor) mayWarnOfTag() bool {
	minute := time.Now().Unix() / 60
	return e.warnedOfTag.Swap(minute) != minute
}
