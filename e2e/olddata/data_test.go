//go:build long

package olddata

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
	"github.com/reprise-run/reprise/schedule"
)

// The format levels from which archives have more kinds of work.
const (
	managementLevel = 3 // suspensions, rewinds, jobs, task hubs and retention
	workerLevel     = 4 // workers and schedules
	flowLevel       = 5 // queues, limiters, streams, payloads that are stored once, failed signals, receipts, encrypted archives
	effectsLevel    = 6 // sagas, message IDs, canaries and kept executions
	storyLevel      = 7 // runs of [Story], steps to check, dropped events and withdrawals
	bulkLevel       = 8 // values beside the log, blobs, batches, jobs of activities, priorities, kept fields and used IDs
)

var batches = []string{Flushed, Logged}

// outputs are those of the orders of a batch, in the end. "old" marks what the old release has done, which
// must not happen again.
var outputs = []struct {
	level        int // the first one that has the order
	name, output string
}{
	{1, "completed", "reserve:old ship:old"},
	{1, "failed", "reserve:old charge:new approval:new ship:new"}, // the test rewinds it
	{1, "retry", "reserve:old charge:new ship:new"},
	{1, "timer", "reserve:old ship:new"},
	{1, "event", "reserve:old approval:new ship:new"},
	{1, "activity", "reserve:old pack:new ship:new"},
	{1, "continued", "reserve:old approval:new ship:new"},
	{1, "delayed", "reserve:new ship:new"},
	{1, "parent", "reserve:old (reserve:old approval:new ship:new) ship:new"},
	{1, "lock", "reserve:old balance:110 ship:new"},
	{1, "caller", "reserve:old balance:1110 ship:new"},
	{managementLevel, "suspended", "reserve:old approval:old ship:new"},
	{managementLevel, "rewound", "reserve:old charge:old approval:new ship:new"},
	{workerLevel, "worker", "reserve:old pack:new ship:new"},
	{flowLevel, "holder", "reserve:old approval:new ship:new"},
	{flowLevel, "next", "reserve:new ship:new"},
	{flowLevel, "last", "reserve:new ship:new"},
	{flowLevel, "permitted", "ship:old"},
	{flowLevel, "limited", "ship:new"},
	{flowLevel, "held", "ship:new"},
	{flowLevel, "tracked", "reserve:old pack:new ship:new"},
	{flowLevel, "copied", Catalog},
	{effectsLevel, "redone", "reserve:old charge:old approval:new"},
	{effectsLevel, "undone", "reserve:new charge:new approval:new"}, // the test rewinds it
	{effectsLevel, "basket", "3 items, note:old of acme, ship:new for initech"},
	{effectsLevel, "cooling", "ship:new"},
	{effectsLevel, "panicked", "reserve:old ship:new"},
	{effectsLevel, "versioned", "2.0 approval:new"},
	{effectsLevel, "newest", "reserve:new ship:new"},
	{effectsLevel, "large", "reserve:old approval:new ship:new"},
	{bulkLevel, "tolerant", "done:2 failed:1"}, // a retry leaves its result
	{bulkLevel, "broken", "done:4 failed:0"},
	{bulkLevel, "importing", "done:3 failed:1"},
	{bulkLevel, "running-job", "pack:new"},
	{bulkLevel, "failed-job", "charge:new"},
	{bulkLevel, "purged-job", "ship:new"},
	{bulkLevel, "busy", "place:1"},
	{bulkLevel, "high", "place:2"},
	{bulkLevel, "low", "place:3"},
	{bulkLevel, "freed", "place:4"},
	{bulkLevel, "trip", "approval:new"},
	{bulkLevel, "filed", Scan},
	{bulkLevel, "result-field", "{lamp result:old}"},
	{bulkLevel, "message-field", "{lamp message:old}"},
	{bulkLevel, "family", "reserve:old (reserve:old approval:new ship:new) ship:new"},
}

// TestDataOfEveryRelease opens the directories of each release, and finishes their work. Time is simulated
// and begins soon after the kill, so the age of an archive does not matter.
func TestDataOfEveryRelease(t *testing.T) {
	all, err := releases.List()
	check(t, err)
	retention := dose.Full() // it needs a minute of simulated time
	for _, r := range all {
		t.Run(r.Name, func(t *testing.T) {
			archive := filepath.Join("testdata", r.Name+".zip")
			if _, err := os.Stat(archive); err != nil {
				t.Fatalf("%v\nTo make the data, run: go run ./e2e/olddata/add %s", err, r.Name)
			}
			synctest.Test(t, func(t *testing.T) {
				disk, facts := unpack(t, archive)
				c := &oldCluster{&testCluster{t: t, disk: disk, shop: &Shop{Name: "new", Packed: make(chan struct{})}}, facts, r.FormatLevel}
				defer c.stop()
				c.checkStores(archive)

				c.startAt(facts.Killed.Add(Delay / 4))
				c.finishAll()
				if retention {
					c.stop()
					c.startAt(facts.Killed.Add(8 * 24 * time.Hour))
					c.checkRetention()
				}
			})
		})
	}
}

// oldCluster is a cluster with what its release has left.
type oldCluster struct {
	*testCluster
	facts Facts
	level int // of the release
}

func id(batch, name string) history.InstanceID { return history.InstanceID(batch + "-" + name) }

// finishAll checks what the release has left, and ends its work. The nodes restart between the batches.
func (c *oldCluster) finishAll() {
	c.checkUnchanged()
	c.upgrade()
	c.checkLists()
	c.finishActivities()
	c.finishBatch(Flushed)
	c.stop()

	c.startAt(c.facts.Killed.Add(3 * Delay))
	c.finishBatch(Logged)
	c.checkResults()
	c.checkJobs()
	c.checkSchedules()
}

// checkStores makes sure that the nodes need both their states and their logs, and that one is behind.
func (c *oldCluster) checkStores(archive string) {
	disk, _ := unpack(c.t, archive) // the nodes must be the first to open the other copy
	nodes, err := cluster.Inspect(cluster.RecoverConfig{FS: disk, DataDirs: []string{"/" + Nodes[0], "/" + Nodes[2]}})
	check(c.t, err)
	killed, stopped := nodes[0].Replicas[1:], nodes[1].Replicas[1:] // without the system group
	if len(killed) == 0 || len(killed) != len(stopped) {
		c.t.Fatalf("the nodes have the replicas %+v and %+v", killed, stopped)
	}
	if c.level >= bulkLevel {
		c.checkValueFiles(disk)
	} else if c.level >= effectsLevel {
		c.checkEntryFiles(disk)
	}
	for i, r := range killed {
		if r.Snapshot == 0 || r.Applied >= r.LastIndex || stopped[i].LastIndex >= r.LastIndex {
			c.t.Errorf("want a snapshot, a log beyond the state, and a stopped node that is behind; got %+v and %+v", r, stopped[i])
		}
	}
}

// checkUnchanged compares what the nodes find with what the old release has said. The level has risen by itself.
func (c *oldCluster) checkUnchanged() {
	ctx := c.ctx()
	d, err := c.Cluster(ctx)
	if err != nil || d.ID != c.facts.Cluster || d.FormatLevel < max(c.level, layout.OldestLevel) {
		c.t.Fatalf("cluster %s has level %d, %v; want %s and at least %d", d.ID, d.FormatLevel, err, c.facts.Cluster, max(c.level, layout.OldestLevel))
	}
	for id, want := range c.facts.Instances {
		if got, err := Describe(ctx, c.Client, id); err != nil || !reflect.DeepEqual(got, want) {
			c.t.Errorf("%s: %v\ngot  %+v\nwant %+v", id, err, got, want)
		}
	}
	for _, batch := range batches {
		c.checkAccount(batch, "10", id(batch, "lock"), 1)
		c.checkAccount(batch+"-free", "3", "", 0)
		if c.level >= flowLevel {
			c.checkFlow(batch)
		}
		if c.level >= effectsLevel {
			c.checkEffects(batch)
		}
		if c.level >= storyLevel {
			c.checkEditions(batch)
		}
		if c.level >= bulkLevel {
			c.checkBulk(batch)
		}
		if c.level < managementLevel {
			continue
		}
		if in, err := c.Status(ctx, id(batch, "suspended")); err != nil || in.Status != history.Suspended || in.SuspendReason != "stocktaking" {
			c.t.Errorf("the suspended order is %+v, %v", in, err)
		}
		want := history.HubSettings{Retain: history.Retention{Failed: 90 * 24 * time.Hour}, Limits: history.HubLimits{OpenInstances: 1}}
		if hub, err := c.InTaskHub(history.TaskHub(batch)).TaskHub(ctx); err != nil || hub.Settings != want {
			c.t.Errorf("task hub %s is %+v, %v; want the settings %+v", batch, hub, err, want)
		}
	}
}

func (c *oldCluster) checkAccount(key, balance string, holder history.InstanceID, backlog int) {
	c.t.Helper()
	e, err := c.Entity(c.ctx(), Account.Key(key).ID())
	if err != nil || string(e.State) != balance || e.LockedBy != holder || e.Backlog != backlog {
		c.t.Errorf("account %s has %s, the holder %q and %d waiting operations, %v; want %s, %q and %d", key, e.State, e.LockedBy, e.Backlog, err, balance, holder, backlog)
	}
}

func (c *oldCluster) upgrade() {
	if level, err := c.UpgradeCluster(c.ctx()); err != nil || level != cluster.FormatLevel {
		c.t.Fatalf("one upgrade gives level %d, %v; want %d", level, err, cluster.FormatLevel)
	}
}

// checkLists looks for each old instance in the list for its status and tags.
func (c *oldCluster) checkLists() {
	c.until("the lists are complete", func() (bool, error) {
		_, err := c.Count(c.ctx(), client.Filter{})
		if errors.Is(err, client.ErrIncomplete) {
			return false, nil
		}
		return true, err
	})
	for id, in := range c.facts.Instances {
		found := false
		for listed, err := range c.List(c.ctx(), client.Filter{Status: []history.Status{history.Status(in.Status)}, Tags: in.Tags, Name: in.Name}) {
			check(c.t, err)
			found = found || listed.ID == id
		}
		if !found {
			c.t.Errorf("%s is not in its list", id)
		}
	}
}

func (c *oldCluster) finishActivities() {
	close(c.shop.Packed)
	if c.level >= workerLevel {
		defer c.runWorker()()
	}
	for _, batch := range batches {
		c.output(id(batch, "activity"))
		if c.level >= workerLevel {
			c.output(id(batch, "worker"))
		}
	}
}

// finishBatch gives the orders of a batch what they wait for, except for time.
func (c *oldCluster) finishBatch(batch string) {
	ctx := c.ctx()
	check(c.t, c.Rewind(ctx, id(batch, "failed"), "the card works again"))
	waiting := []string{"failed", "event", "continued", "parent-child", "lock"}
	if c.level >= managementLevel {
		waiting = append(waiting, "rewound")
		check(c.t, c.Resume(ctx, id(batch, "suspended"), ""))
	}
	if c.level >= flowLevel {
		waiting = append(waiting, "holder", "copied")
		c.finishFlow(batch)
	}
	if c.level >= effectsLevel {
		waiting = append(waiting, "redone", "undone", "basket", "versioned", "large")
		c.finishEffects(batch)
	}
	if c.level >= storyLevel {
		c.finishEditions(batch)
	}
	if c.level >= bulkLevel {
		waiting = append(waiting, "freed", "trip", "filed", "result-field", "message-field", "family-child")
		c.finishBulk(batch)
	}
	for _, name := range waiting {
		check(c.t, client.Raise(ctx, c.Client, id(batch, name), Approval, "approval:new"))
		c.output(id(batch, name))
	}
}

// output waits for the end of an order, which must complete.
func (c *oldCluster) output(id history.InstanceID) string {
	c.t.Helper()
	in, err := c.Wait(c.ctx(), id)
	check(c.t, err)
	check(c.t, c.Outcome(in))
	output, err := reprise.DecodePayload[string](reprise.JSON, "output", in.Output)
	check(c.t, err)
	return output
}

func (c *oldCluster) checkResults() {
	for _, batch := range batches {
		for _, want := range outputs {
			if c.level < want.level {
				continue
			}
			if got := c.output(id(batch, want.name)); got != want.output {
				c.t.Errorf("%s returned %q; want %q", id(batch, want.name), got, want.output)
			}
		}
		if c.level >= storyLevel {
			c.checkStories(batch)
		}
		if c.level >= bulkLevel {
			c.checkKeys(batch)
			c.checkSaga(id(batch, "trip-child"), history.Canceled, "reserve:old -reserve:old")
			c.checkSaga(id(batch, "trip"), history.Completed, "") // its child has left nothing to undo
		}
		c.checkTerminated(id(batch, "terminated"), "not needed")
		c.checkAccount(batch, "1110", "", 0)
		c.until("the delayed signal has arrived", func() (bool, error) {
			balance, _, err := client.ReadEntity(c.ctx(), c.Client, Account.Key(batch+"-free"))
			return balance == 23, err
		})
	}
}

func (c *oldCluster) checkTerminated(id history.InstanceID, reason string) {
	in, err := c.Wait(c.ctx(), id)
	if err != nil || in.Status != history.Terminated || !strings.Contains(string(in.Output), reason) {
		c.t.Errorf("%s is %v with the output %s, %v; want it terminated: %s", id, in.Status, in.Output, err, reason)
	}
}

// checkJobs looks at a job that had ended, and at one that was open.
func (c *oldCluster) checkJobs() {
	if c.level < managementLevel {
		return
	}
	for _, batch := range batches {
		var job client.Job
		c.until("the job has ended", func() (ended bool, err error) {
			job, err = c.Job(c.ctx(), c.facts.Jobs[batch])
			return job.Status.Ended(), err
		})
		if job.Status != history.Completed || job.Matched != 1 || job.Done != 1 || job.Completed.After(c.facts.Killed) != (batch == Logged) {
			c.t.Errorf("the job of the batch %s is %+v", batch, job)
		}
		c.checkTerminated(id(batch, "job-target"), "by a job")
	}
}

// checkSchedules expects the end of the run that was open, and a run for a time that was missed.
func (c *oldCluster) checkSchedules() {
	if c.level < workerLevel {
		return
	}
	for _, batch := range batches {
		var view schedule.View
		c.until("the schedule has run again", func() (done bool, err error) {
			view, err = c.Schedules().Get(c.ctx(), batch)
			return len(view.Recent) >= 2, err
		})
		first, second := view.Recent[len(view.Recent)-1], view.Recent[len(view.Recent)-2]
		if got := c.output(first.Instance); first.Cause != schedule.Triggered || got != "reserve:old pack:new ship:new" {
			c.t.Errorf("the first run %+v returned %q", first, got)
		}
		if got := c.output(second.Instance); !second.Time.After(c.facts.Killed) || got != "reserve:new pack:new ship:new" {
			c.t.Errorf("the second run %+v returned %q", second, got)
		}
	}
}

// checkRetention: a cluster that was made with retention purges completed orders after a week. An
// older one keeps them.
func (c *oldCluster) checkRetention() {
	time.Sleep(2 * time.Minute) // leaders purge only after their clock was steady for a minute
	for _, batch := range batches {
		_, err := c.Status(c.ctx(), id(batch, "completed"))
		if purged := errors.Is(err, client.ErrNotFound); purged != (c.level >= managementLevel) || !purged && err != nil {
			c.t.Errorf("read %s after eight days: %v", id(batch, "completed"), err)
		}
		if c.level >= storyLevel {
			c.checkKeptRuns(batch)
		}
		c.checkTerminated(id(batch, "terminated"), "not needed")
	}
}

func (c *oldCluster) until(what string, done func() (bool, error)) {
	c.t.Helper()
	if err := Until(c.ctx(), done); err != nil {
		c.t.Fatalf("wait until %s: %v", what, err)
	}
}
