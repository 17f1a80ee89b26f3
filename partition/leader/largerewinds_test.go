package leader

import (
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/partition"
)

// A change that comes just before a staged rewind counts. The rewind leaves no marker, and gives its memory back.
func TestLargeRewindLeavesNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSmallNode(t)
		n.loop.cfg.Executor, n.loop.readers.ctx = &echoAndFail{}, t.Context()
		n.settle(n.start("a", "echo"))
		n.must(n.raise("a", "data", 3<<20))
		tag := &request{instance: ref("a"), command: &tagCommand{Set: map[string]string{"k": "v"}}, done: make(chan outcome, 1)}
		rewind := &request{instance: ref("a"), run: "x-a", command: &rewindCommand{}, done: make(chan outcome, 1)}
		n.settle(tag, rewind)
		n.must((<-tag.done).err)
		n.must((<-rewind.done).err)
		in, err := n.loop.readers.status(api.StatusRequest{Instance: ref("a")})
		n.must(err)
		n.expect("earlier executions", len(in.Earlier), 1)
		n.expect("tag", in.Tags["k"], "v")
		bad, err := partition.Check(n.loop.state.Applied, 7)
		n.must(err)
		for _, v := range bad {
			if v.What != "has not ended and waits for nothing" { // this executor names no events
				t.Error(v)
			}
		}
		from, to := partition.TableRange(7, partition.TableUnfinished)
		n.must(n.loop.state.Applied.Scan(from, to, func(key, _ []byte) bool {
			t.Errorf("the marker %q is left", key)
			return true
		}))
		n.expect("memory in use", n.budget.Replays.Used(), int64(0))
	})
}
