package activities

import (
	"maps"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/internal/contract"
)

// offerWindows bound how many attempts go to another node between two of its answers, after it has refused one
// because of a limit. The dispatcher does not know the limit. Without a window, each attempt that ends would make
// a leader send as many as the node has slots, and take all but one back into their queue.
type offerWindows map[slots.User]offerWindow

// offerWindow is the window of one activity and task hub.
type offerWindow struct {
	size, left int
	until      time.Time // it ends then, unless another answer comes
}

// bound returns how much of a node's room may be used now.
func (ws offerWindows) bound(u slots.User, room int, now time.Time) int {
	if w, ok := ws[u]; ok && now.Before(w.until) {
		return min(room, w.left)
	}
	return room
}

// offered counts an attempt that is on its way.
func (ws offerWindows) offered(u slots.User) {
	if w, ok := ws[u]; ok && w.left > 0 {
		w.left--
		ws[u] = w
	}
}

// answered opens the windows of the attempts in an answer again, and reports whether there are any. A window
// doubles while the node takes all of it. After a refusal it is one larger than what the node has taken.
func (ws offerWindows) answered(tasks []contract.ActivityTask, verdicts []verdict, now time.Time) (opened bool) {
	maps.DeleteFunc(ws, func(_ slots.User, w offerWindow) bool { return !now.Before(w.until) })
	for i, v := range verdicts {
		if v == verdictLimited || v == verdictHubFull || v == verdictNoWorker {
			ws[userOf(&tasks[i])] = offerWindow{}
		}
	}
	if len(ws) == 0 {
		return false
	}
	taken := make(map[slots.User]int)
	for i, v := range verdicts {
		u := userOf(&tasks[i])
		if _, ok := ws[u]; !ok {
			continue
		}
		n := taken[u]
		if v == verdictTaken {
			n++
		}
		taken[u] = n
	}
	for u, n := range taken {
		size := n + 1
		if before := ws[u].size; before > 0 {
			size = max(before, 2*n)
		}
		ws[u] = offerWindow{size: size, left: size, until: now.Add(fullPause)}
	}
	return len(taken) > 0
}
