//go:build long

package nodetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

var (
	// The input of lethal says how it ends the process. With any other input it is harmless.
	lethal      = reprise.NewOrchestrator[string, int]("lethal")
	lethalStep  = reprise.NewActivity[string, int]("lethal-step")
	lethalQuery = reprise.NewQuery[reprise.None, int]("lethal-query")
	lethalSet   = reprise.NewUpdate[int, int]("lethal-update")

	minefield = reprise.NewEntity[int]("minefield")
	tread     = reprise.NewOperation[int, int](minefield, "tread") // a negative number ends the process
)

// mortals is a cluster whose code can end its process, with a supervisor that starts the nodes again.
type mortals struct {
	*testCluster
	size         int
	restartAfter time.Duration
	withCode     []string // the nodes that bind the code; nil: all
	tune         func(*cluster.Config)
	armed        atomic.Bool // the code ends the process
	program      string

	ended  chan ending
	deaths int
	down   map[string]time.Time // until when

	lock  sync.Mutex // guards alive
	alive map[string]*life
}

// life is a process. node is nil until it has started.
type life struct {
	node *testNode
	disk *vfs.MemFS
}

// ending is the end of a process, with its disk at that moment.
type ending struct {
	node string
	disk *vfs.MemFS
}

func withMortals(t *testing.T, m *mortals, f func(*testing.T, *mortals)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		m.testCluster, m.program = w, "first"
		m.ended, m.down, m.alive = make(chan ending, m.size), make(map[string]time.Time), make(map[string]*life)
		m.armed.Store(true)
		w.bind = m.bindLethal
		w.configure = func(c *cluster.Config) {
			if c.Program = m.program; m.tune != nil {
				m.tune(c)
			}
		}
		for _, name := range m.names() {
			w.disks[name] = vfs.NewCrashableMem()
			m.revive(name)
		}
		w.ready()
		f(t, m)
	})
}

func (m *mortals) names() []string { return strings.Split("abcdefg"[:m.size], "") }

func (m *mortals) revive(name string) {
	l := &life{disk: m.disks[name]}
	m.lock.Lock()
	m.alive[name] = l
	m.lock.Unlock()
	n := m.start(name, m.size)
	m.lock.Lock()
	defer m.lock.Unlock()
	l.node = n
}

// kill ends a process at once, unless it has ended: it sends and writes nothing more.
//
//reprisevet:ignore it stands for os.Exit in an orchestrator
func (m *mortals) kill(node string, l *life) {
	m.lock.Lock()
	defer m.lock.Unlock()
	if m.alive[node] == l && l != nil {
		delete(m.alive, node)
		m.network.Crash(peer.NodeID(node))
		m.ended <- ending{node, l.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})}
	}
}

func (m *mortals) lifeOf(node string) *life {
	m.lock.Lock()
	defer m.lock.Unlock()
	return m.alive[node]
}

func (m *mortals) bindLethal(r *reprise.Registry, node string) {
	if m.withCode != nil && !slices.Contains(m.withCode, node) {
		return
	}
	l := m.lifeOf(node)
	exitIf := func(wanted bool) {
		if wanted && m.armed.Load() {
			m.kill(node, l)
		}
	}
	reprise.Bind(r, lethalStep, func(_ context.Context, how string) (int, error) {
		exitIf(how == "local activity")
		if how == "slow" {
			time.Sleep(300 * time.Millisecond) // so that kills find it running
		}
		return 1, nil
	})
	reprise.Bind(r, lethal, func(o *reprise.Orchestration, how string) (int, error) {
		exitIf(how == "start")
		if how == "next execution" {
			return 0, lethal.ContinueAsNew(o, "start")
		}
		lethalQuery.Handle(o, func(reprise.None) (int, error) { exitIf(how == "query"); return 7, nil })
		lethalSet.Handle(o, func(n int) (int, error) { exitIf(how == "update"); return n, nil })
		if _, err := lethalStep.Call(o, how, reprise.Local()); err != nil || !slices.Contains([]string{"event", "replay", "query", "update"}, how) {
			return 1, err
		}
		exitIf(how == "replay")
		_, err := item.Await(o)
		exitIf(how == "event")
		return 1, err
	})
	reprise.Bind(r, tread, func(_ *reprise.EntityContext, sum *int, n int) (int, error) {
		exitIf(n < 0)
		*sum += n
		return *sum, nil
	})
}

// supervise lets time pass, and starts nodes again that have ended.
func (m *mortals) supervise(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end) || len(m.down) > 0; {
		select {
		case e := <-m.ended:
			m.deaths++
			m.crash(e.node)
			m.disks[e.node], m.down[e.node] = e.disk, time.Now().Add(m.restartAfter)
		case <-time.After(50 * time.Millisecond):
		}
		for name, until := range m.down {
			if !time.Now().Before(until) {
				delete(m.down, name)
				m.revive(name)
			}
		}
		if m.deaths > 30 {
			m.t.Fatalf("%d processes have ended", m.deaths)
		}
	}
}

// insist sends a request in the background, again and again, until it succeeds.
func (m *mortals) insist(send func(context.Context, *testNode) error) {
	go func() {
		for i := 0; m.t.Context().Err() == nil && i < 100; i++ {
			name := m.names()[i%m.size]
			l := m.lifeOf(name)
			m.lock.Lock()
			var n *testNode
			if l != nil {
				n = l.node
			}
			m.lock.Unlock()
			ctx, cancel := context.WithTimeout(m.t.Context(), 2*time.Second)
			done := n != nil && send(ctx, n) == nil && m.lifeOf(name) == l // the answer of an ended process is lost
			cancel()
			if done {
				return
			}
			time.Sleep(200 * time.Millisecond) // as a client backs off
		}
	}()
}

// insistOnStart starts lethal. Each try has another execution, as those of a caller that calls again.
func (m *mortals) insistOnStart(id, how string) api.InstanceRef {
	req := startOf("lethal", id, how)
	m.insist(func(ctx context.Context, n *testNode) error {
		req.Execution = history.ExecutionID(fmt.Sprintf("%032x", rand.Uint64()))
		_, err := n.StartInstance(ctx, req)
		return err
	})
	return req.Instance
}

// restartAll stops and starts one node after the other.
func (m *mortals) restartAll() {
	for _, name := range m.names() {
		if err := m.nodes[name].Stop(m.within(time.Minute)); err != nil {
			m.t.Fatal(err)
		}
		m.network.Crash(peer.NodeID(name))
		m.revive(name)
		m.supervise(time.Second)
	}
}

// diedAtMost checks the number of deaths since the last call. There must have been one, unless most is 0.
func (m *mortals) diedAtMost(most int) {
	m.t.Helper()
	if m.t.Logf("%d processes have ended", m.deaths); m.deaths > most || m.deaths == 0 && most > 0 {
		m.t.Fatalf("want %d to %d", min(most, 1), most)
	}
	m.deaths = 0
}

// heldCause returns why an instance is held, and fails if it is not.
func (m *mortals) heldCause(ref api.InstanceRef) history.Cause {
	m.t.Helper()
	var causes []history.Cause
	if ref.ID.IsEntity() {
		causes = m.settled(m.nodes["a"], ref.ID, func(api.Entity) bool { return true }).Causes
	} else {
		causes = m.status(m.nodes["a"], ref).Causes
	}
	i := slices.IndexFunc(causes, func(c history.Cause) bool { return c.State == history.CodeEndsProcess })
	if i < 0 {
		m.t.Fatalf("%s is not held: %v", ref.ID, causes)
	}
	return causes[i]
}

func (m *mortals) retryHeld(ref api.InstanceRef) error {
	return m.nodes["a"].RetryNow(m.within(time.Minute), api.RetryNowRequest{Activity: api.PendingActivity{Instance: ref, TaskID: history.NoID}})
}

// hasEnded fails unless the instances have completed.
func (m *mortals) hasEnded(refs ...api.InstanceRef) {
	m.t.Helper()
	for _, ref := range refs {
		if in := m.status(m.nodes["a"], ref); in.Status != history.Completed {
			m.t.Fatalf("%s is %v, and waits for %q", ref.ID, in.Status, in.Waiting)
		}
	}
}
