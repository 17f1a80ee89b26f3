//go:build long

package nodetest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// No program of this tree works below level 7. So these tests lower the level in the layout of running nodes, which
// then stand for nodes of release 0.6 that have not finished their upgrade. e2e/olddata has real directories.

// lowerLevel gives the layout a lower format level, by way of the leader of the system group.
func lowerLevel(ctx context.Context, n *testNode, level int) error {
	_, err := n.Control.System.Change(ctx, func(l *layout.Layout) *layout.Layout {
		next := *l
		next.Version, next.FormatLevel = l.Version+1, level
		if level < 3 { // task hubs had no settings
			next.Settings = layout.Settings{}
		}
		return &next
	})
	return err
}

// threeAtLevel starts three nodes of the previous release in a cluster with a format level. It returns the leader of
// the system group, and the others.
func threeAtLevel(w *testCluster, level int) (first string, others []string) {
	w.t.Helper()
	w.threeOlder()
	first = w.eventually(w.nodes["a"], "the leaders are spread", spreadAsPreferred).Partitions[0].Leader
	if err := lowerLevel(w.within(time.Minute), w.nodes[first], level); err != nil {
		w.t.Fatal(err)
	}
	for _, name := range []string{"a", "b", "c"} {
		w.until(name+" has the level", func() bool { return w.nodes[name].Data.Record().Layout.FormatLevel == level })
		if name != first {
			others = append(others, name)
		}
	}
	return first, others
}

func readNodeFile(t *testing.T, disk vfs.FS) []byte {
	t.Helper()
	f, err := disk.Open("/data/node")
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(f)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	return b
}

// ageDirectory gives the directory of a stopped node the format level of its layout.
func ageDirectory(t *testing.T, disk vfs.FS) {
	t.Helper()
	_, body, _ := bytes.Cut(readNodeFile(t, disk), []byte("\n"))
	var r local.Record
	err := json.Unmarshal(body, &r)
	if err != nil {
		t.Fatal(err)
	}
	r.Format = r.Layout.FormatLevel
	if body, err = json.Marshal(r); err != nil {
		t.Fatal(err)
	}
	f, err := disk.Create("/data/node", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	_, err = fmt.Fprintf(f, "reprise node %d %08x\n%s", r.Format, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)), body)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// stopOld stops nodes of a cluster with a lowered level. Those that start from now on run this release, and never
// finish an upgrade by themselves.
func stopOld(w *testCluster, names ...string) {
	w.t.Helper()
	for _, name := range names {
		w.crash(name)
		ageDirectory(w.t, w.disks[name])
	}
	time.Sleep(2 * testDeathDelay)
	w.configure = func(c *cluster.Config) { c.UpgradeAfter = -1 }
}

// haveLevel checks the layouts and the directories of all running nodes.
func haveLevel(w *testCluster, want int) {
	w.t.Helper()
	for name, n := range w.nodes {
		w.until(fmt.Sprint(name, " has level ", want), func() bool {
			r := n.Data.Record()
			return r.Format == want && r.Layout.FormatLevel == want
		})
	}
}

// waitsForLevel checks that a node leads no partition and serves nobody, and says why.
func waitsForLevel(w *testCluster, name string) {
	w.t.Helper()
	n := w.nodes[name]
	for range 60 { // longer than leaders wait before they go back to their preferred node
		if time.Sleep(time.Second); len(n.Replicas.Leaders()) > 0 {
			w.t.Fatalf("%s leads a partition", name)
		}
	}
	if _, err := n.StartInstance(w.within(time.Second), startOf("chain", "early", 1)); !errors.Is(err, cluster.ErrUnavailable) {
		w.t.Errorf("a start by way of %s: %v", name, err)
	}
	if err := n.Serving(w.within(time.Minute)); err == nil || !strings.Contains(err.Error(), "format level of its cluster has risen") {
		w.t.Errorf("%s says: %v", name, err)
	}
}

// All nodes stop, and only a majority starts with this release. That needs no command.
func TestOldClusterRisesWithoutItsDeadNode(t *testing.T) {
	for level := 1; level < older; level++ {
		bubble(t, func(t *testing.T, w *testCluster) {
			threeAtLevel(w, level)
			open := startOf("list", "open", collection{Want: 1})
			if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), open); err != nil {
				t.Fatal(err)
			}
			stopOld(w, "a", "b", "c")
			a := w.start("a", 0)
			if got := a.Data.Record().Format; got != older {
				t.Errorf("from level %d: the open directory has level %d", level, got)
			}
			if level == 1 {
				waitsForLevel(w, "a")
			}
			w.start("b", 0)
			w.ready()
			haveLevel(w, older)
			if err := a.Raise(w.within(time.Minute), api.RaiseRequest{Instance: open.Instance, Name: item.Name(), Data: history.Payload("1")}); err != nil {
				t.Fatal(err)
			}
			w.endsSoon(open.Instance)
			hub, err := a.TaskHub(w.within(time.Minute), history.DefaultTaskHub)
			if keepsAll := hub.Settings.Retain == (history.Retention{}); err != nil || keepsAll != (level < 3) {
				t.Errorf("from level %d: it retains %+v, %v", level, hub.Settings.Retain, err)
			}
			w.start("c", 0)
			w.ready()
			haveLevel(w, older)
		})
	}
}

// A running cluster of the previous release has not finished its own upgrade. The first node of this release has it
// finished, and can still go back.
func TestFirstNewNodeRaisesARunningCluster(t *testing.T) {
	for _, level := range []int{older - 1, older - 3} {
		bubble(t, func(t *testing.T, w *testCluster) {
			first, others := threeAtLevel(w, level)
			stopOld(w, others[0])
			n := w.start(others[0], 0)
			w.ready()
			haveLevel(w, older)
			w.run(n, w.nodes[first], startOf("chain", "x", 2))
			w.upgrade(others[0], older)
		})
	}
}

// The previous release raises the level only with all nodes. Until then, the new node votes, and the old ones serve.
func TestNewNodeWaitsForTheLevel(t *testing.T) {
	for _, deadNodeStarts := range []bool{true, false} {
		bubble(t, func(t *testing.T, w *testCluster) {
			first, others := threeAtLevel(w, older-1)
			// A fourth node is dead. Without the one that restarts, each group still has a majority.
			withDead := func(l *layout.Layout) *layout.Layout {
				next := *l
				next.Version, next.Nodes, next.Away = l.Version+1, append(slices.Clone(l.Nodes), layout.Node{Name: "d"}), []peer.NodeID{"d"}
				return &next
			}
			if _, err := w.nodes[first].Control.System.Change(w.within(time.Minute), withDead); err != nil {
				t.Fatal(err)
			}
			stopOld(w, others[0])
			n := w.start(others[0], 0)
			waitsForLevel(w, others[0])
			w.run(w.nodes[first], w.nodes[others[1]], startOf("chain", "old", 2))
			if err := n.Serving(w.within(time.Minute)); !strings.Contains(fmt.Sprint(err), "d did not promise") {
				t.Errorf("it says: %v", err)
			}
			if deadNodeStarts {
				w.start("d", 0)
			} else {
				stopOld(w, first)
				w.start(first, 0)
			}
			w.ready()
			haveLevel(w, older)
			w.run(n, n, startOf("chain", "new", 2))
		})
	}
}

func TestLevelWithoutPeers(t *testing.T) {
	for _, level := range []int{1, older - 1, older} {
		bubble(t, func(t *testing.T, w *testCluster) {
			w.release(older)
			n := w.start("a", 1)
			w.ready()
			if err := lowerLevel(w.within(time.Minute), n, level); err != nil {
				t.Fatal(err)
			}
			stopOld(w, "a")
			w.configure = nil
			w.start("a", 0)
			w.ready()
			if w.level() != newer {
				t.Errorf("from level %d: it is ready at level %d", level, w.level())
			}
			haveLevel(w, newer)
		})
	}
}

func TestLevelOfANewCluster(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.UpgradeAfter = -1 }
		for _, name := range []string{"a", "b", "c"} {
			w.start(name, 3)
		}
		w.ready()
		haveLevel(w, newer)
	})
}

func TestLevelOfARestoredCluster(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.release(older)
		a := w.start("a", 1)
		w.ready()
		done := w.run(a, a, startOf("chain", "x", 1))
		backup, _, _ := w.backUp(a)
		for _, c := range []struct {
			level, want int
			after       time.Duration
		}{{older, newer, 0}, {older, older, -1}, {4, older, -1}, {2, newer, 0}} {
			w.crash("a")
			time.Sleep(2 * testDeathDelay)
			if backup.FormatLevel = c.level; c.level < 3 {
				backup.Settings = nil
			}
			w.configure = func(cfg *cluster.Config) { cfg.UpgradeAfter = c.after }
			a = w.restore("a", backup)
			haveLevel(w, c.want)
			hub, err := a.TaskHub(w.within(time.Minute), history.DefaultTaskHub)
			if keepsAll := hub.Settings.Retain == (history.Retention{}); err != nil || keepsAll != (c.level < 3) {
				t.Errorf("%+v: it retains %+v, %v", c, hub.Settings.Retain, err)
			}
			if got := w.status(a, done.Ref).Status; got != history.Completed {
				t.Errorf("%+v: the run is %v", c, got)
			}
		}
	})
}

// Only real gossip refuses peers, so this test has sockets and no bubble.
func TestRefusedStartLeavesAnOldDirectory(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const level = older - 1
	log := slog.New(slog.DiscardHandler)
	cfg := cluster.Config{Name: "a", DataDir: "/data", PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", Partitions: 1, FS: vfs.NewMem(), Logger: log}
	n, err := startTestNode(t.Context(), cfg, reprise.NewRegistry())
	must(err)
	must(n.Ready(t.Context()))
	must(lowerLevel(t.Context(), n, level))
	id := n.ClusterID()
	must(n.Stop(t.Context()))
	ageDirectory(t, cfg.FS)
	before := readNodeFile(t, cfg.FS)
	stores, err := cfg.FS.List("/data/raft")
	must(err)
	must(cfg.FS.Rename("/data/raft", "/aside")) // a start that opens the stores would make new ones

	old, err := gossip.Listen(gossip.Config{Name: "old", Addr: "127.0.0.1:0", Logger: log})
	must(err)
	defer old.Close()
	must(old.Start(t.Context(), cluster.Member{Name: "old", Cluster: id, Process: 1, FormatLevel: level}, nil, func() {}))
	host, port, err := old.Advertised()
	must(err)
	beside := cfg
	beside.Join = []string{net.JoinHostPort(host, strconv.Itoa(port))}
	if _, err := cluster.Start(t.Context(), beside, reprise.NewRegistry()); !errors.Is(err, cluster.ErrConfig) || !strings.Contains(err.Error(), "more than one release apart") {
		t.Fatalf("it starts beside an old node: %v", err)
	}
	if after := readNodeFile(t, cfg.FS); !bytes.Equal(after, before) {
		t.Errorf("the refused start has changed\n%s\nto\n%s", before, after)
	}
	if _, err := cfg.FS.Stat("/data/raft"); err == nil || len(stores) == 0 {
		t.Errorf("the refused start has opened the stores %v", stores)
	}

	must(old.Close())
	must(cfg.FS.Rename("/aside", "/data/raft"))
	n, err = startTestNode(t.Context(), cfg, reprise.NewRegistry())
	must(err)
	defer func() { must(n.Stop(context.Background())) }()
	must(n.Ready(t.Context()))
	if got := n.Layouts.FormatLevel(); got != newer {
		t.Errorf("without the old node: level %d", got)
	}
}
