package leader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// purgeRig is a leader on a state whose reads can be slow.
type purgeRig struct {
	*Leader
	pebble.Reader
	t        *testing.T
	settings atomic.Pointer[history.HubSettings]
	delay    atomic.Int64
	waited   atomic.Int64 // the sum of all delays
	// The snapshot that takes countdown to 0 is used only after meanwhile has run.
	countdown atomic.Int64
	meanwhile func()
	// scans counts the scans that have passed the place of the watched key.
	watched atomic.Pointer[string]
	scans   atomic.Int64
}

func (r *purgeRig) Get(key []byte) ([]byte, io.Closer, error) {
	r.readBlocks(1)
	return r.Reader.Get(key)
}

func (r *purgeRig) NewIter(o *pebble.IterOptions) (*pebble.Iterator, error) {
	it, err := r.Reader.NewIter(o)
	r.readBlocks(4)
	if key := r.watched.Load(); key != nil && o != nil && string(o.LowerBound) <= *key && *key < string(o.UpperBound) {
		r.scans.Add(1)
	}
	if o == nil && r.countdown.Add(-1) == 0 {
		r.meanwhile()
	}
	return it, err
}

func (r *purgeRig) readBlocks(n int64) {
	d := n * r.delay.Load()
	r.waited.Add(d)
	time.Sleep(time.Duration(d)) // the disk
}

// brokenNodes fail every activity.
type brokenNodes struct{ instantNodes }

func (n *brokenNodes) Dispatch(task contract.ActivityTask) bool {
	n.leader.Complete(contract.ActivityResult{Attempt: task.Attempt, Failure: &history.Failure{Message: "broken"}}, func(error) {})
	return true
}

func withPurgeRig(t *testing.T, test func(*purgeRig), changes ...func(*Config)) {
	synctest.Test(t, func(t *testing.T) {
		db := openState(t)
		r := &purgeRig{Reader: db, t: t}
		r.settings.Store(&history.HubSettings{})
		nodes := &brokenNodes{}
		cfg := Config{
			Partition: 7, Log: stateLog{newFakeLog(db, 1), r}, Executor: newFakeExecutor(), Entities: newFakeEntities(), Dispatcher: nodes,
			Hub:                func(history.TaskHub) history.HubSettings { return *r.settings.Load() },
			ShortestEntityStay: func() time.Duration { return r.settings.Load().Retain.Entities },
			DeletedHubs: func() []history.TaskHub {
				if r.settings.Load().Deleted {
					return []history.TaskHub{history.DefaultTaskHub}
				}
				return nil
			},
			Archive: func(_ context.Context, dir string, all []api.InstanceRef) error {
				if dir == "far" {
					time.Sleep(time.Second) // its fsyncs
				}
				time.Sleep(time.Duration(len(all)) * 5 * time.Millisecond) // it reads them one by one
				return nil
			},
		}
		for _, change := range changes {
			change(&cfg)
		}
		r.Leader = New(cfg)
		nodes.leader = r.Leader
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- r.Run(ctx) }()
		test(r)
		r.delay.Store(0)
		r.pass(time.Second)
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		if bad, err := partition.Check(r.loop.state.Applied, 7); err != nil || len(bad) > 0 {
			t.Error(bad, err)
		}
		r.ok(db.Close())
	})
}

func (r *purgeRig) ok(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Error(err)
	}
}

func (r *purgeRig) pass(d time.Duration) {
	time.Sleep(d) // virtual time
	synctest.Wait()
}

func (r *purgeRig) retain(keep history.Retention, archive string) {
	r.settings.Store(&history.HubSettings{Retain: keep, Archive: archive})
	r.HubsChanged()
}

func (r *purgeRig) start(id, name string, execution history.ExecutionID) {
	_, err := r.Start(r.t.Context(), api.StartRequest{Instance: ref(id), Name: name, Execution: execution, Reuse: api.DefaultReuse(), Tags: map[string]string{"run": string(execution)}})
	r.ok(err)
}

func (r *purgeRig) complete(prefix string, n int) {
	r.ok(inParallel(n, func(i int) error { r.start(fmt.Sprint(prefix, i), "echo", "x"); return nil }))
}

func (r *purgeRig) rows(table partition.Table) (n int) {
	from, to := partition.TableRange(7, table)
	r.ok(r.loop.state.Applied.Scan(from, to, func(_, _ []byte) bool { n++; return true }))
	return n
}

func TestPurgesReadOutsideTheLoop(t *testing.T) {
	const instances, read = 300, 500 * time.Microsecond
	for _, by := range []string{"retention", "job"} {
		withPurgeRig(t, func(r *purgeRig) {
			r.retain(history.Retention{Completed: time.Hour}, "")
			r.complete("o", instances)
			r.pass(2 * time.Minute)
			r.delay.Store(int64(read))
			var jobs sync.WaitGroup
			if by == "retention" {
				r.retain(history.Retention{Completed: time.Second}, "")
			}
			for i := 0; i < instances && by == "job"; i++ {
				jobs.Go(func() {
					id := fmt.Sprint("o", i)
					_, err := r.Purge(r.t.Context(), api.PurgeRequest{Instance: ref(id), Identity: api.RequestIdentity{ID: id, Sent: time.Now(), ByActivity: true}})
					r.ok(err)
				})
			}
			r.pass(instances * time.Millisecond)
			if left, busy := r.rows(partition.TableInstances), r.Stats().Busy; left > 0 || busy > instances*read/3 {
				t.Errorf("%s: %d instances are left, and the loop has waited for %v", by, left, busy)
			}
			jobs.Wait()
		})
	}
}

// One file at a time would take 200 instances a second.
func TestRetentionOutrunsTheWork(t *testing.T) {
	withPurgeRig(t, func(r *purgeRig) {
		r.retain(history.Retention{Completed: time.Hour}, "shelf")
		r.complete("old", 1000)
		r.pass(2 * time.Minute)
		r.retain(history.Retention{Completed: time.Second}, "shelf")
		r.pass(time.Second)
		if lag := r.Stats().RetentionLag; lag < 119*time.Second {
			t.Errorf("the lag is %v before the first purge", lag)
		}
		for i := range 40 {
			r.complete(fmt.Sprint(i, "-"), 150)
			r.pass(time.Second / 2)
		}
		if s := r.Stats(); s.Purged < 4800 || s.RetentionLag > 2*retentionPause {
			t.Errorf("purged %d, with a lag of %v", s.Purged, s.RetentionLag)
		}
		r.pass(time.Minute)
		if s := r.Stats(); s.Purged != 7000 || s.RetentionLag != 0 {
			t.Errorf("in the end, purged %d, with a lag of %v", s.Purged, s.RetentionLag)
		}
	})
}

func TestChangeBetweenPlanAndPurge(t *testing.T) {
	ctx := context.Background()
	signal := func(r *purgeRig, at time.Time) {
		r.ok(r.Signal(ctx, api.SignalRequest{Entity: ref("@counter@a"), Operation: "add:1", ScheduledTime: at}))
	}
	for name, c := range map[string]struct {
		change func(*purgeRig)
		entity bool
		left   int
	}{
		"replaced": {left: 1, change: func(r *purgeRig) { r.start("a", "echo", "y") }},
		"rewound":  {left: 1, change: func(r *purgeRig) { r.ok(r.Rewind(ctx, api.RewindRequest{Instance: ref("a")})) }},
		"retained": {left: 1, change: func(r *purgeRig) { r.retain(history.Retention{}, "") }},
		"purged": {change: func(r *purgeRig) {
			_, err := r.Purge(ctx, api.PurgeRequest{Instance: ref("a")})
			r.ok(err)
		}},
		"answered": {change: func(r *purgeRig) {
			err := r.Suspend(ctx, api.SuspendRequest{Instance: ref("a"), Identity: api.RequestIdentity{ID: "r", Sent: time.Now()}})
			if r.rows(partition.TableAnswers) != 1 {
				r.t.Errorf("the answer is not remembered: %v", err)
			}
		}},
		"idle":      {entity: true, change: func(*purgeRig) {}},
		"signaled":  {entity: true, left: 1, change: func(r *purgeRig) { signal(r, time.Time{}) }},
		"scheduled": {entity: true, left: 1, change: func(r *purgeRig) { signal(r, time.Now().Add(time.Hour)) }},
	} {
		t.Run(name, func(t *testing.T) {
			withPurgeRig(t, func(r *purgeRig) {
				snapshots := int64(1)
				if c.entity {
					snapshots++ // one finds it
					signal(r, time.Time{})
				} else {
					r.start("a", "seq:1", "x")
				}
				const stay = 3 * clockTrust
				r.pass(stay)
				r.meanwhile = func() { c.change(r) }
				r.countdown.Store(snapshots)
				r.retain(history.Retention{Completed: stay, Failed: stay, Entities: stay}, "")
				r.pass(2 * clockTrust)
				if left, answers := r.rows(partition.TableInstances), r.rows(partition.TableAnswers); left != c.left || answers > 0 || r.countdown.Load() > 0 {
					t.Errorf("%d instances and %d answers are left; snapshots until the change: %d", left, answers, r.countdown.Load())
				}
			})
		})
	}
}

// rationedNodes complete as many activities as they have room for.
type rationedNodes struct {
	instantNodes
	room atomic.Int64
}

func (n *rationedNodes) HasRoom(history.Work, *history.TaskOptions, int) bool {
	return n.room.Load() > 0
}

func (n *rationedNodes) Dispatch(task contract.ActivityTask) bool {
	if n.room.Load() <= 0 {
		return false
	}
	n.room.Add(-1)
	return n.instantNodes.Dispatch(task)
}

// A plain step does not write the record, so the purger cannot see that the one that it has read is old.
func TestStepBetweenPlanAndPurge(t *testing.T) {
	nodes, runs := &rationedNodes{}, []string{"a", "b", "c"}
	withPurgeRig(t, func(r *purgeRig) {
		nodes.leader = r.Leader
		allow := func(attempts int) {
			nodes.room.Store(int64(attempts))
			r.CapacityFreed()
			time.Sleep(time.Second) // virtual time
		}
		for _, id := range runs {
			r.start(id, "seq:3", "x")
		}
		r.pass(time.Second)
		r.meanwhile = func() { allow(len(runs)) }
		r.countdown.Store(1)
		_, err := r.Purge(r.t.Context(), api.PurgeRequest{Instance: ref("a"), Identity: api.RequestIdentity{ID: "r", Sent: time.Now(), ByActivity: true}})
		if err == nil || r.countdown.Load() > 0 || nodes.room.Load() > 0 {
			r.t.Errorf("the purge: %v; snapshots until the steps: %d; steps left: %d", err, r.countdown.Load(), nodes.room.Load())
		}
		allow(100)
		for _, id := range runs {
			if in, err := r.Status(r.t.Context(), api.StatusRequest{Instance: ref(id)}); err != nil || in.Status != history.Completed || in.HistoryEvents != 12 {
				r.t.Errorf("%s is %v with %d events: %v", id, in.Status, in.HistoryEvents, err)
			}
		}
	}, func(c *Config) { c.Dispatcher, c.Limits.Attempts, c.Limits.Instances = nodes, 1, 1 })
}

func TestManyEntitiesExpire(t *testing.T) {
	withPurgeRig(t, func(r *purgeRig) {
		const entities = 2*rowsPerPage + 1
		r.ok(inParallel(entities, func(i int) error {
			return r.Signal(r.t.Context(), api.SignalRequest{Entity: ref(fmt.Sprint("@counter@", i)), Operation: "add:1"})
		}))
		r.pass(time.Hour)
		r.retain(history.Retention{Entities: time.Hour}, "")
		if r.pass(clockTrust + time.Second); r.Stats().Expired != entities {
			t.Errorf("%d have expired in one sweep", r.Stats().Expired)
		}
	})
}

// More becomes due while each file is written.
func TestBusyArchiveLeavesRoomForOtherHubs(t *testing.T) {
	withPurgeRig(t, func(r *purgeRig) {
		r.retain(history.Retention{Completed: time.Second}, "far")
		r.complete("first", 1)
		r.pass(2 * clockTrust)
		other := api.InstanceRef{Hub: "other", ID: "a"}
		for i := range 60 {
			if r.complete(fmt.Sprint(i, "-"), 1); i == 20 {
				_, err := r.Start(r.t.Context(), api.StartRequest{Instance: other, Name: "echo", Execution: "x"})
				r.ok(err)
			}
			r.pass(time.Second / 2)
		}
		if _, err := r.Status(r.t.Context(), api.StatusRequest{Instance: other}); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("the other task hub was not purged: %v", err)
		}
		r.pass(time.Minute)
	})
}

func TestEntityStaysWithItsFailedSignals(t *testing.T) {
	withPurgeRig(t, func(r *purgeRig) {
		a := ref("@counter@a")
		r.retain(history.Retention{Entities: time.Hour}, "")
		r.ok(r.Signal(r.t.Context(), api.SignalRequest{Entity: a, Operation: "add:1"}))
		r.ok(r.Signal(r.t.Context(), api.SignalRequest{Entity: a, Operation: "add:x"}))
		if r.pass(2 * time.Hour); r.rows(partition.TableFailedSignals) == 0 || r.Stats().Expired > 0 {
			t.Error("the entity or its failed signal is gone")
		}
		r.ok(r.DismissFailedSignals(r.t.Context(), api.DismissRequest{Entity: a, Until: time.Now()}))
		if r.pass(time.Hour); r.Stats().Expired != 1 {
			t.Error("it stays after the signal was dismissed")
		}
	})
}

func TestEndWaitsForSlowRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r stateReader
		read := func(partition.Reader) error {
			time.Sleep(time.Second) // the disk
			return nil
		}
		began := time.Now()
		go r.read(read)
		synctest.Wait()
		r.end()
		if err, waited := r.read(read), time.Since(began); !errors.Is(err, api.ErrNotLeading) || waited != time.Second {
			t.Errorf("waited for %v; the next read: %v", waited, err)
		}
	})
}
