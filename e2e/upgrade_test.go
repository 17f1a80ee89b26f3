//go:build long

package e2e

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// TestUpgrade changes a cluster from the previous release to this one, back, and forward again. It
// does so by killing one node after the other, under load. Then it raises the format level. A Go worker of the
// previous release stays all the time.
func TestUpgrade(t *testing.T) {
	dose.FullOnly(t, "builds another release and starts three nodes")
	old := previousRelease(t)
	program := previousProgram(t)
	c, api, ledger := clusterOf(t, "node", program)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	s := newOpenStory(ctx, t)
	s.cluster, s.api = c, api
	worker := s.addWorker("old", program, inOldEdition(2))
	u := upgrade{c, begin(t.Context(), api, *rateFlag, 0, "upgrade")}

	const this = "" // the program of this test
	s.failSaga("before")
	u.roll(ctx, t, this, c.Nodes[0])
	newest, err := client.Dial([]string{c.Nodes[0].APIAddr()})
	if err != nil {
		t.Fatal(err)
	}
	defer newest.Close()
	checkReleases(ctx, t, newest, old)
	if _, err := newest.UpgradeCluster(ctx); !errors.Is(err, client.ErrRefused) {
		t.Errorf("raise the format level while two nodes have the old release: %v, want %v", err, client.ErrRefused)
	}
	tryCalls(ctx, t, c.Nodes[0])
	tryOtherRelease(ctx, t, c.Nodes[0], c.Nodes[2], strings.Join([]string{layout.Release, old.Name, old.Name}, " "))
	s.redoSaga("before")
	s.failSaga("mixed")

	u.roll(ctx, t, this, c.Nodes[1:]...)
	tryCalls(ctx, t, c.Nodes[0])
	s.redoSaga("mixed")
	s.failSaga("upgraded")

	u.roll(ctx, t, program, c.Nodes...)
	s.redoSaga("upgraded")
	s.failSaga("back")

	u.roll(ctx, t, this, c.Nodes...)
	eventually(t, "all nodes support the new format level", func() bool {
		d, err := newest.Cluster(ctx)
		return err == nil && len(d.UpgradeWaitsFor) == 0
	})
	if level, err := newest.UpgradeCluster(ctx); level != layout.FormatLevel || err != nil {
		t.Fatalf("raise the format level: %d, %v; want %d", level, err, layout.FormatLevel)
	}
	tryCalls(ctx, t, c.Nodes[0])
	s.redoSaga("back")
	s.failSaga("raised")

	refuses(ctx, t, program, c.Nodes[2])
	u.roll(ctx, t, this, c.Nodes...)
	s.redoSaga("raised")

	starts := u.load.end()
	v := judge(ctx, t, api, ledger, starts)
	report(t, v, ledger, starts)
	s.must(worker.Died())
}

// tryCalls makes each of the [forwardedCalls] on a node of this release.
func tryCalls(ctx context.Context, t *testing.T, n *testcluster.Node) {
	t.Helper()
	if _, err := callNode(ctx, n.APIAddr(), "forwarded"); err != nil {
		t.Errorf("on %s: %v", n.Name(), err)
	}
}

// tryOtherRelease checks what the programs of each release can do on a node of the other one.
func tryOtherRelease(ctx context.Context, t *testing.T, upgraded, behind *testcluster.Node, releases string) {
	t.Helper()
	if _, err := callAsPrevious(ctx, t, behind.APIAddr(), "forwarded"); err != nil {
		t.Errorf("on %s: %v", behind.Name(), err)
	}
	for who, call := range map[string]func(name string, args ...string) (string, error){
		"new-on-old": func(name string, args ...string) (string, error) {
			return callNode(ctx, behind.APIAddr(), name, args...)
		},
		"old-on-new": func(name string, args ...string) (string, error) {
			return callAsPrevious(ctx, t, upgraded.APIAddr(), name, args...)
		},
	} {
		if got, err := call("procedure"); err != nil || got != releases {
			t.Errorf("%s: the procedure sees the releases %q, %v; want %q", who, got, err, releases)
		}
		if _, err := call("service", who); err != nil {
			t.Errorf("%s: start a service: %v", who, err)
		}
	}
	if _, err := callAsPrevious(ctx, t, upgraded.APIAddr(), "canary", "next"); err == nil || !strings.Contains(err.Error(), "rebuild it") {
		t.Errorf("an old program that manages the cluster: %v", err)
	}
}

// failSaga runs a saga whose third step is declined once.
func (s *openStory) failSaga(id string) {
	s.t.Helper()
	s.start(id, openSaga, "a l1 b% c")
	s.ends(id, history.Failed)
}

// redoSaga rewinds that saga, and compares what it has booked in all.
func (s *openStory) redoSaga(id string) {
	s.t.Helper()
	rewindRun(history.RedoUndone)(s, id)
	s.ends(id, history.Completed)
	if got, want := s.bank.statement(id), "a l1 -l1 -a a l1 b% c"; got != want {
		s.t.Errorf("%s has booked %q; want %q", id, got, want)
	}
}

// upgrade is a cluster under load whose nodes get other programs.
type upgrade struct {
	cluster *testcluster.Cluster
	load    *load
}

// answersBetween is how many starts the cluster answers before the next node gets another program.
const answersBetween = 100

// roll kills nodes, one after the other, and starts each again with another program.
func (u upgrade) roll(ctx context.Context, t *testing.T, program string, nodes ...*testcluster.Node) {
	t.Helper()
	for _, n := range nodes {
		enough := u.load.answered() + answersBetween
		eventually(t, "the cluster has answered more starts", func() bool { return u.load.answered() >= enough })
		if err := n.Kill(); err != nil {
			t.Fatal(err)
		}
		n.Use(program)
		if err := n.Start(ctx); err != nil {
			t.Fatal(err)
		}
		if err := u.cluster.Ready(ctx); err != nil {
			t.Fatal(err)
		}
	}
}

// checkReleases checks what a new node says about a cluster whose other nodes are old.
func checkReleases(ctx context.Context, t *testing.T, api *client.Client, old releases.Release) {
	t.Helper()
	d, err := api.Cluster(ctx)
	if err != nil {
		t.Fatal(err)
	}
	var releases []string
	for _, n := range d.Nodes {
		releases = append(releases, n.Release)
	}
	if want := []string{layout.Release, old.Name, old.Name}; !slices.Equal(releases, want) || d.FormatLevel != old.FormatLevel {
		t.Errorf("the nodes have releases %q and format level %d, want %q and %d", releases, d.FormatLevel, want, old.FormatLevel)
	}
}

// refuses checks that an old program does not start with the data of a node after the upgrade, and
// changes nothing: this program continues.
func refuses(ctx context.Context, t *testing.T, program string, n *testcluster.Node) {
	t.Helper()
	if err := n.Kill(); err != nil {
		t.Fatal(err)
	}
	n.Use(program)
	if err := n.Start(ctx); err == nil || !strings.Contains(err.Error(), "newer format") {
		t.Errorf("the old program starts after the upgrade: %v", err)
	}
	_ = n.Kill() // it has ended
	n.Use("")
	if err := n.Start(ctx); err != nil {
		t.Fatal(err)
	}
}
