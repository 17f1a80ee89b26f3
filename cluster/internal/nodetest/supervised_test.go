//go:build long

package nodetest

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// errand is the input of an orchestration that calls one activity.
type errand struct {
	Activity string
	After    time.Duration // before the call
	Takes    time.Duration
	Local    bool // it runs in the episode
	Fatal    bool // it ends its process instead of returning, until the supervisor says that this is repaired
}

var (
	runErrand = reprise.NewOrchestrator[errand, int]("errand")
	// Each returns the number of its attempt.
	errandSteps = map[string]reprise.Activity[errand, int]{
		"convert": reprise.NewActivity[errand, int]("convert", reprise.Retry(3, time.Second)),
		"archive": reprise.NewActivity[errand, int]("archive"),
		"pay":     reprise.NewActivity[errand, int]("pay", reprise.AtMostOnce()),
	}
)

// supervisor starts nodes again whose activities have ended their processes. It acts only in [supervisor.pass].
type supervisor struct {
	*testCluster
	names   []string
	program string
	slots   int

	guard    sync.Mutex // guards the fields below
	alive    map[string]*lifetime
	dead     []*lifetime
	deaths   []string // the nodes, in order
	repaired bool
}

// lifetime is one process of a node.
type lifetime struct {
	node       string
	disk, left *vfs.MemFS // left is the disk at its death
	died       time.Time
	stopped    bool
}

const restartDelay = time.Second

// supervised runs a test on so many nodes, named from "a" on.
func supervised(t *testing.T, nodes int, f func(*testing.T, *supervisor)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		s := &supervisor{testCluster: w, names: []string{"a", "b", "c"}[:nodes], program: "v1", slots: 128, alive: make(map[string]*lifetime)}
		w.configure = func(c *cluster.Config) { c.Program, c.Activities = s.program, s.slots }
		for _, name := range s.names {
			s.launch(name, vfs.NewCrashableMem())
		}
		w.ready()
		w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
		f(t, s)
	})
}

func (s *supervisor) launch(node string, disk *vfs.MemFS) {
	life := &lifetime{node: node, disk: disk}
	s.guard.Lock()
	s.alive[node] = life
	s.guard.Unlock()
	s.disks[node], s.bind = disk, func(r *reprise.Registry, _ string) { s.bindErrands(r, life) }
	s.start(node, len(s.names))
}

func (s *supervisor) bindErrands(r *reprise.Registry, life *lifetime) {
	reprise.Bind(r, runErrand, func(o *reprise.Orchestration, e errand) (int, error) {
		if err := o.Sleep(e.After); err != nil {
			return 0, err
		}
		if e.Local {
			return errandSteps[e.Activity].Call(o, e, reprise.Local())
		}
		return errandSteps[e.Activity].Call(o, e)
	})
	for _, step := range errandSteps {
		reprise.Bind(r, step, func(ctx context.Context, e errand) (int, error) {
			select {
			case <-time.After(e.Takes):
			case <-ctx.Done():
				return 0, ctx.Err()
			}
			s.guard.Lock()
			fatal := e.Fatal && !s.repaired
			s.guard.Unlock()
			if fatal {
				s.exit(life)
				<-ctx.Done()
			}
			return reprise.Attempt(ctx).Number, ctx.Err()
		})
	}
}

// exit ends a process at once: nothing that it sends or writes afterwards counts.
func (s *supervisor) exit(life *lifetime) {
	s.guard.Lock()
	defer s.guard.Unlock()
	if s.alive[life.node] != life {
		return
	}
	delete(s.alive, life.node)
	s.network.Crash(peer.NodeID(life.node))
	life.left, life.died = life.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))}), time.Now()
	s.dead, s.deaths = append(s.dead, life), append(s.deaths, life.node)
}

// kill ends the process of a node from outside.
func (s *supervisor) kill(node string) {
	s.guard.Lock()
	life := s.alive[node]
	s.guard.Unlock()
	if life != nil {
		s.exit(life)
	}
}

// pass lets time pass, and starts the nodes again that die. It returns when all run.
func (s *supervisor) pass(d time.Duration) {
	for end := time.Now().Add(d); ; time.Sleep(100 * time.Millisecond) {
		s.guard.Lock()
		dead := slices.Clone(s.dead)
		s.guard.Unlock()
		if len(dead) == 0 && !time.Now().Before(end) {
			return
		}
		if time.Since(end) > 10*time.Minute {
			s.t.Fatalf("the nodes keep dying: %d times", s.died())
		}
		for _, life := range dead {
			if !life.stopped {
				life.stopped = true
				s.crash(life.node)
			}
			if time.Since(life.died) >= restartDelay {
				s.guard.Lock()
				s.dead = slices.DeleteFunc(s.dead, func(l *lifetime) bool { return l == life })
				s.guard.Unlock()
				s.launch(life.node, life.left)
			}
		}
	}
}

// passUntil lets time pass until ok, for at most some time.
func (s *supervisor) passUntil(most time.Duration, what string, ok func() bool) {
	s.t.Helper()
	for end := time.Now().Add(most); ; {
		if s.pass(time.Second); ok() {
			return
		}
		if time.Now().After(end) {
			s.t.Fatalf("%s does not become true within %v and %d deaths; the log:\n%s", what, most, s.died(), s.logged())
		}
	}
}

// restart stops a node in order, and starts it again.
func (s *supervisor) restart(node string) {
	if err := s.nodes[node].Stop(s.within(time.Minute)); err != nil {
		s.t.Fatal(err)
	}
	s.network.Crash(peer.NodeID(node))
	s.launch(node, s.disks[node])
}

func (s *supervisor) died() int {
	s.guard.Lock()
	defer s.guard.Unlock()
	return len(s.deaths)
}

func (s *supervisor) repair() {
	s.guard.Lock()
	defer s.guard.Unlock()
	s.repaired = true
}

// order starts n errands, whose IDs are the prefix and a number.
func (s *supervisor) order(prefix string, n int, e errand) []api.InstanceRef {
	refs := make([]api.InstanceRef, n)
	var wg sync.WaitGroup
	for i := range refs {
		req := startOf("errand", fmt.Sprint(prefix, i), e)
		refs[i] = req.Instance
		wg.Go(func() {
			if _, err := s.nodes["a"].StartInstance(s.within(time.Minute), req); err != nil {
				s.t.Error(err)
			}
		})
	}
	wg.Wait()
	return refs
}

// look returns the status of an instance; nothing while it has no leader.
func (s *supervisor) look(ref api.InstanceRef) api.Instance {
	ctx, cancel := context.WithTimeout(s.t.Context(), 100*time.Millisecond)
	defer cancel()
	in, _ := s.nodes["a"].Status(ctx, api.StatusRequest{Instance: ref, Payloads: true}) // the callers ask again
	return in
}

// are returns a condition: the activities of all instances have a state.
func (s *supervisor) are(state history.CauseState, refs ...api.InstanceRef) func() bool {
	return func() bool {
		return !slices.ContainsFunc(refs, func(ref api.InstanceRef) bool {
			causes := s.look(ref).Causes
			return len(causes) != 1 || causes[0].State != state
		})
	}
}

// complete waits until all instances have completed with their first attempt.
func (s *supervisor) complete(most time.Duration, refs ...api.InstanceRef) {
	s.t.Helper()
	s.passUntil(most, "all complete", func() bool {
		for ; len(refs) > 0; refs = refs[1:] {
			in, attempt := s.look(refs[0]), 0
			if !in.Status.Ended() {
				return false
			}
			if err := json.Unmarshal(in.Output, &attempt); err != nil || attempt != 1 {
				s.t.Fatalf("%s is %v after attempt %d: %+v", refs[0].ID, in.Status, attempt, in.Failure)
			}
		}
		return true
	})
}

// taskOf returns the activity of an errand.
func (s *supervisor) taskOf(ref api.InstanceRef) api.PendingActivity {
	return api.PendingActivity{Instance: ref, TaskID: *s.status(s.nodes["a"], ref).Causes[0].Task}
}

// heldSeries returns the series of the metric of held activities, of all nodes.
func (s *supervisor) heldSeries() (all []string) {
	for _, n := range s.nodes {
		families, err := n.Metrics().Gather()
		if err != nil {
			s.t.Fatal(err)
		}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if f.GetName() == "reprise_activity_held" {
					all = append(all, m.Label[0].GetValue()+" "+m.Label[1].GetValue())
				}
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
