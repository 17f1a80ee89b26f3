//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/rowpage"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
)

// keptRows are the rows of a partition in a backup. It implements partition.Reader.
type keptRows struct {
	keys   []string
	values map[string][]byte
}

func (k *keptRows) Get(key []byte) ([]byte, error) { return k.values[string(key)], nil }

func (k *keptRows) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	for i := sort.SearchStrings(k.keys, string(from)); i < len(k.keys) && k.keys[i] < string(to); i++ {
		if !fn([]byte(k.keys[i]), k.values[k.keys[i]]) {
			break
		}
	}
	return nil
}

// readCut reads all partitions of a cut by way of a node.
func (w *testCluster) readCut(n *testNode, cut cluster.Cut) (map[uint32]*keptRows, error) {
	parts := make(map[uint32]*keptRows)
	for _, p := range cut.Partitions {
		rows := &keptRows{values: make(map[string][]byte)}
		parts[p.ID] = rows
		for read := (cluster.BackupRead{Cut: cut.Number, Partition: p.ID, Node: p.Node}); ; {
			page, err := n.ReadBackup(w.within(time.Minute), read)
			if err != nil {
				return nil, err
			}
			err = rowpage.Each(page.Rows, func(key, value []byte) error {
				rows.keys = append(rows.keys, string(key))
				rows.values[string(key)] = value
				return nil
			})
			if err != nil {
				return nil, err
			}
			if !page.More {
				break
			}
			read.After = page.Last
		}
		if !slices.IsSorted(rows.keys) {
			return nil, fmt.Errorf("partition %d: rows are not sorted", p.ID)
		}
	}
	return parts, nil
}

// checkCut checks the state of each partition, and that no message between two of them is lost or
// doubled: what the receiver has recorded was sent, and what it has not recorded is in the outbox.
func checkCut(t *testing.T, parts map[uint32]*keptRows) (inTransit int) {
	t.Helper()
	for from, rows := range parts {
		violations, err := partition.Check(rows, from)
		if err != nil || len(violations) > 0 {
			t.Errorf("partition %d: %v %v", from, violations, err)
		}
		lanes, err := partition.ReadOutLanes(rows, from)
		if err != nil {
			t.Fatal(err)
		}
		for to, lane := range lanes {
			if to == from {
				continue
			}
			in, err := partition.ReadInLane(parts[to], to, from)
			if err != nil {
				t.Fatal(err)
			}
			first := lane.Next
			if err := partition.ReadOutbox(rows, from, to, 0, func(number uint64, _ []byte, _ int) bool { first = number; return false }); err != nil {
				t.Fatal(err)
			}
			inTransit += int(lane.Next - 1 - in.Received)
			if in.Received >= lane.Next || first > in.Received+1 {
				t.Errorf("lane from %d to %d: the sender has messages %d to %d, the receiver has recorded %d", from, to, first, lane.Next-1, in.Received)
			}
		}
	}
	return inTransit
}

// A cut is consistent while orchestrations start each other in all partitions and leaders die, and
// has everything that was acknowledged before it.
func TestCutsAreConsistent(t *testing.T) {
	dose.FullOnly(t, "it runs thousands of instances")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 3)
		w.start("b", 3)
		w.start("c", 3)
		w.ready()
		// b hears of each cut late from a, and has messages from c before.
		w.network.SetUsual(peer.Fault{MaxDelay: time.Millisecond})
		w.network.SetLink("a", "b", peer.Fault{MinDelay: 60 * time.Millisecond, MaxDelay: 60 * time.Millisecond})
		started, inTransit := 0, 0
		for round := range 10 {
			n := w.nodes["a"]
			for range 10 {
				started++
				if _, err := n.StartInstance(w.within(time.Minute), startOf("tree", fmt.Sprint("t", started), branch{3, 3})); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Duration(2*round) * time.Millisecond) // each cut finds the trees elsewhere
			if round%5 == 4 {
				w.crash("b")
				w.start("b", 3)
			}
			var others sync.WaitGroup
			for i := range 30 {
				others.Go(func() {
					time.Sleep(time.Duration(i) * 4 * time.Millisecond) // some before, some after the cut
					req := startOf("tree", fmt.Sprint("during", round, "-", i), branch{2, 2})
					if _, err := n.StartInstance(w.within(time.Minute), req); err != nil {
						t.Error(err)
					}
				})
			}
			cut, err := n.BeginBackup(w.within(time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			others.Wait()
			parts, err := w.readCut(n, cut)
			if err != nil {
				t.Fatal(err)
			}
			inTransit += checkCut(t, parts)
			for i := 1; i <= started; i++ {
				id := history.InstanceID(fmt.Sprint("t", i))
				p, _ := n.Router.PartitionOf(api.InstanceRef{Hub: "default", ID: id})
				if r, err := partition.ReadRecord(parts[p], partition.NewAddress(p, "default", id)); r == nil || err != nil {
					t.Errorf("cut %d lacks %s: %v", cut.Number, id, err)
				}
			}
			n.EndBackup(w.within(time.Minute), cut.Number)
			if _, err := w.readCut(n, cut); !errors.Is(err, cluster.ErrCutGone) {
				t.Errorf("after its end, a cut can be read: %v", err)
			}
		}
		if inTransit == 0 {
			t.Error("no message was on its way at any cut: the test shows nothing")
		}
	})
}

// A node forgets a state that nobody reads, and a page that the caller knows is not sent.
func TestHeldStates(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		w.run(n, n, startOf("chain", "c", 3))
		cut, err := n.BeginBackup(w.within(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		p, _ := n.Router.PartitionOf(api.InstanceRef{Hub: "default", ID: "c"})
		read := cluster.BackupRead{Cut: cut.Number, Partition: p, Node: "a"}
		page, err := n.ReadBackup(t.Context(), read)
		if err != nil || len(page.Rows) == 0 {
			t.Fatalf("%d bytes: %v", len(page.Rows), err)
		}
		read.Known = page.Sum[:]
		if again, err := n.ReadBackup(t.Context(), read); err != nil || again.Rows != nil || again.Size != page.Size || string(again.Last) != string(page.Last) {
			t.Errorf("a known page came with %d bytes, size %d: %v", len(again.Rows), again.Size, err)
		}
		time.Sleep(heldPatience - time.Second)
		if _, err := n.ReadBackup(t.Context(), read); err != nil {
			t.Error(err)
		}
		time.Sleep(heldPatience + time.Second)
		if _, err := n.ReadBackup(t.Context(), read); !errors.Is(err, cluster.ErrCutGone) {
			t.Errorf("after %v without a reader: %v", heldPatience, err)
		}
	})
}

// Backups to several places can run at the same time. A node holds a bounded number of states.
func TestSeveralBackups(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		var cuts []cluster.Cut
		for range maxHeld + 1 {
			cut, err := n.BeginBackup(w.within(time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			cuts = append(cuts, cut)
		}
		if _, err := w.readCut(n, cuts[0]); !errors.Is(err, cluster.ErrCutGone) {
			t.Errorf("the oldest of %d cuts: %v", len(cuts), err)
		}
		for _, cut := range cuts[1:] {
			if _, err := w.readCut(n, cut); err != nil {
				t.Errorf("cut %d, while others are held: %v", cut.Number, err)
			}
		}
	})
}

// Held states keep the stores from freeing space. When the disk is full, work matters more than a
// backup.
func TestFullDiskEndsBackup(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.withDisks("a")
		n := w.start("a", 1)
		w.ready()
		cut, err := n.BeginBackup(w.within(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		w.setFree(diskLow, "a")
		if _, err := w.readCut(n, cut); err != nil {
			t.Errorf("with little space: %v", err)
		}
		w.setFree(diskNone, "a")
		if _, err := w.readCut(n, cut); !errors.Is(err, cluster.ErrCutGone) || !strings.Contains(err.Error(), `the disk of node "a" is full`) {
			t.Errorf("with a full disk: %v", err)
		}
	})
}

// Between two backups of an idle cluster, only the first page of each partition changes, and it is
// small. So the second backup copies next to nothing.
func TestBackupsOfAnIdleCluster(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 1)
		w.ready()
		n := w.nodes["a"]
		for i := range 8 {
			w.run(n, n, startOf("chain", fmt.Sprint("c", i), 3))
		}
		time.Sleep(time.Minute) // until nothing is left to do
		var before map[[32]byte]bool
		for range 2 {
			cut, err := n.BeginBackup(w.within(time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			pages, copied, size := make(map[[32]byte]bool), 0, 0
			for _, p := range cut.Partitions {
				for read, more := (cluster.BackupRead{Cut: cut.Number, Partition: p.ID, Node: p.Node}), true; more; {
					page, err := n.ReadBackup(w.within(time.Minute), read)
					if err != nil {
						t.Fatal(err)
					}
					pages[page.Sum], read.After, more = true, page.Last, page.More
					if size += len(page.Rows); !before[page.Sum] {
						copied += len(page.Rows)
					}
				}
			}
			if before != nil && (copied > 200*len(cut.Partitions) || copied > size/4) {
				t.Errorf("the second backup copies %d of %d bytes in %d partitions", copied, size, len(cut.Partitions))
			}
			before = pages
		}
	})
}
