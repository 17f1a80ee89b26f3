//go:build long

package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// These waves differ in the format level and the workers with which they end.
const (
	belowLevel   = "below" // on the old workers, at the old level
	onOldWorkers = "stay"  // at the new level
	onNewWorkers = "move"  // at the new level
)

// operation is what an operator does to a run.
type operation func(s *openStory, id string)

// workerRuns are open or failed at the upgrade. [openRuns] explains the signs.
var workerRuns = []struct {
	name          string
	code          reprise.Orchestrator[string, reprise.None]
	steps         string
	before, after operation // the upgrade; each may be nil
	status        history.Status
	statement     string
}{
	{"saga", openSaga, "a l1 b! c", nil, nil, history.Completed, "a l1 b! c"},
	{"saga-fails", openSaga, "a l1 b! c x", nil, nil, history.Failed, "a l1 b! c -c -b! -l1 -a"},
	{"saga-canceled", openSaga, "a b! c", nil, cancelRun, history.Canceled, "a b! -b! -a"},
	{"saga-undoing", openSaga, "a b~ c x", nil, nil, history.Failed, "a b~ c -c -b~ -a"},
	{"race-won", openSteps, "a r! c", nil, nil, history.Completed, "a r! c"},
	{"race-lost", openSteps, "a r! c", nil, raiseRival, history.Completed, "a r! -r! c"},
	{"race-undoing", openSteps, "a r!~ c", reachUndoOfRace, nil, history.Completed, "a r!~ -r!~ c"},
	{"rewound-early", openSteps, "a l1 b% c! d", rewindRun(""), nil, history.Completed, "a l1 b% c! d"},
	{"redone", openSaga, "a b% c! d", rewindRun(history.RedoUndone), nil, history.Completed, "a -a a b% c! d"},
	{"redone-fails", openSaga, "a b% c! x", rewindRun(history.RedoUndone), nil, history.Failed, "a -a a b% c! -c! -b% -a"},
	{"rewound", openSteps, "a l1 b% c", awaitFailure, rewindRun(""), history.Completed, "a l1 b% c"},
	{"undone", openSaga, "a l1 b% c", awaitFailure, rewindRun(history.RedoUndone), history.Completed, "a l1 -l1 -a a l1 b% c"},
}

func awaitFailure(s *openStory, id string) { s.ends(id, history.Failed) }

func rewindRun(undone history.Undone) operation {
	return func(s *openStory, id string) {
		awaitFailure(s, id)
		s.manage("rewind", id, string(undone))
	}
}

func cancelRun(s *openStory, id string) {
	s.must(client.Cancel(s.ctx, s.api, history.InstanceID(id)))
}

// raiseRival sends the event against which a step races.
func raiseRival(s *openStory, id string) {
	s.awaitHeld([]string{id})
	s.must(client.Raise(s.ctx, s.api, history.InstanceID(id), openGoOn, reprise.None{}))
}

func reachUndoOfRace(s *openStory, id string) {
	raiseRival(s, id)
	eventually(s.t, id+" takes its step back", func() bool { return strings.Contains(s.bank.statement(id), "-r") })
}

// TestOpenRunsOnWorkers upgrades three nodes of the previous release under load and during a canary, while runs are in
// the middle of sagas, races and rewinds. It goes back, and upgrades again. Two waves of runs end on the old workers. Then
// a program of this release takes the third over.
func TestOpenRunsOnWorkers(t *testing.T) {
	dose.ProofOnly(t, "builds another release, and starts three nodes and three workers")
	old := previousProgram(t)
	for _, edition := range oldEditions {
		t.Run(fmt.Sprint("edition ", edition), func(t *testing.T) {
			t.Parallel() // they mostly wait
			waves := []string{belowLevel, onOldWorkers, onNewWorkers}
			s := startOpenStory(t, testcluster.Config{Nodes: 3, Role: "plain node", Program: old}, waves)
			s.manage("canary", "v2")
			oldWorkers := []*testcluster.Cluster{s.addWorker("v1", old, inOldEdition(edition)), s.addWorker("v2", old, inOldEdition(edition))}
			for _, wave := range waves {
				s.openOnWorkers(wave)
			}

			load := s.beginSagas()
			load.roll("", old, "")
			s.awaitLevel(previousRelease(t).FormatLevel)
			s.finishOnWorkers(belowLevel)
			s.judgeCanary(belowLevel)

			s.raiseLevel()
			s.finishOnWorkers(onOldWorkers)
			s.judgeCanary(onOldWorkers)
			load.end()

			s.addWorker("v3", "")
			s.must(s.api.EndCanary(s.ctx))
			for _, w := range oldWorkers {
				s.must(w.Died())
				s.must(w.Nodes[0].Kill())
			}
			s.awaitRepeats(onNewWorkers, "v3")
			s.finishOnWorkers(onNewWorkers)
			s.must(s.cluster.Died())
		})
	}
}

// sagaLoad runs sagas without a pause, eight at a time. Every second one fails, and each must have the right statement.
type sagaLoad struct {
	*openStory
	begun, ended atomic.Int64
	end          func() // waits for the sagas that have begun
}

func (s *openStory) beginSagas() *sagaLoad {
	var stopped atomic.Bool
	var running sync.WaitGroup
	l := &sagaLoad{openStory: s}
	l.end = sync.OnceFunc(func() {
		stopped.Store(true)
		running.Wait()
		s.t.Logf("%d sagas have run as load", l.ended.Load())
	})
	s.t.Cleanup(l.end)
	for range 8 {
		running.Go(func() {
			for !stopped.Load() && !s.t.Failed() {
				l.runOne(l.begun.Add(1))
				l.ended.Add(1)
			}
		})
	}
	return l
}

func (l *sagaLoad) runOne(n int64) {
	id, steps, status, statement := fmt.Sprint("load-", n), "a b c", history.Completed, "a b c"
	if n%2 == 0 {
		steps, status, statement = "a b x", history.Failed, "a b -b -a"
	}
	_, startErr := client.Run(l.ctx, l.api, openSaga, steps, client.WithID(history.InstanceID(id)))
	in, err := l.api.Wait(l.ctx, history.InstanceID(id))
	if err = errors.Join(startErr, err); err != nil {
		l.t.Errorf("%s: %v", id, err)
		return
	}
	if status == history.Failed && l.hasUnclearStep(history.InstanceID(id)) { // an attempt of x was lost, and may have acted
		statement = "a b -x -b -a"
		l.t.Logf("%s has lost an attempt of its declined step", id)
	}
	if got := l.bank.statement(id); in.Status != status || got != statement {
		l.t.Errorf("%s is %v and has booked %q; want %v and %q", id, in.Status, got, status, statement)
	}
}

// hasUnclearStep reads the history, because Microsoft's SDK does not pass an unknown outcome on to the failure of the run.
func (l *sagaLoad) hasUnclearStep(id history.InstanceID) bool {
	for e, err := range l.api.History(l.ctx, id, "") {
		if err != nil {
			l.t.Errorf("history of %s: %v", id, err)
		} else if failed, ok := e.Body.(*history.TaskFailed); ok && failed.Failure.OutcomeUnclear() {
			return true
		}
	}
	return false
}

// roll gives the nodes each program in turn, one node after the other. Sagas must end between two nodes.
func (l *sagaLoad) roll(programs ...string) {
	for _, program := range programs {
		for _, n := range l.cluster.Nodes {
			enough := l.ended.Load() + 20
			eventually(l.t, "more sagas have ended", func() bool { return l.ended.Load() >= enough })
			l.must(n.Stop())
			n.Use(program)
			l.must(n.Start(l.ctx))
			l.must(l.cluster.Ready(l.ctx))
		}
	}
}

// addWorker starts a worker, and waits until the cluster knows it. An empty program is this one.
func (s *openStory) addWorker(release, program string, env ...string) *testcluster.Cluster {
	env = append(env, workerRelease+"="+release, workerNodes+"="+strings.Join(s.cluster.APIAddrs(), " "))
	dir := filepath.Join(s.t.ArtifactDir(), release)
	w, err := testcluster.Start(s.ctx, testcluster.Config{Dir: dir, Nodes: 1, Role: openWorkerRole, Program: program, Extra: s.bankURL, Env: env})
	s.must(err)
	s.t.Cleanup(w.Close)
	eventually(s.t, release+" has connected", func() bool { return s.manage("connected", release) == "true" })
	return w
}

// openOnWorkers brings the runs of a wave to the point at which the upgrade finds them.
func (s *openStory) openOnWorkers(wave string) {
	for _, r := range workerRuns {
		id := wave + "-" + r.name
		if s.start(id, r.code, r.steps); r.before != nil {
			r.before(s, id)
		}
	}
	s.awaitHeld(heldOnWorkers(wave))
}

func heldOnWorkers(wave string) (runs []string) {
	for _, r := range workerRuns {
		if strings.ContainsAny(r.steps, "!~") {
			runs = append(runs, wave+"-"+r.name)
		}
	}
	return runs
}

// awaitRepeats waits until a release has repeated the steps that the bank holds.
func (s *openStory) awaitRepeats(wave, release string) {
	for _, id := range heldOnWorkers(wave) {
		eventually(s.t, id+" has moved to "+release, func() bool { return slices.Contains(s.bank.releasesOf(id), release) })
	}
}

// finishOnWorkers lets the operator act and the bank answer, and compares the statements.
func (s *openStory) finishOnWorkers(wave string) {
	for _, r := range workerRuns {
		if r.after != nil {
			r.after(s, wave+"-"+r.name)
		}
	}
	close(s.bank.gates[wave])
	for _, r := range workerRuns {
		id := wave + "-" + r.name
		if s.ends(id, r.status); s.bank.statement(id) != r.statement {
			s.t.Errorf("%s has booked %q; want %q", id, s.bank.statement(id), r.statement)
		}
	}
}

// judgeCanary checks that each run of a wave has stayed with one release, and that both have had runs.
func (s *openStory) judgeCanary(wave string) {
	runs := map[string][]string{}
	for _, r := range workerRuns {
		releases := strings.Join(s.bank.releasesOf(wave+"-"+r.name), " and ")
		runs[releases] = append(runs[releases], r.name)
	}
	if runs["v1"] == nil || runs["v2"] == nil || len(runs) != 2 {
		s.t.Errorf("the releases have had these runs: %v", runs)
	}
}
