package engine

import (
	"maps"

	"github.com/reprise-run/reprise/history"
)

// Tags has the tags that the code sees: those of its instance, and those of the message that it handles.
type Tags struct {
	x *Execution
	// own are the tags of the instance; nil if the code has not changed them.
	own map[string]string
	// ofMessages are those of [Tags.MessageTags].
	ofMessages map[string]string
}

// Tags returns the part of the execution that has its tags.
func (h *Handle) Tags() *Tags { return &h.x.tags }

// All returns the tags of the instance, including the changes that the code has made. Do
// not change them.
func (tg *Tags) All() map[string]string {
	if tg.own != nil {
		return tg.own
	}
	return tg.x.started.Tags
}

// Set sets a tag of the instance. The change shows at the end of the episode. It is not
// a decision: replay sets the tag again. The error says why the tag is invalid; then
// nothing changes.
func (tg *Tags) Set(name, value string) error {
	tg.x.handle.checkUse("set a tag")
	if tg.x.unwinding {
		return nil
	}
	tags := tg.changedTags()
	tags[name] = value
	if err := history.ValidateTags(tags); err != nil {
		return err
	}
	tg.own = tags
	return nil
}

// Delete deletes a tag of the instance, if it exists. The change shows at the end of
// the episode.
func (tg *Tags) Delete(name string) {
	tg.x.handle.checkUse("delete a tag")
	if _, ok := tg.All()[name]; !ok || tg.x.unwinding {
		return
	}
	tags := tg.changedTags()
	delete(tags, name)
	tg.own = tags
}

// changedTags returns a copy of the tags. Earlier episodes and the start event use the
// original map.
func (tg *Tags) changedTags() map[string]string {
	tags := maps.Clone(tg.All())
	if tags == nil {
		tags = make(map[string]string)
	}
	return tags
}

// MessageTags returns the tags of the update that is checked or handled, or else those of [Tags.TakeTags]. Do not
// change them.
func (tg *Tags) MessageTags() map[string]string { return tg.ofMessages }

// TakeTags notes that the code takes the event or update that the promise has received.
func (tg *Tags) TakeTags(p *Promise) {
	if !tg.x.readOnly && p.got != nil { // replay does not repeat queries
		tg.ofMessages = p.got.tags()
	}
}

// showTags sets the tags for the check or the handler of an update, and returns a function that undoes that.
func (tg *Tags) showTags(tags map[string]string) (undo func()) {
	before := tg.ofMessages
	tg.ofMessages = tags
	return func() { tg.ofMessages = before }
}
