package engine

import "github.com/reprise-run/reprise/history"

// Publish adds an item to a stream at the end of the episode. It is not a decision: replay drops it, because the
// entry that recorded the episode has stored it.
func (h *Handle) Publish(item history.Published) {
	if h.checkUse("publish to a stream"); !h.Quiet() {
		h.x.publish(item)
	}
}

// publish collects the items of an episode. Once they exceed [history.MaxStreamBytes], the leader fails the
// execution, so further ones need no memory.
func (x *Execution) publish(item history.Published) {
	if x.publishedBytes <= history.MaxStreamBytes && !x.overrun.dropsItems() {
		x.published = append(x.published, item)
		x.publishedBytes += len(item.Value) + history.StreamItemOverhead
		x.handed.now, x.handed.spare = x.handed.now+len(item.Value)+history.StreamItemOverhead, spareBytes
		x.growth.add(len(item.Value) + history.StreamItemOverhead)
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
