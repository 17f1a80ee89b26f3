package engine

import "github.com/reprise-run/reprise/history"

// Publish adds an item to a stream at the end of the episode. It is not a decision: replay drops it, because the
// entry that recorded the episode has stored it.
func (h *Handle) Publish(item history.Published) {
	if h.checkUse("publish to a stream"); !h.Quiet() {
		h.x.publish(item)
	}
}

// KeptItem returns [history.Published].Repeats for an item that the code is about to publish. It needs [Handle.MayRepeat].
func (h *Handle) KeptItem(item history.Published, values Inputs) int32 {
	h.checkUse("publish to a stream")
	d := h.findSame(&history.EventSent{Name: item.Stream}, 0, history.PublishIntent(item.Stream), item.Value, values, func(history.InstanceID) bool { return true })
	if d == nil {
		return 0
	}
	d.repeated = true
	return d.ID
}

// publish collects the items of an episode. Once they exceed [history.MaxStreamBytes], the leader fails the
// execution, so further ones need no memory.
func (x *Execution) publish(item history.Published) {
	if x.publishedBytes <= history.MaxStreamBytes {
		x.published = append(x.published, item)
		x.publishedBytes += len(item.Value) + history.StreamItemOverhead
	}
}

// unseenResults returns [history.Episode].UnseenResults.
func (x *Execution) unseenResults(arrived []history.Event) (n int) {
	for _, e := range arrived[x.applied:] {
		if x.ended && e.Body.Kind() == history.KindTaskCompleted && e.HasNote() {
			n++
		}
	}
	return n
}
