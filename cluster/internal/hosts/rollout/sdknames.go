package rollout

import (
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
)

// The index also remembers the activities that workers of the Durable Task protocol ask for. Otherwise a Go function
// for all other names would get their calls while such a worker or its node restarts.

const (
	// sdkActivity is the kind of those names. It is stored and sent. No work has it.
	// The names are in lower case, and the empty one stands for a worker without filters.
	sdkActivity history.WorkKind = 255
	// keepAllNames is [keepNames] for a worker without filters. It is shorter, because one stray worker takes all.
	keepAllNames = 24 * time.Hour
)

// LeftToSDK reports whether a worker of the Durable Task protocol asks for an activity, or lately did.
func (x *Index) LeftToSDK(work history.Work) bool {
	return x.Has(history.Work{Hub: work.Hub, Kind: sdkActivity, Name: strings.ToLower(work.Name)}) ||
		x.Has(history.Work{Hub: work.Hub, Kind: sdkActivity})
}

// observeSDKs reports whether there are new names. Their age is right to within [prunePause].
func (x *Index) observeSDKs() (changed bool) {
	if x.cfg.SDKActivities == nil {
		return false
	}
	asked, now := x.cfg.SDKActivities(), time.Now()
	x.mu.Lock()
	defer x.mu.Unlock()
	before := len(x.known)
	for work := range asked {
		n := name{work.Hub, sdkActivity, work.Name}
		x.known[n] = use{Name: n, Seen: now}
	}
	return len(x.known) > before
}
