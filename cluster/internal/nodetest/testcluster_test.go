package nodetest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/inspect"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/wholenode"
	"github.com/reprise-run/reprise/raftlog"
)

var (
	work  = reprise.NewActivity[int, string]("work")
	fan   = reprise.NewOrchestrator[int, []string]("fan")
	chain = reprise.NewOrchestrator[int, int]("chain")
	rare  = reprise.NewOrchestrator[int, int]("rare")
	tree  = reprise.NewOrchestrator[branch, int]("tree")
	item  = reprise.NewEvent[int]("item")
	list  = reprise.NewOrchestrator[collection, []int]("list")
)

// What nodes keep to. Tests wait for these times, and reach these limits.
const (
	awayAfter    = 5 * time.Minute  // until the others take over the replicas of a dead node
	awayAtJoin   = 30 * time.Second // the same when a new node joins
	maxLeadPause = 10 * time.Minute // for which a node leaves a group that it has failed to lead

	heldPatience = 5 * time.Minute // for which the state of a backup is held without a reader
	maxHeld      = 4               // states of a partition for backups
	bytesFor     = time.Second     // until the size of a task hub is read again

	pulsePause  = 80 * time.Millisecond // between two questions for the pulse of a node
	pulseRest   = 5 * time.Second       // until a node answers although nothing has changed
	pulsePoll   = time.Second           // between two looks at a strained leader
	newsLinger  = 15 * time.Second      // for which news are made after their last reader
	methodPulse = peer.Method("cluster/pulse")
)

// branch is the input of a tree of orchestrations: so many children, and so many
// levels of them below this one.
type branch struct{ Width, Depth int }

// collection is the input of an orchestration that collects so many items, and
// continues as new whenever it has seven more.
type collection struct {
	Want int
	Have []int
}

// TestMain collects garbage less often: the tests make many nodes, and keep little of them.
func TestMain(m *testing.M) {
	debug.SetGCPercent(300)
	m.Run()
}

// testNode is a node with its parts.
type testNode struct {
	*cluster.Node
	wholenode.Rooms
	inspect.Parts
	self peer.NodeID
}

func startTestNode(ctx context.Context, cfg cluster.Config, registry *reprise.Registry) (_ *testNode, err error) {
	n := &testNode{self: peer.NodeID(cfg.Name)}
	if n.Node, err = cluster.Start(inspect.Into(ctx, &n.Parts), cfg, registry); err != nil {
		return nil, err
	}
	n.Rooms = wholenode.RoomsOf(n.Node)
	return n, nil
}

// says returns what the node tells the others of itself.
func (n *testNode) says() cluster.Member {
	all := n.Members.Members()
	return all[slices.IndexFunc(all, func(m cluster.Member) bool { return m.Name == n.self })]
}

// testCluster is a cluster in one process and one synctest bubble.
type testCluster struct {
	options []reprise.RegistryOption
	spans   func(history.Span)
	t       *testing.T
	network *peer.Memory
	members *testMembers
	disks   map[string]*vfs.MemFS
	nodes   map[string]*testNode
	fatal   map[string]error
	log     io.Writer // what nodes log, if it is set
	// bind binds more functions, and configure changes a node, where they are set.
	bind      func(r *reprise.Registry, node string)
	configure func(c *cluster.Config)
	// bindsNothing makes the nodes like those of "reprise server".
	bindsNothing bool

	mu     sync.Mutex // guards the fields below
	runs   map[string]int
	clocks map[string]time.Duration // how wrong a node's clock is
	logs   strings.Builder          // what people should know, of all nodes
	causes map[string][]error       // why lingering activities of a node were told to end
	undone map[string]bool          // instances that cleaned up
}

// Write takes in what nodes log.
func (w *testCluster) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if bytes.Contains(line, []byte("panic in the leader")) { // the node survives it, but it is a bug
		w.t.Errorf("%s", line)
	}
	return w.logs.Write(line)
}

// logged returns what was logged since the last call.
func (w *testCluster) logged() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.logs.Reset()
	return w.logs.String()
}

// parallelTests has the tests that have had a bubble. A test may call Parallel only once.
var parallelTests sync.Map

// bubble runs a test with a world, beside other tests. Subtests keep their order, because they may share variables.
func bubble(t *testing.T, f func(t *testing.T, w *testCluster)) {
	t.Helper()
	if _, again := parallelTests.LoadOrStore(t, true); !again && !strings.Contains(t.Name(), "/") {
		t.Parallel()
	}
	synctest.Test(t, func(t *testing.T) {
		w := &testCluster{
			t: t, network: peer.NewMemory(1), members: &testMembers{views: make(map[peer.NodeID]*testView)},
			disks: make(map[string]*vfs.MemFS), nodes: make(map[string]*testNode),
			fatal: make(map[string]error), runs: make(map[string]int), clocks: make(map[string]time.Duration),
		}
		defer func() {
			for name := range w.nodes {
				w.crash(name)
			}
			time.Sleep(time.Minute) // let the messages under way end
		}()
		f(t, w)
	})
}

// registry binds the functions that all nodes have; extra ones are bound by name.
func (w *testCluster) registry(node string, extra ...string) *reprise.Registry {
	r := reprise.NewRegistry(append([]reprise.RegistryOption{reprise.WithLogger(slog.New(slog.DiscardHandler))}, w.options...)...)
	if w.bindsNothing {
		return r
	}
	reprise.Bind(r, work, func(ctx context.Context, n int) (string, error) {
		w.mu.Lock()
		w.runs[node]++
		w.mu.Unlock()
		select {
		case <-time.After(time.Duration(n) * time.Millisecond):
			return node, nil
		case <-ctx.Done():
			return "", ctx.Err()
		}
	})
	reprise.Bind(r, fan, func(o *reprise.Orchestration, n int) ([]string, error) {
		var futures []reprise.Future[string]
		for range n {
			futures = append(futures, work.Start(o, 100))
		}
		var nodes []string
		for _, f := range futures {
			node, err := f.Await(o)
			if err != nil {
				return nil, err
			}
			nodes = append(nodes, node)
		}
		return nodes, nil
	})
	reprise.Bind(r, chain, func(o *reprise.Orchestration, n int) (int, error) {
		for range n {
			if _, err := work.Call(o, 1); err != nil {
				return 0, err
			}
		}
		return n, nil
	})
	reprise.Bind(r, tree, func(o *reprise.Orchestration, b branch) (int, error) {
		if b.Depth == 0 {
			_, err := work.Call(o, 20)
			return 1, err
		}
		var futures []reprise.Future[int]
		for range b.Width {
			futures = append(futures, tree.Start(o, branch{b.Width, b.Depth - 1}))
		}
		leaves, err := reprise.All(o, futures...)
		sum := 0
		for _, n := range leaves {
			sum += n
		}
		return sum, err
	})
	reprise.Bind(r, list, func(o *reprise.Orchestration, c collection) ([]int, error) {
		for range 7 {
			if len(c.Have) == c.Want {
				return c.Have, nil
			}
			n, err := item.Await(o)
			if err != nil {
				return nil, err
			}
			c.Have = append(c.Have, n)
		}
		return nil, list.ContinueAsNew(o, c)
	})
	bindEntities(r, slices.Contains(extra, "rare"))
	w.bindCareful(r, node)
	bindAsked(r)
	if w.bind != nil {
		w.bind(r, node)
	}
	bindPurse(r)
	bindSteppers(r, extra)
	if slices.Contains(extra, "rare") {
		reprise.Bind(r, rare, func(o *reprise.Orchestration, n int) (int, error) {
			answerSum(o, &n)
			_, err := work.Call(o, 1)
			if n < 0 { // it waits for ever, to be asked
				_, err = item.Await(o)
			}
			return n + 1, err
		})
	}
	return r
}

// start starts a node on its disk, which is made if it has none.
func (w *testCluster) start(name string, expect int, extra ...string) *testNode {
	w.t.Helper()
	n, err := w.tryStart(name, expect, extra...)
	if err != nil {
		w.t.Fatalf("start %s: %v", name, err)
	}
	return n
}

// logger is for nodes and restores.
func (w *testCluster) logger() *slog.Logger {
	logger := slog.New(slog.NewTextHandler(w, nil))
	if os.Getenv("CLUSTER_LOG") != "" {
		logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	if w.log != nil {
		logger = slog.New(slog.NewTextHandler(w.log, nil))
	}
	return logger
}

func (w *testCluster) tryStart(name string, expect int, extra ...string) (*testNode, error) {
	if w.disks[name] == nil {
		w.disks[name] = vfs.NewMem()
	}
	config := cluster.Config{
		Name: name, DataDir: "/data", APIAddr: name + ":1", BootstrapExpect: expect, Partitions: 4,
		FS: w.disks[name], Network: w.network.Node(peer.NodeID(name)), Members: w.members.node(), Logger: w.logger(),
		OnFatal: func(err error) {
			w.mu.Lock()
			w.fatal[name] = err
			w.mu.Unlock()
		},
		Spans: w.spans,
		Clock: func() time.Time {
			w.mu.Lock()
			defer w.mu.Unlock()
			return time.Now().Add(w.clocks[name])
		},
	}
	if w.configure != nil {
		w.configure(&config)
	}
	n, err := startTestNode(w.t.Context(), config, w.registry(name, extra...))
	if err == nil {
		w.nodes[name] = n
	}
	return n, err
}

// crash ends a node without notice. Its disk keeps what was written.
func (w *testCluster) crash(name string) {
	n := w.nodes[name]
	delete(w.nodes, name)
	w.network.Crash(peer.NodeID(name))
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := n.Stop(ctx); err != nil {
		w.t.Errorf("crash %s: %v", name, err)
	}
}

// setClock makes a node's clock wrong.
func (w *testCluster) setClock(name string, ahead time.Duration) {
	w.mu.Lock()
	w.clocks[name] = ahead
	w.mu.Unlock()
}

// ready waits until all partitions have leaders.
func (w *testCluster) ready() {
	w.t.Helper()
	for name, n := range w.nodes {
		if err := n.Ready(w.within(time.Minute)); err != nil {
			w.t.Fatalf("%s is not ready: %v", name, err)
		}
	}
}

// within is a context that ends after d of the bubble's time.
func (w *testCluster) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(w.t.Context(), d)
	w.t.Cleanup(cancel)
	return ctx
}

// eventually waits until ok is true of the cluster as a node describes it.
func (w *testCluster) eventually(n *testNode, what string, ok func(api.Cluster) bool) api.Cluster {
	w.t.Helper()
	var d api.Cluster
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		var err error
		if d, err = n.Describe(w.t.Context()); err == nil && ok(d) {
			return d
		}
	}
	w.t.Fatalf("%s does not become true: %s", what, route.MustJSON(d))
	return d
}

// until waits until ok.
func (w *testCluster) until(what string, ok func() bool) {
	w.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			w.t.Fatalf("%s does not become true", what)
		}
	}
}

// everyGroup returns a condition for [testCluster.eventually]: ok is true for the system group and
// all partitions.
func everyGroup(ok func(api.Partition) bool) func(api.Cluster) bool {
	return func(d api.Cluster) bool {
		return len(d.Partitions) > 0 && !slices.ContainsFunc(d.Partitions, func(p api.Partition) bool { return !ok(p) })
	}
}

// idLedBy returns an instance ID in a partition that a node leads: the prefix and a number.
// One node may win all first elections, so wait for [spreadAsPreferred] before.
func (w *testCluster) idLedBy(node, prefix string) string {
	w.t.Helper()
	n := w.nodes[node]
	for i := range 1000 {
		id := fmt.Sprint(prefix, i)
		if p, _ := n.Router.PartitionOf(api.InstanceRef{Hub: history.DefaultTaskHub, ID: history.InstanceID(id)}); n.Replicas.Leads(p) {
			return id
		}
	}
	w.t.Fatalf("%s leads no partition", node)
	return ""
}

func startOf(name, id string, input any) api.StartRequest {
	b, err := json.Marshal(input)
	if err != nil {
		panic(err)
	}
	return api.StartRequest{
		Instance: api.InstanceRef{Hub: "default", ID: history.InstanceID(id)}, Execution: history.ExecutionID(fmt.Sprintf("%032x", id)[:32]),
		Name: name, Input: b, Identity: api.RequestIdentity{ID: "start " + id, Sent: time.Now()},
	}
}

// run starts an orchestration by way of one node and waits by way of another.
func (w *testCluster) run(by, wait *testNode, req api.StartRequest) api.Instance {
	w.t.Helper()
	if _, err := by.StartInstance(w.within(time.Minute), req); err != nil {
		w.t.Fatalf("start %s: %v", req.Instance.ID, err)
	}
	i, err := wait.Wait(w.within(5*time.Minute), api.WaitRequest{Instance: req.Instance, Ended: true, Payloads: true})
	if err != nil {
		w.t.Fatalf("wait for %s: %v", req.Instance.ID, err)
	}
	if i.Status != history.Completed {
		w.t.Fatalf("%s is %v: %+v", req.Instance.ID, i.Status, i.Failure)
	}
	return i
}

// endsSoon fails unless an instance ends within three minutes.
func (w *testCluster) endsSoon(ref api.InstanceRef) {
	w.t.Helper()
	if _, err := w.nodes["a"].Wait(w.within(3*time.Minute), api.WaitRequest{Instance: ref, Ended: true}); err != nil {
		w.t.Fatalf("%s does not end, and waits for %q: %v", ref.ID, w.status(w.nodes["a"], ref).Waiting, err)
	}
}

// testMembers is a membership that knows everything at once, except deaths.
type testMembers struct {
	mu    sync.Mutex
	views map[peer.NodeID]*testView
}

type testView struct {
	hub     *testMembers
	self    cluster.Member
	changed func()
}

const testDeathDelay = 1400 * time.Millisecond

func (m *testMembers) node() *testView { return &testView{hub: m} }

func (v *testView) Start(_ context.Context, self cluster.Member, _ []string, changed func()) error {
	v.hub.mu.Lock()
	defer v.hub.mu.Unlock()
	for _, other := range v.hub.views {
		if self.Cluster != "" && other.self.Cluster != "" && self.Cluster != other.self.Cluster {
			return cluster.ErrOtherCluster
		}
	}
	v.self, v.changed = self, changed
	v.hub.views[self.Name] = v
	v.hub.tell()
	return nil
}

// tell wakes everybody. Call with mu held.
func (m *testMembers) tell() {
	for _, v := range m.views {
		v.changed()
	}
}

func (v *testView) Members() []cluster.Member {
	v.hub.mu.Lock()
	defer v.hub.mu.Unlock()
	var all []cluster.Member
	for _, other := range v.hub.views {
		all = append(all, other.self)
	}
	return all
}

func (v *testView) Update(self cluster.Member) {
	v.hub.mu.Lock()
	defer v.hub.mu.Unlock()
	if v.hub.views[self.Name] != v || v.self == self {
		return
	}
	v.self = self
	v.hub.tell()
}

func (v *testView) Leave(context.Context) error {
	v.hub.mu.Lock()
	defer v.hub.mu.Unlock()
	v.leave()
	return nil
}

func (v *testView) leave() {
	if v.hub.views[v.self.Name] == v {
		delete(v.hub.views, v.self.Name)
		v.hub.tell()
	}
}

// Close is a death: the others notice it late.
func (v *testView) Close() error {
	time.AfterFunc(testDeathDelay, func() {
		v.hub.mu.Lock()
		defer v.hub.mu.Unlock()
		v.leave()
	})
	return nil
}

// groups returns the Raft groups of which a node has replicas.
func (n *testNode) groups() map[uint32]*raftlog.Group {
	groups := make(map[uint32]*raftlog.Group)
	for g, r := range n.Replicas.All() {
		groups[g] = r.Group
	}
	return groups
}
