//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// The waves have the same runs, whose IDs begin with the wave. They differ in when the bank answers.
const (
	firstStart  = "first"  // after the first start of this release
	secondStart = "second" // after another restart
)

// openRuns are killed at the step with "!", or at the undo of the step with "~". See [openAction] and [teller] for
// the other signs.
var openRuns = []struct {
	name      string
	code      reprise.Orchestrator[string, reprise.None]
	steps     string
	status    history.Status
	statement string
}{
	{"step", openSaga, "a b! c", history.Completed, "a b! c"},
	{"step-then-failure", openSaga, "a b! c x", history.Failed, "a b! c -c -b! -a"},
	{"declined-repetition", openSaga, "a b!? c", history.Failed, "a b!? -b!? -a"},
	{"undo", openSaga, "a b~ c x", history.Failed, "a b~ c -c -b~ -a"},
	{"local-step", openSaga, "a l1 l2! c x", history.Failed, "a l1 l2! c -c -l2! -l1 -a"},
	{"local-undo", openSaga, "a l1~ l2 x", history.Failed, "a l1~ l2 -l2 -l1~ -a"},
	{"local", openSteps, "a l1 l2! l3 c", history.Completed, "a l1 l2! l3 c"},
	{"saved-local", openSteps, "l1 a l2 b! l3", history.Completed, "l1 a l2 b! l3"},
	{"stream", openSteps, "p1 w1 p2 w2! p3", history.Completed, "w1 w2!"},
}

const openStream = "p1 w1-before w1-after p2 w2!-before w2!-after p3"

// oldEditions are those of Go code in release 0.6.
var oldEditions = []int{0, 1, 2}

// TestOpenRuns kills a node of the previous release in the middle of sagas, local activities, queues and streams.
// This release ends the runs, and a bank outside the node says what they have done. The node has no peers, so it takes
// the new format level at once.
func TestOpenRuns(t *testing.T) {
	dose.FullOnly(t, "builds another release")
	old := previousProgram(t)
	for _, edition := range oldEditions {
		t.Run(fmt.Sprint("edition ", edition), func(t *testing.T) {
			t.Parallel() // they mostly wait
			waves := []string{firstStart, secondStart}
			s := startOpenStory(t, testcluster.Config{Nodes: 1, Role: openRunsRole, Program: old, Env: []string{inOldEdition(edition)}}, waves)
			for _, wave := range waves {
				s.open(wave)
			}
			s.node.Use("")
			s.restart(s.node.Kill, waves...)
			s.awaitLevel(layout.FormatLevel)
			s.finish(firstStart)

			s.restart(s.node.Stop, secondStart) // after a second crash, the node would try the held steps one at a time
			s.finish(secondStart)
			for _, wave := range waves {
				s.judge(wave)
			}
			refuses(s.ctx, t, old, s.node)
		})
	}
}

// openStory is a cluster with its bank.
type openStory struct {
	t       *testing.T
	ctx     context.Context
	cluster *testcluster.Cluster
	node    *testcluster.Node // the first one
	api     *client.Client
	bank    *teller
	bankURL string
	readers map[string][]*openReader // by wave
}

// openReader has a part of a stream.
type openReader struct {
	options []client.ReadOption
	items   []client.Item[string]
	cursor  client.Cursor
}

// newOpenStory starts only the bank.
func newOpenStory(ctx context.Context, t *testing.T, waves ...string) *openStory {
	s := &openStory{t: t, ctx: ctx, bank: newTeller(t, waves...), readers: map[string][]*openReader{}}
	server := httptest.NewServer(s.bank)
	t.Cleanup(server.Close)
	s.bankURL = server.URL
	return s
}

func startOpenStory(t *testing.T, nodes testcluster.Config, waves []string) *openStory {
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	s := newOpenStory(ctx, t, waves...)
	nodes.Dir, nodes.Partitions, nodes.Extra = t.ArtifactDir(), 4, s.bankURL
	var err error
	s.cluster, err = testcluster.Start(ctx, nodes)
	s.must(err)
	t.Cleanup(s.cluster.Close)
	s.must(s.cluster.Ready(ctx))
	s.node = s.cluster.Nodes[0]
	s.api, err = client.Dial(s.cluster.APIAddrs(), client.WithPatience(limit))
	s.must(err)
	t.Cleanup(func() { s.must(s.api.Close()) })
	return s
}

// open brings the runs of a wave to the point at which they are killed.
func (s *openStory) open(wave string) {
	for _, r := range openRuns {
		s.start(wave+"-"+r.name, r.code, r.steps)
	}
	s.start(wave+"-once", openSaga, "a o! c")
	s.start(wave+"-older", openSaga, "a b! c", client.InQueue(openRace, wave))

	line := client.InQueue(openLine, wave)
	s.start(wave+"-away", openSteps, "a1 away a2", line)
	s.start(wave+"-holder", openSteps, "h1 h2! h3", line)
	s.awaitHeld(append(heldRuns(wave), wave+"-once"))
	for i := range 3 {
		s.start(fmt.Sprint(wave, "-waiter", i), openSteps, fmt.Sprintf("n%d m%[1]d", i), line)
		s.awaitWaiters(wave, i+1)
	}

	all, final := &openReader{}, &openReader{options: []client.ReadOption{client.FinalOnly()}}
	s.read(wave, all, "w2!-before")
	s.read(wave, final, "p2")
	s.readers[wave] = []*openReader{all, final}
}

// heldRuns returns the runs of a wave that call the bank again after each restart.
func heldRuns(wave string) []string {
	runs := []string{wave + "-holder", wave + "-older"}
	for _, r := range openRuns {
		runs = append(runs, wave+"-"+r.name)
	}
	return runs
}

// restart ends the node, starts it, and waits until some waves have repeated their steps.
func (s *openStory) restart(end func() error, waves ...string) {
	s.must(end())
	eventually(s.t, "the bank has lost its callers", func() bool { return len(s.bank.holding()) == 0 })
	s.must(s.node.Start(s.ctx))
	s.must(s.cluster.Ready(s.ctx))
	for _, wave := range waves {
		s.awaitHeld(heldRuns(wave))
	}
}

func (s *openStory) awaitLevel(level int) {
	s.t.Helper()
	eventually(s.t, fmt.Sprint("the cluster has format level ", level), func() bool {
		d, err := s.api.Cluster(s.ctx)
		return err == nil && d.FormatLevel == level
	})
}

func (s *openStory) raiseLevel() {
	eventually(s.t, "the level has risen", func() bool {
		level, err := s.api.UpgradeCluster(s.ctx)
		return err == nil && level == layout.FormatLevel
	})
}

// finish adds runs to the queues of a wave, lets the bank answer, and waits for the ends.
func (s *openStory) finish(wave string) {
	s.start(wave+"-latest", openSteps, "z", client.InQueue(openLine, wave))
	s.must(client.Raise(s.ctx, s.api, history.InstanceID(wave+"-away"), openGoOn, reprise.None{}))
	s.awaitWaiters(wave, 5)
	s.start(wave+"-newer", openSaga, "n", client.InQueue(openRace, wave))
	s.ends(wave+"-older", history.Canceled)

	close(s.bank.gates[wave])
	for _, r := range openRuns {
		s.ends(wave+"-"+r.name, r.status)
	}
	s.ends(wave+"-once", history.Failed)
	s.ends(wave+"-newer", history.Completed)
	s.ends(wave+"-latest", history.Completed)
	for _, reader := range append(s.readers[wave], &openReader{}) {
		s.read(wave, reader, "")
		var words []string
		for _, item := range reader.items {
			words = append(words, item.Value)
		}
		if got := strings.Join(words, " "); got != openStream {
			s.t.Errorf("a reader of the wave %s has %q; want %q", wave, got, openStream)
		}
	}
}

// judge compares the bank's statements of a wave. The bank itself checks the keys.
func (s *openStory) judge(wave string) {
	want := func(statement string, runs ...string) {
		for i := range runs {
			runs[i] = wave + "-" + runs[i]
		}
		if got := s.bank.statement(runs...); got != statement {
			s.t.Errorf("%v have booked %q; want %q", runs, got, statement)
		}
	}
	for _, r := range openRuns {
		want(r.statement, r.name)
	}
	want("a o! -o! -a", "once")
	want("a b! -b! -a n", "older", "newer")
	want("a1 h1 h2! h3 a2 n0 m0 n1 m1 n2 m2 z", "away", "holder", "waiter0", "waiter1", "waiter2", "latest")
	// These may not, or need not, run again.
	for _, call := range []booking{{"once", "o!"}, {"step", "a"}, {"undo", "-c"}, {"saved-local", "l1"}, {"saved-local", "l2"}, {"stream", "w1"}} {
		if calls := s.bank.callsOf(wave+"-"+call.run, call.step); calls != 1 {
			s.t.Errorf("%v of the wave %s has called the bank %d times", call, wave, calls)
		}
	}
	s.must(s.cluster.Died())
}

func (s *openStory) start(id string, code reprise.Orchestrator[string, reprise.None], steps string, opts ...client.StartOption) {
	s.t.Helper()
	_, err := client.Run(s.ctx, s.api, code, steps, append(opts, client.WithID(history.InstanceID(id)))...)
	s.must(err)
	if strings.Contains(steps, "away") { // in the previous release, the next start could overtake this one
		eventually(s.t, id+" has begun", func() bool { return s.bank.statement(id) != "" })
	}
}

func (s *openStory) awaitHeld(runs []string) {
	s.t.Helper()
	for _, run := range runs {
		eventually(s.t, run+" waits for the bank", func() bool { return slices.Contains(s.bank.holding(), run) })
	}
}

func (s *openStory) awaitWaiters(key string, count int) {
	s.t.Helper()
	eventually(s.t, fmt.Sprint(count, " runs wait for ", key), func() bool {
		return s.manage("waiters", openLine.Name(), key) == fmt.Sprint(count)
	})
}

// manage makes one of the [operatorCalls] on the first node, with the client of the release that this node runs.
func (s *openStory) manage(name string, args ...string) string {
	s.t.Helper()
	address := s.cluster.Nodes[0].APIAddr()
	answer, err := callNode(s.ctx, address, name, args...)
	if errors.Is(err, client.ErrNotSupported) {
		answer, err = callAsPrevious(s.ctx, s.t, address, name, args...)
	}
	s.must(err)
	return answer
}

func (s *openStory) ends(id string, status history.Status) {
	s.t.Helper()
	in, err := s.api.Wait(s.ctx, history.InstanceID(id))
	if err != nil {
		s.t.Fatalf("wait for %s: %v", id, err)
	}
	if in.Status != status {
		s.t.Errorf("%s is %v, with the failure %+v; want %v", id, in.Status, in.Failure, status)
	}
}

// read lets a reader continue at its cursor, up to a word or to the end.
func (s *openStory) read(wave string, r *openReader, last string) {
	s.t.Helper()
	for item, err := range client.Read(s.ctx, s.api, history.InstanceID(wave+"-stream"), openWords, append(r.options, client.After(r.cursor))...) {
		s.must(err)
		r.items, r.cursor = item.Apply(r.items), item.Cursor
		if !item.Retract && item.Value == last {
			return
		}
	}
}

func (s *openStory) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
