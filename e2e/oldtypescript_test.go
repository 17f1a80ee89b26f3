//go:build long

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/e2e/javascript"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// oldPackageRuns are open at the upgrade. Those of the wave "own" end while only the old worker has their names, and
// those of "shared" while the ported one has them, too. javascript/testdata/released.js and [teller] explain the steps.
var oldPackageRuns = []struct {
	id, steps string
	before    operation // the upgrade
	after     operation // may be nil
	status    history.Status
	statement string
}{
	{"own-saga", "a b! c", awaitHold, nil, history.Completed, "a b! c"},
	{"own-saga-fails", "a b! c x", awaitHold, nil, history.Failed, "a b! c -c -b! -a"},
	{"own-undoing", "a b~ x", awaitHold, nil, history.Failed, "a b~ -b~ -a"},
	{"own-event", "a away b", awaitBooking, raiseGoOn, history.Completed, "a b"},
	{"own-canceled", "a b! c", awaitHold, cancelAndAwaitAbort, history.Canceled, "a b! -b! -a"},
	{"own-cleaning-up", "a~ away", cancelAndAwaitHold, nil, history.Canceled, "a~ -a~"},
	{"own-stream", "p1 w1 p2 w2! p3", awaitHold, nil, history.Completed, "w1 w2!"},
	{"own-heartbeat", "h!", awaitHold, nil, history.Completed, "h!"},
	{"shared-saga", "a away b", awaitBooking, raiseGoOn, history.Completed, "a b"},
	{"shared-saga-fails", "a away b x", awaitBooking, raiseGoOn, history.Failed, "a b -b -a"},
	{"shared-canceled", "a away", awaitBooking, cancelRun, history.Canceled, "a -a"},
	{"shared-continues", "a away then b", awaitBooking, raiseGoOn, history.Completed, "a b"},
}

func awaitHold(s *openStory, id string) { s.awaitHeld([]string{id}) }

func awaitBooking(s *openStory, id string) {
	eventually(s.t, id+" waits for its event", func() bool {
		in, err := s.api.Status(s.ctx, history.InstanceID(id))
		return err == nil && in.Status == history.Running && s.bank.statement(id) != "" &&
			!slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.Kind != history.WaitsForEvent })
	})
}

func raiseGoOn(s *openStory, id string) {
	s.must(client.Raise(s.ctx, s.api, history.InstanceID(id), openGoOn, reprise.None{}))
}

func cancelAndAwaitHold(s *openStory, id string) {
	awaitBooking(s, id)
	cancelRun(s, id)
	awaitHold(s, id)
}

func cancelAndAwaitAbort(s *openStory, id string) {
	awaitHold(s, id)
	cancelRun(s, id)
	eventually(s.t, id+" has aborted its request", func() bool { return !slices.Contains(s.bank.holding(), id) })
}

// TestRunsOfTheOldTypeScriptPackage kills a node of the previous release, and a worker on the package of release 0.6.
// The same worker ends its runs on a node of this release, beside one on today's package.
func TestRunsOfTheOldTypeScriptPackage(t *testing.T) {
	dose.FullOnly(t, "builds another release, and starts Node.js")
	project := javascript.Open(t, "..", "e2e/javascript")
	javascript.Open(t, "..", "typescript") // ported.js needs its build
	t.Setenv("REPRISE_BINARY", program(t))
	s := startOpenStory(t, testcluster.Config{Nodes: 1, Role: "plain node", Program: previousProgram(t), Console: true}, []string{"own", "shared"})
	old := withOldPackage(t)
	killOld := s.startNodeJS(project, old)
	for _, r := range oldPackageRuns {
		s.start(r.id, openSaga, r.steps)
		r.before(s, r.id)
	}
	reader := &openReader{}
	s.read("own", reader, "w2!-before")

	s.node.Use("")
	s.restart(func() error {
		defer killOld()
		return s.node.Kill()
	})
	s.awaitLevel(layout.FormatLevel)
	s.startNodeJS(project, old)
	s.startPorted(project, ".v2")
	s.start("own-new", reprise.NewOrchestrator[string, reprise.None]("open.saga.v2"), "a b! x")
	s.finishOldRuns("own")
	s.wantEnd("own-new", history.Failed, "a b! -b! -a", false)
	s.read("own", reader, "")
	var words []string
	for _, item := range reader.items {
		words = append(words, item.Value)
	}
	if got := strings.Join(words, " "); got != openStream {
		t.Errorf("the stream has %q; want %q", got, openStream)
	}

	// While the ported worker is gone, its run must not fail on the old one. A run that begins then is an old run.
	killPorted := s.startPorted(project, "")
	s.start("shared-new", openSaga, "a b! c")
	awaitHold(s, "shared-new")
	killPorted()
	eventually(t, "the old worker has refused the call", func() bool {
		in, err := s.api.Status(s.ctx, "shared-new")
		s.must(err)
		return in.Status.Ended() || slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return strings.Contains(c.LastFailure, "ported code") })
	})
	s.start("shared-meanwhile", openSaga, "a away b")
	awaitBooking(s, "shared-meanwhile")
	s.startPorted(project, "")
	raiseGoOn(s, "shared-meanwhile")
	s.finishOldRuns("shared")
	s.wantEnd("shared-meanwhile", history.Completed, "a b", true)
	s.wantEnd("shared-new", history.Completed, "a b! c", false)
}

// TestOldTypeScriptPackageInARollingUpgrade upgrades three nodes under load, in a task hub of each edition. A worker on the
// package of release 0.6 stays, and ends its open runs at the new format level. Its sagas have edition 2, and "own-plain" has none.
func TestOldTypeScriptPackageInARollingUpgrade(t *testing.T) {
	dose.ProofOnly(t, "builds another release, and starts three nodes and Node.js")
	project := javascript.Open(t, "..", "e2e/javascript")
	for _, edition := range []int{0, 2} {
		t.Run(fmt.Sprint("edition ", edition), func(t *testing.T) {
			t.Parallel() // they mostly wait
			s := startOpenStory(t, testcluster.Config{Nodes: 3, Role: "plain node", Program: previousProgram(t), Console: true}, []string{"own"})
			_, err := callAsPrevious(s.ctx, t, s.node.APIAddr(), "edition", fmt.Sprint(edition))
			s.must(err)
			s.startNodeJS(project, withOldPackage(t))
			for _, r := range oldPackageRuns {
				if strings.HasPrefix(r.id, "own") {
					s.start(r.id, openSaga, r.steps)
					r.before(s, r.id)
				}
			}
			s.start("own-plain", openSteps, "a b! c")
			awaitHold(s, "own-plain")

			load := s.beginSagas()
			load.roll("")
			s.raiseLevel()
			s.finishOldRuns("own")
			s.wantEnd("own-plain", history.Completed, "a b! c", true)
			load.end()
			s.must(s.cluster.Died())
		})
	}
}

func (s *openStory) finishOldRuns(wave string) {
	for _, r := range oldPackageRuns {
		if strings.HasPrefix(r.id, wave) && r.after != nil {
			r.after(s, r.id)
		}
	}
	close(s.bank.gates[wave])
	for _, r := range oldPackageRuns {
		if strings.HasPrefix(r.id, wave) {
			s.wantEnd(r.id, r.status, r.statement, !strings.Contains(r.steps, "then"))
		}
	}
}

// wantEnd also checks which package has run the last execution.
func (s *openStory) wantEnd(id string, status history.Status, statement string, onOldPackage bool) {
	s.t.Helper()
	s.ends(id, status)
	in, err := s.api.Status(s.ctx, history.InstanceID(id))
	s.must(err)
	if got := s.bank.statement(id); got != statement || in.OnWorker != onOldPackage {
		s.t.Errorf("%s has booked %q, want %q; on the old package: %v", id, got, statement, in.OnWorker)
	}
}

// withOldPackage returns a copy of released.js beside the source of the package, which Node.js runs as it is.
func withOldPackage(t *testing.T) string {
	all, err := releases.List()
	if err != nil {
		t.Fatal(err)
	}
	release := all[slices.IndexFunc(all, func(r releases.Release) bool { return r.Name == "0.6" })]
	dir := t.TempDir()
	copied := filepath.Join(dir, "typescript/released.js")
	code, readErr := os.ReadFile("javascript/testdata/released.js")
	peers, absErr := filepath.Abs("javascript/node_modules")
	if err := errors.Join(readErr, absErr, releases.Checkout(t.Context(), release.Commit, dir, "typescript"),
		os.Symlink(peers, filepath.Join(dir, "node_modules")), os.WriteFile(copied, code, 0o600)); err != nil {
		t.Fatal(err)
	}
	return copied
}

// startPorted starts a worker on today's package, and waits until it has passed preflight. suffix ends its names.
func (s *openStory) startPorted(project javascript.Project, suffix string) (kill func()) {
	kill = s.startNodeJS(project, "testdata/ported.js", suffix)
	eventually(s.t, "the ported worker takes runs", func() bool {
		all, err := s.api.Workers(s.ctx)
		s.must(err)
		return slices.ContainsFunc(all, func(w history.Worker) bool { return w.BindsInGo(history.OrchestratorWork, openSaga.Name()+suffix) })
	})
	return kill
}

// startNodeJS starts a worker, which runs until it is killed or the test ends.
func (s *openStory) startNodeJS(project javascript.Project, args ...string) (kill func()) {
	cmd := project.Command(s.ctx, args...)
	cmd.Env = append(os.Environ(), "NODE="+s.node.APIAddr(), "HTTP_URL="+strings.TrimSuffix(s.node.ConsoleURL(), "/console/"), "BANK_URL="+s.bankURL)
	cmd.Stderr = s.t.Output()
	_, err := cmd.StdinPipe()
	s.must(errors.Join(err, cmd.Start()))
	kill = sync.OnceFunc(func() {
		s.must(cmd.Process.Kill())
		if err := cmd.Wait(); cmd.ProcessState.Exited() {
			s.t.Errorf("%v has ended by itself: %v", args, err)
		}
	})
	s.t.Cleanup(kill)
	return kill
}
