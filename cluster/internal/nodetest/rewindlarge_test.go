//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// A parent has children with large histories in several partitions. One of them is rewound alone while it waits, and the
// others with their parent, while a node dies. No step that has succeeded runs again.
func TestLargeRunsAreRewoundThroughACrash(t *testing.T) {
	const children, steps = 4, 40
	check, read := reprise.NewActivity[int, bool]("check"), reprise.NewActivity[int, string]("read")
	reader, library := reprise.NewOrchestrator[bool, int]("reader"), reprise.NewOrchestrator[reprise.None, []int]("library")
	var mended atomic.Bool
	var reads atomic.Int32
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, check, func(context.Context, int) (bool, error) { return mended.Load(), nil })
			reprise.Bind(r, read, func(context.Context, int) (string, error) {
				reads.Add(1)
				return strings.Repeat("x", 250<<10), nil
			})
			reprise.Bind(r, reader, func(o *reprise.Orchestration, waits bool) (sum int, _ error) {
				ok, err := check.Call(o, 0)
				for i := 0; i < steps && err == nil; i++ {
					var text string
					text, err = read.Call(o, i)
					sum += len(text)
				}
				if err == nil && !ok && waits {
					_, err = item.Await(o)
				} else if err == nil && !waits {
					_, err = assemble.Call(o, "cover")
				}
				return sum, err
			})
			reprise.Bind(r, assemble, func(context.Context, string) (string, error) {
				if !mended.Load() {
					return "", reprise.NewError("refused", "no cover")
				}
				return "", nil
			})
			reprise.Bind(r, library, func(o *reprise.Orchestration, _ reprise.None) (sums []int, err error) {
				var all []reprise.Future[int]
				for i := range children {
					all = append(all, reader.Start(o, false, reprise.ChildID(history.InstanceID(fmt.Sprint("child", i)))))
				}
				for _, f := range all {
					sum, failure := f.Await(o)
					sums, err = append(sums, sum), errors.Join(err, failure)
				}
				return sums, err
			})
		}
		w.three()
		parent, open := w.launch(w.nodes["a"], startOf("library", "parent", nil)), w.launch(w.nodes["a"], startOf("reader", "open", true))
		wait := func(ref api.InstanceRef, want history.Status) api.Instance {
			t.Helper()
			in, err := w.nodes["a"].Wait(w.within(2*time.Minute), api.WaitRequest{Instance: ref, Ended: true})
			if err != nil || in.Status != want {
				t.Fatalf("%s is %v with %+v, %v; want %v", ref, in.Status, in.Failure, err, want)
			}
			return w.status(w.nodes["a"], ref)
		}
		wait(parent, history.Failed)
		w.until("the other one waits", func() bool { return strings.Contains(fmt.Sprint(w.status(w.nodes["a"], open).Waiting), item.Name()) })
		mended.Store(true)
		for _, req := range []api.RewindRequest{{Instance: open, Guard: &history.Guard{From: "check"}}, {Instance: parent, Guard: decide(history.RunAgain, "reader")}} {
			if err := w.nodes["a"].Rewind(w.within(time.Minute), req); err != nil {
				t.Fatal(err)
			}
		}
		w.crash("b")
		wait(parent, history.Completed)
		for id, was := range map[history.InstanceID]history.Status{"open": history.Terminated, "child0": history.Failed, "child3": history.Failed} {
			in := wait(entityRef(id), history.Completed)
			if len(in.Earlier) != 1 || in.Earlier[0].Next != in.Execution {
				t.Fatalf("%s is %s, after %+v", id, in.Execution, in.Earlier)
			}
			old, err := w.nodes["c"].Status(t.Context(), api.StatusRequest{Instance: in.Ref, Execution: in.Earlier[0].ID, Payloads: true})
			if err != nil || old.Status != was || (old.Failure != nil) != (was == history.Failed) || old.Name != "reader" {
				t.Errorf("%s was %+v, %v; want %v", id, old, err, was)
			}
		}
		if n := reads.Load(); n != (children+1)*steps {
			t.Errorf("%d reads, want %d", n, (children+1)*steps)
		}
		w.backUp(w.nodes["a"]) // it checks all rows
	})
}
