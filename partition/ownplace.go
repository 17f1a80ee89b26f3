package partition

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// A child must not wait for the place of an orchestration that waits for it. Whether it would depends on limits that
// can change, and on when the ancestors have their places. So it is refused in all queues of these. Its start lists
// them, nearest first, in [history.ParentInstance].Places. A zero byte follows each name.

// maxPlacesBytes bounds the list. The farthest ancestors are left out.
const maxPlacesBytes = 2 << 10

// placesAbove returns the list for a child that the instance waits for.
func (r *Record) placesAbove() (list string) {
	if r.Place != nil {
		list = r.Place.Entry.Queue + "\x00"
	}
	if r.Parent != nil {
		list += r.Parent.Places
	}
	return list[:strings.LastIndexByte(list[:min(len(list), maxPlacesBytes)], 0)+1]
}

// WhyNotQueued returns why a run that another instance starts must not ask for a place, or nil.
func WhyNotQueued(a Address, r *Record) *history.Failure {
	e := &r.Place.Entry
	if e.LacksKey() { // its first turn decides
		return nil
	}
	if err := e.Validate(); err != nil { // it comes from tags
		return notQueued(a.ID, err)
	}
	if r.Parent != nil && strings.Contains("\x00"+r.Parent.Places, "\x00"+e.Queue+"\x00") {
		return &history.Failure{Type: history.FailureOwnPlace, NonRetriable: true, Message: fmt.Sprintf(
			"orchestration %q cannot run: an orchestration that waits for it is in queue %q too; use another queue", a.ID, e.Queue)}
	}
	return nil
}

func notQueued(id history.InstanceID, err error) *history.Failure {
	return &history.Failure{Type: history.FailureNoQueue, NonRetriable: true, Message: fmt.Sprintf("orchestration %q was not started: %v", id, err)}
}

// QueueOfChild returns the queue in which a child needs a place, or nil.
func QueueOfChild(b *history.SubOrchestrationInstanceCreated) *history.QueueEntry {
	if b.Queue != nil {
		return b.Queue
	}
	return history.QueueOfTags(b.Tags)
}
