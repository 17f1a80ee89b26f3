package admission

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/cluster/internal/quota"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// router is the part of a [route.Router] that a gate needs.
type router interface {
	Find(partition uint32) (peer.NodeID, bool)
	CountHubs(context.Context, *layout.Layout, history.TaskHub) (map[history.TaskHub]api.HubCount, error)
}

// Gate decides whether clients may start orchestrations in task hubs that have limits. It is safe
// for concurrent use.
//
// One node decides for a task hub: the one that leads the partition of the task hub's name. So a small
// limit is exact, however many partitions there are. The node keeps in memory what it has admitted. If
// it cannot be reached, each node decides by itself.
//
// The verdict travels with the request, and only a leader that would start something heeds it. So a copy
// of a request that was executed gets its answer.
type Gate struct {
	self    peer.NodeID
	rpc     *rpc.Endpoint
	router  router
	layouts *local.Layouts

	mu   sync.Mutex // guards hubs
	hubs map[history.TaskHub]*admitted
}

// admitted is what clients have started in a task hub.
type admitted struct {
	mu sync.Mutex // guards the fields below
	// starts is what they use of the rate.
	starts quota.Usage
	// open is how many orchestrations had not ended when they were counted, and how many were
	// admitted since. bytes is how much was stored then.
	open    int64
	bytes   int64
	counted time.Time
	// counting is closed when the count that is under way has ended; nil: there is none.
	counting chan struct{}
}

// methodAdmit asks the node that decides for a task hub. The answer is nil if the start is admitted.
var methodAdmit = rpc.Declare[history.TaskHub, *api.LimitError]("hub/admit", rpc.Verbatim.AnsweredIn(rpc.Msgpack))

const (
	// Patience is how long a node waits for the one that decides.
	Patience = time.Second
	// recountAfter is how old a count is at least before the orchestrations are counted again. A start
	// that was admitted has then been committed, or soon will be.
	recountAfter = 200 * time.Millisecond
	// bytesFor is how long the size of a task hub counts. It grows also without new starts.
	bytesFor = time.Second
	// bytesMeanwhile is up to which age the last count admits starts while the next one is under way.
	bytesMeanwhile = 2 * bytesFor
	// countPause is for how long nothing is counted after that has failed.
	countPause = 5 * time.Second
	// maxAdmitted is how many task hubs a node keeps in mind.
	maxAdmitted = 10_000
	// openRetry is when to try again if too many orchestrations are open, and bytesRetry if too much is
	// stored.
	openRetry  = time.Second
	bytesRetry = 10 * time.Second
)

// New returns the gate of a node.
func New(self peer.NodeID, endpoint *rpc.Endpoint, router router, layouts *local.Layouts) *Gate {
	return &Gate{self: self, rpc: endpoint, router: router, layouts: layouts, hubs: make(map[history.TaskHub]*admitted)}
}

// Check returns why the next start in a task hub is refused; nil if it is not.
func (a *Gate) Check(ctx context.Context, hub history.TaskHub) *api.LimitError {
	settings := a.layouts.Hub(hub)
	limits := settings.Limits
	if settings.Deleted {
		return &api.LimitError{Limit: "it is being deleted", RetryAfter: openRetry}
	}
	if !limits.LimitStarts() {
		return nil
	}
	to, ok := a.router.Find(a.layouts.PartitionOf(history.SlotOf(hub, "")))
	if !ok || to == a.self {
		return a.decide(ctx, hub, limits)
	}
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	refusal, err := methodAdmit.Call(ctx, a.rpc, to, hub)
	if err != nil {
		return a.decide(ctx, hub, limits)
	}
	return refusal
}

// CheckSize returns why a task hub takes no new blob of a client; nil if it does. Each node decides that by itself.
func (a *Gate) CheckSize(ctx context.Context, hub history.TaskHub) *api.LimitError {
	most := a.layouts.Hub(hub).Limits.StoredBytes
	if most == 0 {
		return nil
	}
	return a.decide(ctx, hub, history.HubLimits{StoredBytes: most})
}

// Serve decides for other nodes.
func (a *Gate) Serve() {
	methodAdmit.Handle(a.rpc, func(ctx context.Context, _ peer.NodeID, hub history.TaskHub) (*api.LimitError, error) {
		return a.decide(ctx, hub, a.layouts.Hub(hub).Limits), nil
	})
}

func (a *Gate) decide(ctx context.Context, hub history.TaskHub, limits history.HubLimits) *api.LimitError {
	a.mu.Lock()
	h := a.hubs[hub]
	if h == nil {
		if len(a.hubs) >= maxAdmitted {
			clear(a.hubs) // all begin anew, with a new count
		}
		h = &admitted{}
		a.hubs[hub] = h
	}
	a.mu.Unlock()
	return h.admit(time.Now(), limits, func() (api.HubCount, error) {
		ctx, cancel := context.WithTimeout(ctx, Patience)
		defer cancel()
		counts, err := a.router.CountHubs(ctx, a.layouts.Current(), hub)
		return counts[hub], err
	})
}

// admit admits a start, or says why not. count counts the orchestrations. A start waits for the count of
// another one only if the last count is old, or would refuse it.
func (h *admitted) admit(now time.Time, limits history.HubLimits, count func() (api.HubCount, error)) *api.LimitError {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.counting == nil && h.countAgain(now, limits) {
		h.recount(now, count)
	} else if done := h.counting; done != nil && (h.full(limits) || now.Sub(h.counted) >= bytesMeanwhile) {
		h.mu.Unlock()
		<-done
		h.mu.Lock()
	}
	if most := int64(limits.OpenInstances); most > 0 && h.open >= most {
		return &api.LimitError{Limit: fmt.Sprintf("its limit is %d open orchestrations (open-instances)", most), RetryAfter: openRetry}
	}
	if most := limits.StoredBytes; most > 0 && h.bytes >= most {
		return &api.LimitError{Limit: fmt.Sprintf("it has stored %d bytes, and its limit is %d (stored-bytes)", h.bytes, most), RetryAfter: bytesRetry}
	}
	if rate := (quota.Limit{Count: limits.StartsPerSecond, Per: time.Second}); rate.Count > 0 {
		if ok, after := h.starts.Admits(rate, rate.Whole(), now); !ok {
			return &api.LimitError{Limit: fmt.Sprintf("its limit is %d starts a second (starts-per-second)", limits.StartsPerSecond), RetryAfter: after}
		}
		h.starts.Tokens--
	}
	if limits.OpenInstances > 0 {
		h.open++
	}
	return nil
}

// recount counts the orchestrations. That asks all partitions, so it releases mu meanwhile. Call with mu held.
func (h *admitted) recount(now time.Time, count func() (api.HubCount, error)) {
	before := h.open
	h.counting = make(chan struct{})
	h.mu.Unlock()
	c, err := count()
	h.mu.Lock()
	close(h.counting)
	h.counting, h.counted = nil, now
	if err != nil { // a partition has no leader: for a while, the old count must do
		h.counted = now.Add(countPause)
		return
	}
	h.open, h.bytes = c.Open+h.open-before, c.Bytes // the count may lack what was admitted meanwhile
}

// full reports whether the last count has reached a limit.
func (h *admitted) full(limits history.HubLimits) bool {
	most, bytes := int64(limits.OpenInstances), limits.StoredBytes
	return most > 0 && h.open >= most || bytes > 0 && h.bytes >= bytes
}

// countAgain reports whether the last count is too old for the limits.
func (h *admitted) countAgain(now time.Time, limits history.HubLimits) bool {
	most, bytes := int64(limits.OpenInstances), limits.StoredBytes
	if most == 0 && bytes == 0 {
		return false
	}
	age := now.Sub(h.counted)
	return h.counted.IsZero() || h.full(limits) && age >= recountAfter || bytes > 0 && age >= bytesFor
}
