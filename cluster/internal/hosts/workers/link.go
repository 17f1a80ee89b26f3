package workers

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// Caller says where a call of a worker comes from.
type Caller struct {
	Hub history.TaskHub
	// Connection is the remote address, with its port.
	Connection string
	// Agent is the user agent of the gRPC library.
	Agent string
}

// Hello is what a worker says when it connects.
type Hello struct {
	Caller
	Request *durabletask.GetWorkItemsRequest
	// Name is what it calls itself; it may be empty.
	Name string
	// MaxItemBytes is the largest message that it receives. 0: the default of its SDK.
	MaxItemBytes int
	// EntitiesV1 asks for the older form of work items for entities.
	EntitiesV1 bool
	// WantsStopToken asks for a first ping with a token. If the worker abandons that, its stream ends behind the last item.
	WantsStopToken bool
}

const (
	// defaultItems is the most items of each kind that a worker gets at a time if it states no limit, and maxItems
	// the highest limit that counts.
	defaultItems = 512
	maxItems     = 8192
	// defaultItemBytes is the size of a message that gRPC receives by default. Only the JavaScript SDK lifts that.
	defaultItemBytes = 4 << 20
	// maxItemBytes bounds an item with its history, so that it fits into a message between nodes.
	maxItemBytes   = 48 << 20
	maxFilterBytes = 64 << 10
	maxNameBytes   = 128
)

var errStopping = fmt.Errorf("%w: the node is stopping; connect to another one", rpc.ErrUnavailable)

// link is a worker that is connected to this node.
type link struct {
	history.Worker
	caller      Caller
	filterBytes int
	itemBytes   int  // the largest message that it receives
	streams     bool // it can fetch a history
	entitiesV1  bool
	stopToken   string // empty unless it has asked for one

	stream     context.Context
	ctx        context.Context // ends with the stream, or when its token expires
	disconnect context.CancelCauseFunc
	stopping   chan struct{}                    // closed, with the pool's mutex held, when it abandons stopToken
	wake       chan struct{}                    // capacity 1: an item may be ready to leave
	places     [history.WorkKinds]chan struct{} // one element for each item that it has

	// The pool's mutex guards these.
	leases                   map[*lease]struct{}
	queue                    []*lease  // those that are not sent, the oldest first
	sendsTokens, omitsTokens bool      // as its answers have shown
	answered, timedOut       time.Time // when a lease last got an answer, and when one last became overdue
	disconnected             time.Time
	chunkBytes               int // of the answers that are not complete yet
	activities               activityLoad
	backlog                  backlog
	turnstiles               map[history.Work]*turnstile // of the items that wait for a place
	window                   window
	silence                  [history.WorkKinds]silence
	// lost is a lease that was given up, but must last, because the worker sends no tokens. Meanwhile the worker gets
	// no activities, so that it can be disconnected.
	lost *lease
}

func newLink(node peer.NodeID, h Hello) (*link, error) {
	req := h.Request
	l := &link{
		Worker: history.Worker{
			ID: rand.Text()[:12], Name: shown(cmp.Or(h.Name, h.Connection)), Agent: shown(h.Agent),
			Node: string(node), Hub: h.Hub, Connected: time.Now(),
		},
		caller: h.Caller, filterBytes: proto.Size(req.GetWorkItemFilters()), itemBytes: defaultItemBytes, entitiesV1: h.EntitiesV1,
		streams:    slices.Contains(req.GetCapabilities(), durabletask.WorkerCapability_WORKER_CAPABILITY_HISTORY_STREAMING),
		stopping:   make(chan struct{}),
		wake:       make(chan struct{}, 1),
		turnstiles: make(map[history.Work]*turnstile),
		leases:     make(map[*lease]struct{}),
		activities: activityLoad{paused: make(map[history.Work]bool)},
	}
	if l.filterBytes > maxFilterBytes {
		return nil, fmt.Errorf("the work item filters have %d bytes; at most %d are allowed; connect without filters", l.filterBytes, maxFilterBytes)
	}
	if h.WantsStopToken {
		l.stopToken = newToken(node)
	}
	l.Filter, l.Names = filterOf(req.GetWorkItemFilters()), namesOf(req.GetWorkItemFilters())
	switch {
	case h.MaxItemBytes > 0:
		l.itemBytes = min(h.MaxItemBytes, maxItemBytes)
	case strings.Contains(h.Agent, "grpc-node-js"):
		l.itemBytes = maxItemBytes
	}
	for kind, limit := range [...]int32{
		history.OrchestratorWork: req.GetMaxConcurrentOrchestrationWorkItems(),
		history.ActivityWork:     req.GetMaxConcurrentActivityWorkItems(),
		history.EntityWork:       req.GetMaxConcurrentEntityWorkItems(),
	} {
		l.Limits[kind] = min(cmp.Or(max(int(limit), 0), defaultItems), maxItems)
		l.places[kind] = make(chan struct{}, l.Limits[kind])
	}
	l.window = windowOf(h.Agent, l.Limits[history.ActivityWork])
	l.backlog.queues = l.window.pace == serialPace
	l.rest()
	return l, nil
}

// finishing reports whether the token of an open stream has expired. The worker counts as disconnected, but keeps its
// activities and operations. The JavaScript SDK could not send their results after the end of the stream.
func (l *link) finishing() bool {
	return errors.Is(context.Cause(l.ctx), access.ErrRevoked) && l.stream.Err() == nil
}

// shown makes a text of a worker fit for logs and lists.
func shown(text string) string { return history.Shorten(strings.ToValidUTF8(text, "?"), maxNameBytes) }

// filterOf returns nil if a worker takes everything. With default settings, .NET says so with three empty lists.
// If any list has a name, an empty one stands for nothing of its kind.
func filterOf(m *durabletask.WorkItemFilters) *history.WorkFilter {
	if len(m.GetOrchestrations())+len(m.GetActivities())+len(m.GetEntities()) == 0 {
		return nil
	}
	f := &history.WorkFilter{{}, {}, {}}
	add := func(kind history.WorkKind, name string, versions []string) {
		name = strings.ToLower(name)
		if before, twice := f[kind][name]; len(versions) == 0 || twice && len(before) == 0 {
			f[kind][name] = nil
		} else {
			f[kind][name] = append(before, versions...)
		}
	}
	for _, o := range m.GetOrchestrations() {
		add(history.OrchestratorWork, o.GetName(), o.GetVersions())
	}
	for _, a := range m.GetActivities() {
		add(history.ActivityWork, a.GetName(), a.GetVersions())
	}
	for _, e := range m.GetEntities() {
		add(history.EntityWork, e.GetName(), nil)
	}
	return f
}

// refusal is the reply for an item that the worker has not done. what continues a sentence about the worker.
func (l *link) refusal(what string) reply {
	return refusedBy(l.Name, history.BriefReason(what))
}
