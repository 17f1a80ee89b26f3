package leader

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Something happens to a large run while the pages of its rewind are written.
func TestLargeRewindGivesWay(t *testing.T) {
	replace := &startCommand{StartRequest: api.StartRequest{Instance: ref("a"), Name: "small", Execution: "y"}}
	replace.Reuse = api.ReusePolicy{history.Failed: api.ReuseReplace}
	for name, c := range map[string]struct {
		meanwhile command
		want      error
		earlier   int // -1: the run is gone
	}{
		"tagged":   {&tagCommand{Set: map[string]string{"k": "v"}}, nil, 1},
		"purged":   {&purgeCommand{}, api.ErrNotFound, -1},
		"replaced": {replace, api.ErrReplaced, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSmallNode(t)
				n.loop.cfg.Executor, n.loop.readers.ctx = &echoAndFail{}, t.Context()
				n.settle(n.start("a", "echo"))
				n.must(n.raise("a", "data", 3<<20))
				count := func(table partition.Table) (rows int) {
					from, to := partition.TableRange(7, table)
					n.must(n.loop.state.Applied.Scan(from, to, func(_, _ []byte) bool { rows++; return true }))
					return rows
				}
				step := func(inputs ...input) {
					synctest.Wait()
					n.loop.taken = append(append(n.loop.taken, inputs...), n.episodes()...)
					_, err := n.loop.step()
					n.must(err)
				}
				rewind := &request{instance: ref("a"), run: "x-a", command: &rewindCommand{}, done: make(chan outcome, 1)}
				for step(rewind); count(partition.TableInbox) == 0; step() {
				}
				other := n.start("b", "small")
				for step(other); len(other.done) == 0; step() {
				}
				if len(rewind.done) > 0 || count(partition.TableUnfinished) == 0 {
					t.Fatalf("another run has waited for the rewind: %d answers, %d markers", len(rewind.done), count(partition.TableUnfinished))
				}
				change := &request{instance: ref("a"), command: c.meanwhile, done: make(chan outcome, 1)}
				for step(change); len(rewind.done) == 0 || len(change.done) == 0; step() {
				}
				for range 3 { // the rewind gives its memory back, and the next turn gets it
					n.settle()
					synctest.Wait()
				}
				if err := (<-rewind.done).err; !errors.Is(err, c.want) || (<-change.done).err != nil {
					t.Errorf("the rewind has ended with %v, want %v", err, c.want)
				}
				if in, err := n.loop.readers.status(api.StatusRequest{Instance: ref("a")}); (err != nil) != (c.earlier < 0) || err == nil && len(in.Earlier) != c.earlier {
					t.Errorf("%d earlier executions, %v; want %d", len(in.Earlier), err, c.earlier)
				}
				bad, err := partition.Check(n.loop.state.Applied, 7)
				n.must(err)
				for _, v := range bad {
					if v.What != "has not ended and waits for nothing" { // this executor names no events
						t.Error(v)
					}
				}
				n.expect("markers", count(partition.TableUnfinished), 0)
				n.expect("memory in use", n.budget.Replays.Used(), int64(0))
			})
		})
	}
}
