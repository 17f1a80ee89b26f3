package activities

import (
	"maps"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// onceWindows bound for how many attempts that run at most once a leader finds room, after a node has refused one.
//
// The leader records such an attempt as begun before it offers it, so the attempt fails if the leader dies in between.
// Room is only an estimate, which leaves out limits and what other leaders run on workers. Without a window, each try
// would put a whole queue at that risk.
type onceWindows map[slots.User]onceWindow

// onceWindow is the window of one activity and task hub.
type onceWindow struct {
	taken   int // since the last refusal
	refused time.Time
}

// onceWindowLife is longer than any pause after a refusal, so a window lasts while attempts wait.
const onceWindowLife = 2 * memoryPause

// admits reports whether a leader may record so many attempts at a time: one more than nodes have taken.
func (ws onceWindows) admits(u slots.User, options *history.TaskOptions, attempts int) bool {
	w, ok := ws[u]
	return !ok || options == nil || !options.AtMostOnce || attempts <= w.taken+1
}

// answered notes the verdict on an attempt, and reports whether its window has grown.
func (ws onceWindows) answered(task *contract.ActivityTask, v verdict) (grown bool) {
	if task.Options == nil || !task.Options.AtMostOnce {
		return false
	}
	u := userOf(task)
	if v != verdictTaken {
		ws[u] = onceWindow{refused: time.Now()}
		return false
	}
	w, ok := ws[u]
	if w.taken++; ok {
		ws[u] = w
	}
	return ok
}

func (ws onceWindows) forgetOld(now time.Time) {
	maps.DeleteFunc(ws, func(_ slots.User, w onceWindow) bool { return now.Sub(w.refused) > onceWindowLife })
}
