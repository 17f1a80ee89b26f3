//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/thinfs"
)

// changeAll runs a job for all instances with a status, and returns how many it has changed.
func changeAll(w *testCluster, action history.Action, status history.Status) int64 {
	w.t.Helper()
	time.Sleep(time.Second) // a job changes instances that were created before it
	a, id := w.nodes["a"], fmt.Sprint(action, "-", status)
	_, err := a.StartJob(w.within(time.Minute), manage.JobRequest{
		ID: history.InstanceID(id), Execution: history.ExecutionID(id), Hub: "default", Filter: history.Filter{Status: []history.Status{status}},
		Change: history.Change{Action: action}, Confirmed: true, Identity: api.RequestIdentity{ID: id, Sent: time.Now()},
	})
	if err == nil {
		_, err = a.Wait(w.within(time.Minute), api.WaitRequest{Instance: api.InstanceRef{Hub: jobs.Hub, ID: history.InstanceID(id)}, Ended: true})
	}
	if err != nil {
		w.t.Fatalf("job %s: %v", id, err)
	}
	job, err := a.Job(w.within(time.Minute), "default", history.InstanceID(id))
	if err != nil || job.Done != job.Matched {
		w.t.Fatalf("job %s: %+v, %v", id, job, err)
	}
	return job.Done
}

func TestJobsCleanUpFullDisks(t *testing.T) {
	for _, free := range []uint64{diskLow, diskNone} {
		bubble(t, func(t *testing.T, w *testCluster) {
			names := []string{"a", "b", "c"}
			w.withDisks(names...)
			for _, name := range names {
				w.start(name, 3)
			}
			w.ready()
			for i := range 5 {
				w.launch(w.nodes["a"], startOf("list", fmt.Sprint("l", i), collection{Want: 1}))
			}
			w.setFree(free, names...)
			if ended, purged := changeAll(w, history.Terminate, history.Running), changeAll(w, history.Purge, history.Terminated); ended != 5 || purged != 5 {
				t.Errorf("with %d free bytes, %d runs were terminated and %d purged", free, ended, purged)
			}
		})
	}
}

// Clients fill a small disk quickly. The node refuses them in time, and accepts them again after a purge.
func TestPurgeFreesASmallDisk(t *testing.T) {
	for name, pause := range map[string]time.Duration{"quickly": 20 * time.Millisecond, "slowly": 2 * time.Second} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) { fillAndPurge(t, w, pause) })
		})
	}
}

func fillAndPurge(t *testing.T, w *testCluster, pause time.Duration) {
	const diskBytes, inputBytes = 256 << 20, 1 << 20
	disk, keep := thinfs.Memory(diskBytes), reprise.NewOrchestrator[[]byte, int]("keep")
	w.bind = func(r *reprise.Registry, _ string) {
		reprise.Bind(r, keep, func(_ *reprise.Orchestration, data []byte) (int, error) { return len(data), nil })
	}
	w.configure = func(c *cluster.Config) {
		c.Partitions, c.FS = 1, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind != errorfs.OpFileWrite && op.Kind != errorfs.OpFileWriteAt {
				return nil
			}
			u, err := disk.GetDiskUsage("")
			if err == nil && u.AvailBytes == 0 {
				t.Errorf("no space to write %s", op.Path)
				err = syscall.ENOSPC
			}
			return err
		}))
	}
	a := w.start("a", 1)
	w.ready()
	started, data, random := 0, make([]byte, inputBytes*3/4), rand.NewChaCha8([32]byte{})
	// fill starts runs until one is refused, and returns their number.
	fill := func(atMost int) (n int) {
		for ; n < atMost; n++ {
			_, _ = random.Read(data) // never fails
			started++
			_, err := a.StartInstance(w.within(time.Minute), startOf(keep.Name(), fmt.Sprint("k", started), data))
			if errors.Is(err, api.ErrNoSpace) {
				break
			} else if err != nil {
				t.Fatalf("start %d: %v", started, err)
			}
			time.Sleep(pause) // simulated; it sets how fast the disk fills
		}
		return n
	}
	stored := 0
	for n := 1; n > 0; stored += n {
		n = fill(diskBytes / inputBytes)
		time.Sleep(time.Minute) // the node frees what it can
	}
	before := valueFileBytes(a)
	if purged := changeAll(w, history.Purge, history.Completed); purged != int64(stored) || stored*inputBytes < diskBytes/4 {
		t.Errorf("the disk took %d runs, and %d were purged", stored, purged)
	}
	time.Sleep(time.Minute) // likewise
	if after := valueFileBytes(a); before < diskBytes/4 || after > before/8 {
		t.Errorf("the files of values had %d bytes before the purge, and have %d", before, after)
	}
	if u, err := disk.GetDiskUsage(""); err != nil || fill(10) != 10 {
		t.Errorf("after the purge of %d runs, starts are refused with %+v, %v", stored, u, err)
	} else {
		t.Logf("after the purge of %d runs: %+v", stored, u)
	}
}
