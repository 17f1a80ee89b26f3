//go:build long

package backup

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/test/bufconn"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/roster"
	"github.com/reprise-run/reprise/internal/rowpage"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/raftlog"
)

type orderPlan struct{ Steps, Bytes int }

var (
	order = reprise.NewOrchestrator[orderPlan, int]("order")
	step  = reprise.NewActivity[int, []byte]("step")
	noLog = slog.New(slog.DiscardHandler)
)

// shop is a real cluster in simulated time. Its client talks to node a.
type shop struct {
	*client.Client
	t       *testing.T
	network *peer.Memory
	roster  *roster.Roster
	disks   map[string]*vfs.MemFS
	crash   map[string]func()
	orders  int
	atCut   map[string]string // all rows of the last cut
}

func openShop(t *testing.T, disks map[string]*vfs.MemFS) *shop {
	s := &shop{t: t, network: peer.NewMemory(1), roster: roster.New(), disks: disks, crash: map[string]func(){}}
	nodes := map[string]*cluster.Node{}
	for name := range disks {
		nodes[name] = s.start(name)
	}
	door, api := bufconn.Listen(1<<20), server.New(nodes["a"], server.Config{Logger: noLog})
	go func() { _ = api.Serve(door) }() // ends with Stop
	var err error
	s.Client, err = client.Dial([]string{"a:1"}, client.WithGivenAddressesOnly(),
		client.WithDialer(func(ctx context.Context, _ string) (net.Conn, error) { return door.DialContext(ctx) }))
	s.must(err)
	t.Cleanup(func() {
		s.must(s.Close())
		api.Stop(t.Context())
		for _, crash := range s.crash {
			crash()
		}
		time.Sleep(time.Minute) // until no message is under way
	})
	for _, n := range nodes {
		s.must(n.Ready(t.Context()))
	}
	return s
}

func threeDisks() map[string]*vfs.MemFS {
	return map[string]*vfs.MemFS{"a": vfs.NewCrashableMem(), "b": vfs.NewCrashableMem(), "c": vfs.NewCrashableMem()}
}

func (s *shop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) start(name string) *cluster.Node {
	code := reprise.NewRegistry()
	reprise.Bind(code, step, func(_ context.Context, size int) ([]byte, error) {
		result := make([]byte, size)
		for i := range result {
			result[i] = byte(rand.N(4))
		}
		return result, nil
	})
	reprise.Bind(code, order, func(o *reprise.Orchestration, p orderPlan) (done int, err error) {
		for ; done < p.Steps && err == nil; done++ {
			_, err = step.Call(o, p.Bytes)
		}
		return done, err
	})
	members := s.roster.Process()
	n, err := cluster.Start(s.t.Context(), cluster.Config{
		Name: name, DataDir: "/data", APIAddr: name + ":1", Partitions: 3, BootstrapExpect: len(s.disks), Logger: noLog,
		FS: s.disks[name], Network: s.network.Node(peer.NodeID(name)), Members: members,
		OnFatal:  func(err error) { s.t.Error(err) },
		TuneRaft: func(c *raftlog.Config) { c.MemTableBytes, c.CompactAtOnce = 1<<20, true },
	}, code)
	s.must(err)
	s.crash[name] = func() {
		s.network.Crash(peer.NodeID(name))
		s.disks[name] = s.disks[name].CrashClone(vfs.CrashCloneCfg{})
		s.must(members.Close())
		now, cancel := context.WithCancel(s.t.Context())
		cancel()
		s.must(n.Stop(now))
	}
	return n
}

func orderID(i int) history.InstanceID { return history.InstanceID(fmt.Sprint("order-", i)) }

func (s *shop) sell(count int, p orderPlan) {
	var all errgroup.Group
	all.SetLimit(32)
	for range count {
		id := orderID(s.orders)
		s.orders++
		all.Go(func() error {
			h, err := client.Run(s.t.Context(), s.Client, order, p, client.WithID(id))
			if err == nil {
				_, err = h.Result(s.t.Context())
			}
			return err
		})
	}
	if err := all.Wait(); err != nil {
		s.t.Error(err)
	}
}

// EndBackup first reads the whole cut, as a second opinion.
func (s *shop) EndBackup(ctx context.Context, cut client.Cut) (err error) {
	s.atCut = map[string]string{}
	for _, p := range cut.Partitions {
		for page := (client.BackupPage{More: true}); page.More; {
			if page, err = s.ReadBackup(ctx, cut, p, page.Last, nil); err != nil {
				return err
			}
			s.must(rowpage.Each(page.Rows, func(key, value []byte) error {
				s.atCut[string(key)] = string(value)
				return nil
			}))
		}
	}
	return s.Client.EndBackup(ctx, cut)
}

// backUp makes a backup, and compares it with the cut byte for byte.
func (s *shop) backUp(to Store) Report {
	s.t.Helper()
	r, err := Create(s.t.Context(), s, to, Options{Plain: true, Keep: 1, parallel: 3})
	s.must(err)
	a, err := storage{to}.open(s.t.Context(), entry{cluster: r.Cluster, id: r.ID})
	s.must(err)
	rows := map[string]string{}
	for _, p := range a.Partitions {
		s.must(a.rows(s.t.Context(), p.ID, a.tracker(nil), func(key, value []byte) error {
			rows[string(key)] = string(value)
			return nil
		}))
	}
	if !maps.Equal(rows, s.atCut) {
		s.t.Fatalf("the %d rows of the backup differ from the %d of the cut: %+v", len(rows), len(s.atCut), r)
	}
	return r
}

func TestOnePercentMore(t *testing.T) {
	for _, c := range []struct{ orders, bytes int }{{1000, 10}, {200, 10_000}} {
		synctest.Test(t, func(t *testing.T) {
			s, store := openShop(t, threeDisks()), &memory{}
			s.sell(c.orders, orderPlan{5, c.bytes})
			full := s.backUp(store)
			s.sell(c.orders/100, orderPlan{5, c.bytes})
			next := s.backUp(store)
			t.Logf("%+v: copied %d of %d bytes, stored %d of %d", c, next.CopiedBytes, full.CopiedBytes, next.AddedBytes, full.AddedBytes)
			if next.Increments != 1 || next.AddedBytes > full.AddedBytes/20 {
				t.Errorf("want an increment of at most 5 %%: %+v", next)
			}
		})
	}
}

// Increments go on through purges, power cuts and new leaders, and restore into another number of partitions.
func TestIncrementsOfACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, store := openShop(t, threeDisks()), &memory{}
		s.sell(1, orderPlan{70, 10}) // its purge deletes a range
		s.sell(500, orderPlan{2, 100})
		s.backUp(store)
		rounds := dose.Of(4, 16)
		for round := range rounds {
			_, err := s.Purge(t.Context(), orderID(round))
			s.must(err)
			var load sync.WaitGroup
			load.Go(func() { s.sell(4, orderPlan{3, 100}) })
			away := []string{"b", "c"}[round%2]
			s.crash[away]()
			if r := s.backUp(store); round < 4 && r.CopiedBytes > r.Bytes/10 {
				t.Errorf("round %d: a partition was copied whole: %+v", round, r)
			}
			load.Wait()
			s.start(away)
			time.Sleep(30 * time.Second) // until it leads again
		}
		s.backUp(store)
		disk := vfs.NewCrashableMem()
		_, _, err := Restore(t.Context(), store, "", cluster.RestoreConfig{Name: "a", DataDir: "/data", FS: disk, Logger: noLog, Partitions: 2}, nil)
		s.must(err)
		heir := openShop(t, map[string]*vfs.MemFS{"a": disk})
		for i := range s.orders {
			if _, err := heir.Status(t.Context(), orderID(i)); (err != nil) != (i < rounds) {
				t.Errorf("order %d after the restore: %v", i, err)
			}
		}
		if first, second := heir.backUp(store), heir.backUp(store); first.Increments != 0 || second.Increments != 1 {
			t.Errorf("backups of the new cluster: %+v, %+v", first, second)
		}
	})
}

// Two stores have chains of their own. Those end with a compaction, which is how personal data is erased.
func TestTwoStoresAndACompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, stores := openShop(t, threeDisks()), []*memory{{}, {}}
		s.sell(200, orderPlan{1, 100})
		expect := func(increments int) {
			t.Helper()
			for _, store := range stores {
				if r := s.backUp(store); r.Increments != increments {
					t.Errorf("want %d increments: %+v", increments, r)
				}
				s.sell(1, orderPlan{1, 100})
			}
		}
		expect(0)
		_, err := s.Purge(t.Context(), orderID(123))
		s.must(err)
		expect(1)
		for name := range s.disks {
			_, err := s.CompactNode(t.Context(), name)
			s.must(err)
		}
		expect(0)
		expect(1)
	})
}
