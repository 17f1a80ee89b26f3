//go:build long

package nodetest

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
)

// worker starts a Go worker with the code of a release, which also binds "read", and a "delete" that leaves a state.
func (d *diaries) worker(program, release string) *testGoWorker {
	r := reprise.NewRegistry()
	(&diaries{release: map[string]string{"": release}}).bindRelease(r, "")
	if release == "v1" {
		bindDiary(r, "read", func(*diaryV1, int) {})
		bindDiary(r, "delete", func(s *diaryV1, _ int) { s.Lines = nil })
	}
	return d.goWorker(program, "a", r, func(c *goworker.Config) { c.Program = program })
}

func (d *diaries) hasStars(id history.InstanceID, stars, waiting int, lines ...string) {
	d.t.Helper()
	if got := d.has(id, waiting, lines...).Stars; got != stars {
		d.t.Fatalf("%s has %d stars, want %d", id, got, stars)
	}
}

func TestFieldsWaitForTheWorkerThatKnowsThem(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d := newDiaries(w, "none", "none", "none").begin()
		id, idle := d.ledBy("c"), history.InstanceID(w.idLedBy("b", "@diary@idle"))
		d.worker("1", "v1")
		newer := d.worker("2", "v2")
		d.send(id, "star 1")
		d.send(idle, "star 1")
		d.has(id, 0, "star 1")
		newer.stop()
		d.send(id, "read 0", "write 2")
		d.hasStars(id, 1, 1, "star 1")
		w.namesField(entityRef(id), "Stars", "purge")
		newer = d.worker("2", "v2")
		d.hasStars(id, 1, 0, "star 1", "write 2")

		newer.stop()
		d.send(id, "write 3")
		d.send(idle, "write 2")
		w.crash("c")
		pass(11 * time.Minute) // no time ends the wait
		d.hasStars(id, 1, 1, "star 1", "write 2")
		d.hasStars(idle, 1, 1, "star 1")
		d.worker("2", "v2")
		d.hasStars(id, 1, 0, "star 1", "write 2", "write 3")
		d.hasStars(idle, 1, 0, "star 1", "write 2")
	})
}

func TestFieldsWaitForTheNodeThatKnowsThem(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d := newDiaries(w, "v1", "v1", "v1").begin()
		id, deleted := d.ledBy("a"), history.EntityID("diary", "deleted")
		d.send(id, "write 1")
		d.deploy("v2", "c")
		d.send(id, "star 2")
		d.send(deleted, "star 1")
		d.has(id, 0, "write 1", "star 2")
		d.deploy("v1", "a", "b", "c") // only the disks remember the newer release
		d.send(id, "write 3")
		d.send(deleted, "delete 0")
		pass(time.Minute)
		d.has(deleted, 0)
		d.hasStars(id, 1, 1, "write 1", "star 2")
		d.deploy("v2", "b")
		d.hasStars(id, 1, 0, "write 1", "star 2", "write 3")
	})
}

func TestANewerReleaseKeepsAFieldThatItDoesNotName(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d, id := newDiaries(w, "none", "none", "none"), history.EntityID("diary", "a")
		w.start("a", 1)
		w.ready()
		first := d.worker("1", "v2")
		d.send(id, "star 1")
		d.has(id, 0, "star 1")
		d.worker("2", "v1")
		d.send(id, "write 2")
		d.hasStars(id, 1, 0, "star 1", "write 2")
		first.stop()
		d.worker("3", "v2").stop() // a rollback of a later release, which has not written this state
		d.send(id, "write 3")
		d.hasStars(id, 1, 1, "star 1", "write 2")
	})
}

func TestFieldsAreNotDroppedUnseen(t *testing.T) {
	for _, c := range []struct {
		name, before, after string
		stars               int
		restore             bool
	}{
		{"a zero value", "write 1", "write 2", 0, false},
		{"a delete that leaves a state", "star 1", "delete 2", 1, false},
		{"a restored cluster", "star 1", "write 2", 1, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				d, id := newDiaries(w, "none", "none", "none"), history.EntityID("diary", "a")
				w.start("a", 1)
				w.ready()
				d.worker("1", "v1").stop()
				newer := d.worker("2", "v2")
				d.send(id, c.before)
				d.has(id, 0, c.before)
				newer.stop()
				if c.restore {
					backup, _, _ := w.backUp(w.nodes["a"])
					w.crash("a")
					time.Sleep(2 * testDeathDelay) // until nobody remembers it
					w.restore("a", backup)
				}
				d.worker("1", "v1")
				d.send(id, c.after)
				d.hasStars(id, c.stars, 1, c.before)
				d.worker("2", "v2")
				d.hasStars(id, c.stars, 0, c.before, c.after)
			})
		})
	}
}

// After an upgrade from release 0.4, entities are older than all that nodes know of releases.
func TestTheFirstReleasesKeepEachOthersFields(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d, id := newDiaries(w, "none", "none", "none"), history.EntityID("diary", "a")
		w.start("a", 1)
		w.ready()
		d.send(id, "star 1")
		d.has(id, 1)
		newer := d.worker("2", "v2")
		d.worker("1", "v1")
		d.has(id, 0, "star 1")
		newer.stop()
		d.send(id, "write 2")
		d.hasStars(id, 1, 1, "star 1")
	})
}

func TestFieldsSurviveTheRollbackOfTheOnlyNode(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d, id := newDiaries(w, "v1", "v1", "v1"), history.EntityID("diary", "a")
		for _, step := range [][2]string{{"v1", "write 1"}, {"v2", "star 2"}, {"v1", "write 3"}} {
			if d.release["a"] = step[0]; w.nodes["a"] != nil {
				w.crash("a")
			}
			w.start("a", 1)
			w.ready()
			d.send(id, step[1])
		}
		d.hasStars(id, 1, 1, "write 1", "star 2")
	})
}

func TestANewBuildOfOldCodeKeepsFields(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d, id := newDiaries(w, "none", "none", "none"), history.EntityID("diary", "a")
		w.start("a", 1)
		w.ready()
		d.worker("1", "v1").stop()
		newer := d.worker("2", "v2")
		d.send(id, "star 1")
		d.has(id, 0, "star 1")
		newer.stop()
		d.worker("1 with a hotfix", "v1")
		d.send(id, "write 2")
		d.hasStars(id, 1, 1, "star 1")
	})
}
