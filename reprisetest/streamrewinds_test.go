//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// bindFailsOnce binds an activity that takes a simulated second, and fails until a rewind repeats it.
func bindFailsOnce(r *reprise.Registry) reprise.Activity[reprise.None, reprise.None] {
	var failed atomic.Bool
	a := reprise.NewActivity[reprise.None, reprise.None]("fails-once")
	reprise.Bind(r, a, reprise.NoOutput(func(context.Context, reprise.None) error {
		time.Sleep(time.Second) // simulated; an activity beside it writes its items meanwhile
		if failed.Swap(true) {
			return nil
		}
		return errStutter
	}))
	return a
}

// The success arrives during the episode that cancels the call and fails. The rewind uses that result.
func TestKeptResultKeepsItsItems(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r, failing := reprise.NewRegistry(), make(chan struct{})
		sibling := bindFailsOnce(r)
		linger := reprise.NewActivity[reprise.None, reprise.None]("linger", reprise.Local())
		reprise.Bind(r, linger, reprise.NoOutput(func(context.Context, reprise.None) error {
			close(failing)
			time.Sleep(time.Millisecond) // simulated; too short for the result to be stored in the inbox
			return nil
		}))
		var runs atomic.Int32
		reprise.Bind(r, speak, reprise.NoOutput(func(ctx context.Context, _ reprise.None) error {
			runs.Add(1)
			err := sayAll(ctx, spoken, "abc")
			<-failing
			return err
		}))
		reprise.Bind(r, speaking, reprise.NoOutput(func(o *reprise.Orchestration, in reprise.None) error {
			return o.Scope(func(o *reprise.Orchestration) error {
				speech := speak.Start(o, in)
				if _, err := sibling.Call(o, in); err != nil {
					_, other := linger.Call(o, in)
					return errors.Join(err, other)
				}
				_, err := speech.Await(o)
				return err
			})
		}))
		c := start(t, r).Client()
		if _, _, err := listen(t, c); err == nil {
			t.Fatal("the orchestration has not failed")
		}
		if err := c.RewindWith(t.Context(), "talk", decide(history.Ignore, linger.Name())); err != nil {
			t.Fatal(err)
		}
		left := ""
		for item, err := range client.Read(t.Context(), c, "talk", spoken, client.FinalOnly()) {
			if err != nil {
				t.Fatal(err)
			}
			left += item.Value
		}
		if left != "abc" || runs.Load() != 1 {
			t.Errorf("after %d runs, %q is left", runs.Load(), left)
		}
	})
}

func TestReadOfAChildOutlivesTheRewindOfItsParent(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		const pages = 4
		r := reprise.NewRegistry()
		last, child := bindFailsOnce(r), reprise.NewOrchestrator[reprise.None, reprise.None]("child")
		reprise.Bind(r, child, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
			for range pages {
				if err := spoken.Publish(o, strings.Repeat("x", 40<<10)); err != nil {
					return in, err
				}
			}
			return last.Call(o, in)
		})
		reprise.Bind(r, speaking, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
			return child.Call(o, in, reprise.ChildID("child"))
		})
		c := start(t, r).Client()
		if _, _, err := listen(t, c); err == nil {
			t.Fatal("the orchestration has not failed")
		}
		read := 0
		for _, err := range client.Read(t.Context(), c, "child", spoken) {
			if read++; err == nil && read == 1 {
				if err = c.Rewind(t.Context(), "talk", "repaired"); err == nil {
					_, err = c.Wait(t.Context(), "talk")
				}
			}
			if err != nil {
				t.Fatalf("item %d: %v", read, err)
			}
		}
		if read != pages {
			t.Errorf("%d items came", read)
		}
	})
}

// Only the run of a child changes in a rewind. For other instances, a cursor that fits does not excuse the wrong run.
func TestOldHandleDoesNotReadItsSuccessor(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, speaking, reprise.NoOutput(func(o *reprise.Orchestration, _ reprise.None) error { return spoken.Publish(o, "a") }))
		c := start(t, r).Client()
		var handles [2]client.Handle[reprise.None]
		for i := range handles {
			var err error
			if handles[i], err = client.Run(t.Context(), c, speaking, reprise.None{}, client.WithID("talk"), client.ReplaceExisting(history.Completed)); err == nil {
				_, err = handles[i].Result(t.Context())
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		var got error
		for item, err := range client.Read(t.Context(), handles[1].Client(), "talk", spoken) {
			if err != nil {
				t.Fatal(err)
			}
			for _, err := range client.Read(t.Context(), handles[0].Client(), "talk", spoken, client.After(item.Cursor)) {
				got = err
			}
		}
		if !errors.Is(got, client.ErrReplaced) {
			t.Errorf("got %v", got)
		}
	})
}
