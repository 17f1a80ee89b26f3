package tasktags

import "github.com/reprise-run/reprise/history"

// Calls follows the activities of one execution, by the IDs of their actions. The zero value is ready for the first
// event. It is not safe for concurrent use.
//
// The Python SDK retries an activity with the same action ID, but without its tags, and whatever the failure says.
// Such a try belongs to the same call: it has the same key, options and progress. The other SDKs retry with a new ID.
// That looks like any new call, so it gets a new key.
type Calls struct {
	// RefusesTags is that of [history.WorkerState].
	RefusesTags bool

	byAction map[int32]call // all that have not succeeded
	bytes    int
}

// call is what a further try needs of the earlier ones.
type call struct {
	name     string
	first    int32 // the ID of the first decision
	attempts int32
	tags     map[string]string
	progress history.Payload
	final    *history.Failure // set if no attempt may follow
}

func (c call) bytes() int {
	if c.name == "" {
		return 0
	}
	n := 128 + len(c.name) + history.TagBytes(c.tags) + len(c.progress)
	if c.final != nil {
		n += c.final.Bytes()
	}
	return n
}

// Bytes returns about how much memory the calls take.
func (cs *Calls) Bytes() int { return cs.bytes }

// Complete fills in a call before it is recorded as the decision with this ID. It returns the name of a tag that looks
// like an option and is none, or "".
func (cs *Calls) Complete(b *history.TaskScheduled, id, action int32) (unknown string) {
	c, again := cs.byAction[action]
	if !again || c.name != b.Name {
		return setOptions(b, cs.RefusesTags)
	}
	if b.SinceFirst, b.Earlier, b.Progress = id-c.first, c.attempts, c.progress; len(b.Tags) == 0 {
		b.Tags = c.tags
	}
	if c.final != nil {
		b.Options = &history.TaskOptions{Refused: c.final}
		return ""
	}
	return setOptions(b, cs.RefusesTags)
}

// Follow takes the next event of the history. actionOf returns the ID of the action that a decision records.
func (cs *Calls) Follow(e history.Event, actionOf func(decision int32) int32) {
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		cs.set(actionOf(e.ID), call{name: b.Name, first: e.ID - b.SinceFirst, attempts: b.Earlier, tags: b.Tags, progress: b.Progress})
	case *history.TaskCompleted:
		cs.set(actionOf(b.TaskID), call{})
	case *history.TaskFailed:
		cs.set(actionOf(b.TaskID), cs.byAction[actionOf(b.TaskID)].after(b))
	}
}

func (cs *Calls) set(action int32, c call) {
	cs.bytes += c.bytes() - cs.byAction[action].bytes()
	switch {
	case c.name == "":
		delete(cs.byAction, action)
	case cs.byAction == nil:
		cs.byAction = map[int32]call{action: c}
	default:
		cs.byAction[action] = c
	}
}

// after returns the call after a try has failed.
func (c call) after(b *history.TaskFailed) call {
	f := b.Failure
	if f.Activity != nil {
		c.attempts = f.Activity.Attempts
	}
	if b.Progress != nil {
		c.progress = b.Progress
	}
	if f.NonRetriable {
		const maxBytes = 512 // one entry may have such a failure for each of its decisions
		c.final = &history.Failure{
			Type: history.Shorten(f.Type, maxBytes), Code: f.Code, Message: history.Shorten(f.Message, maxBytes),
			NonRetriable: true, MayHaveActed: f.MayHaveActed,
		}
	}
	return c
}
