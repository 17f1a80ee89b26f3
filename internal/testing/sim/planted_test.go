//go:build long

package sim

import (
	"flag"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

var (
	planted      = flag.Bool("sim.planted", false, "plant bugs and see that the simulation catches them")
	plantedSeeds = flag.Int("sim.planted.seeds", 40, "how many seeds are tried before a planted bug counts as missed")
)

// TestPlantedBugs tests the simulation. It plants one bug after the other. The same simulation that
// TestSimulation runs must detect each of them, with a seed that passes without the bug.
func TestPlantedBugs(t *testing.T) {
	if !*planted {
		t.Skip("takes minutes; make planted, or -sim.planted")
	}
	var controls sync.Map // of a seed and a placement: a function that returns the problems without a bug
	for _, c := range []struct {
		name string
		bug  func() Bug
	}{
		{"ack before commit", func() Bug { return inLog(func(l leader.Log) leader.Log { return newDirtyLog(l, true) }) }},
		{"no epoch check", func() Bug { return Bug{Replica: raftlog.Faults{SkipEpochCheck: true}} }},
		{"one proposal refused in the middle", func() Bug { return Bug{Replica: raftlog.Faults{SkipSequenceCheck: true}} }},
		{"answers to requests are forgotten", func() Bug { return inLog(func(l leader.Log) leader.Log { return changedLog{l, withoutAnswers} }) }},
		{"skipped fsync", func() Bug { return Bug{Disk: func(fs vfs.FS) vfs.FS { return lazyDisk{fs} }} }},
		{"a value is acknowledged before its fsync", func() Bug { return Bug{Disk: func(fs vfs.FS) vfs.FS { return lazyValues{fs} }} }},
		{"a value is collected while the log needs it", func() Bug { return Bug{Replica: raftlog.Faults{SweepLoggedValues: true}} }},
		{"a blob is collected before its attempt has ended", func() Bug { return changingWrites(withEndedWriter) }},
		{"a blob is collected while a run names it", func() Bug { return Bug{Leader: searchingOnePartition} }},
		{"applied index outside the batch", func() Bug { return Bug{Crashed: keepApplied} }},
		{"a replica from a backup that votes", func() Bug { return Bug{Backup: true, Replica: raftlog.Faults{TrustOldDisks: true}} }},
		{"messages recorded as received before they are stored", func() Bug { return Bug{Leader: (&hastyLanes{sent: map[lane]uint64{}}).plant} }},
		{"messages deleted when they are sent", func() Bug { return Bug{Leader: func(c *leader.Config) { c.Transport = hastyTransport{c.Transport} }} }},
		{"locks kept on terminate", func() Bug { return losing(unlockOfTerminated) }},
		{"an entity's reply is lost", func() Bug { return losing(someReplies) }},
		{"operations run on code that does not fit", func() Bug { return Bug{Leader: func(c *leader.Config) { c.Entities = anyCode{c.Entities} }} }},
		{"the release of a place is lost", func() Bug { return forging(loseSomeReleases) }},
		{"a place is granted twice", func() Bug { return forging(grantTakenPlaces) }},
		{"a new leader forgets the windows of limiters", forgettingWindows},
		{"a permit is used twice", func() Bug { return Bug{Leader: func(c *leader.Config) { c.Permits = doubledPermits{c.Permits} }} }},
		{"a retraction is forgotten", func() Bug { return changingWrites(withoutRetractions) }},
		{"no read check", func() Bug { return inLog(func(l leader.Log) leader.Log { return uncheckedLog{l} }) }},
		{"an install that wipes acknowledged entries", func() Bug { return Bug{Replica: raftlog.Faults{WipeOnInstall: true}} }},
		{"a new leader goes by its own clock", func() Bug { return inLog(func(l leader.Log) leader.Log { return changedLog{l, withoutClock} }) }},
		{"a read of entries that are not committed", func() Bug { return inLog(func(l leader.Log) leader.Log { return newDirtyLog(l, false) }) }},
		{"a row of a list is missing", func() Bug { return losingWrites(someListed) }},
		{"a count of a list is not written", func() Bug { return losingWrites(someTallies) }},
		{"a purge leaves an answer", func() Bug { return losingWrites(deletedAnswers) }},
		{"a rewind that runs a successful activity again", func() Bug { return losingWrites(keptResults) }},
		{"a rewind that compares encoded inputs", func() Bug { return Bug{Leader: func(c *leader.Config) { c.Executor = blindExecutor{c.Executor} }} }},
		{"leaders that ignore a pause", func() Bug { return Bug{Leader: func(c *leader.Config) { c.Paused = nil }} }},
		{"a restore keeps a message that its receiver had recorded", func() Bug { return Bug{Restore: keepRecordedMessages} }},
		{"a wake-up of a schedule is not recorded", func() Bug { return losingWrites(wakeUps) }},
		{"a stale execution in a worker's memory", func() Bug { return Bug{GoWorker: plantStaleCopies} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			for i := range *plantedSeeds {
				o := options(1)
				o.Seed, o.Life, o.Problems, o.Bug = uint64(i+1), 5*time.Minute, 1, c.bug()
				if o.Bug.GoWorker != nil {
					o.Placement = []Placement{InBoth, InGoWorkers}[o.Seed%2]
				}
				problems := problemsOf(t, o)
				if len(problems) == 0 {
					continue
				}
				t.Logf("caught with seed %d: %.500s", o.Seed, problems[0])
				o.Bug = Bug{}
				control, _ := controls.LoadOrStore([2]any{o.Seed, o.Placement}, sync.OnceValue(func() []string { return problemsOf(t, o) }))
				if problems := control.(func() []string)(); len(problems) > 0 {
					t.Errorf("the seed also fails without the bug: %s", problems[0])
				}
				return
			}
			t.Errorf("the simulation did not detect the bug with %d seeds", *plantedSeeds)
		})
	}
}

func problemsOf(t *testing.T, o Options) (problems []string) {
	synctest.Test(t, func(*testing.T) { problems = Run(o).Problems })
	return problems
}
