package engine

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A rewind asks before it repeats a failed step that a later one may have replaced. So the history says which steps the code
// has declared independent; see [history.Item]. A replay reads nothing of that.

// Group has items that do not depend on each other's outcomes. The zero value is ready to use.
type Group struct {
	first int32 // its first step
	begun bool
}

// item is the part of a [purpose] that says to which item its steps belong.
type item struct {
	group *Group
	index int32
	outer *item
}

// AsItem calls fn. All that it starts is independent of the other items of the group.
func (h *Handle) AsItem(g *Group, index int, fn func()) {
	p := h.x.current.purpose
	p.item = &item{g, int32(index), p.item}
	h.x.with(p, fn)
}

// noteItems is called for each decision.
func (x *Execution) noteItems(e *history.Event) {
	in := x.current.purpose.item
	if in == nil {
		return
	}
	if _, acts := history.IntentOf(e.Body); !acts && e.Body.Kind() != history.KindLocalTaskRun {
		return
	}
	for in := in; in != nil && !in.group.begun; in = in.outer {
		*in.group = Group{e.ID, true}
	}
	if !x.replay.active && x.rules.level >= history.ItemsLevel {
		e.Extra = in.appendTo(append(make([]byte, 0, len(e.Extra)+16), e.Extra...))
	}
}

func (in *item) appendTo(extra []byte) []byte {
	if in.outer != nil {
		extra = in.outer.appendTo(extra)
	}
	return history.AppendItem(extra, history.Item{Group: in.group.first, Index: in.index})
}

// DeclareIndependent makes each of some steps an item of one group. It leaves out those of earlier episodes, because
// the code may have started the others when it saw that these were slow. It also stops when the turn is full.
func (h *Handle) DeclareIndependent(steps []int32) {
	x := h.x
	if x.replay.active || x.unwinding || x.rules.level < history.ItemsLevel || len(steps) < 2 {
		return
	}
	var field []byte
	for _, id := range steps {
		i, found := slices.BinarySearchFunc(x.decided, id, func(e history.Event, id int32) int { return cmp.Compare(e.ID, id) })
		if !found {
			continue
		}
		if field == nil {
			field = slices.Clip(history.AppendItem(nil, history.Item{Group: id, Index: history.NoID}))
		}
		e, next := &x.decided[i], x.handed
		if next.now, next.sent, next.spare = next.now+len(field), next.sent+len(field), spareBytes; next.overfills(x.status) {
			return
		}
		if x.handed = next; len(e.Extra) == 0 {
			e.Extra = field
		} else {
			e.Extra = slices.Concat(e.Extra, field)
		}
	}
}
