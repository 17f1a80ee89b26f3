package nodeproc

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// A small heap is collected less often than usual, because garbage may use up to
// spareBytes. A large heap is collected as often as usual. Requests are slow during a
// collection, and the heap of a node that has just started has only 5 MB.
const (
	mostPercent  = 1000
	leastPercent = 100
	spareBytes   = 64 << 20
)

// gcPercent returns the value for debug.SetGCPercent if the heap has this many live bytes.
func gcPercent(live uint64) int {
	return int(min(mostPercent, max(leastPercent, 100*spareBytes/max(live, 1))))
}

// sentinel is freed in each garbage collection. It is too large to share its memory with
// other objects.
type sentinel struct{ _ [64]byte }

// pace adjusts the percentage after each garbage collection, as long as the process runs.
// Otherwise, a large heap with millions of timers would need three times its size.
func pace() {
	debug.SetGCPercent(mostPercent)
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	set := mostPercent
	var arm func()
	arm = func() {
		runtime.AddCleanup(new(sentinel), func(struct{}) {
			metrics.Read(live)
			if percent := gcPercent(live[0].Value.Uint64()); percent != set {
				set = percent
				debug.SetGCPercent(percent)
			}
			arm()
		}, struct{}{})
	}
	arm()
}
