//go:build long

package nodetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var (
	sketch = reprise.NewActivity[string, string]("sketch")
	room   = reprise.NewOrchestrator[string, string]("room")
	house  = reprise.NewOrchestrator[reprise.None, []string]("house")
)

// allowRepeats lets a fork run the later steps of its original again.
var allowRepeats = history.Undone("").AllowRepeats()

// bindHouse binds an orchestrator that makes IDs in all ways, before and after it sleeps for five minutes.
func bindHouse(r *reprise.Registry, _ string) {
	reprise.Bind(r, sketch, func(ctx context.Context, _ string) (string, error) { return reprise.Attempt(ctx).Key, nil })
	reprise.Bind(r, room, func(o *reprise.Orchestration, _ string) (string, error) { return string(o.InstanceID()), nil })
	reprise.Bind(r, house, func(o *reprise.Orchestration, _ reprise.None) (ids []string, err error) {
		add := func(id string, failed error) {
			ids, err = append(ids, id), errors.Join(err, failed)
		}
		half := func() {
			add(o.NewID(), nil)
			add(fmt.Sprint(o.Rand().Uint64()), nil)
			add(sketch.Call(o, ""))
			add(room.Call(o, ""))
			add(room.Call(o, "", reprise.ChildID(history.InstanceID(fmt.Sprint(o.InstanceID(), "-", len(ids))))))
		}
		half()
		if err := o.Sleep(5 * time.Minute); err != nil {
			return nil, err
		}
		half()
		return ids, err
	})
}

// Forks begin at one place of a history while a node dies. What was before that place is the same in all of
// them, and everything that comes after it is their own. A repeated request makes no second fork.
func TestForkThroughACrash(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, c *testCluster) {
		c.bind = bindHouse
		c.three()
		a := c.nodes["a"]
		if _, err := a.StartInstance(c.within(time.Minute), startOf("house", "original", nil)); err != nil {
			t.Fatal(err)
		}
		idsOf := func(id string) []string {
			ref := api.InstanceRef{Hub: "default", ID: history.InstanceID(id)}
			in, err := a.Wait(c.within(3*time.Hour), api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
			if err != nil || in.Status != history.Completed {
				t.Fatalf("%s is %v, parked %q, failure %+v: %v", id, in.Status, in.Parked, in.Failure, err)
			}
			var ids []string
			if err := json.Unmarshal(in.Output, &ids); err != nil || len(ids) != 10 {
				t.Fatalf("%s returned %s, %v", id, in.Output, err)
			}
			return ids
		}
		first := idsOf("original")
		fork := func(id string, event int64) (int64, error) {
			return a.Fork(c.within(time.Minute), cluster.AnewRequest{
				Instance: api.InstanceRef{Hub: "default", ID: "original"}, Undone: allowRepeats, Event: event, As: history.InstanceID(id),
				Execution: history.ExecutionID(fmt.Sprintf("%032x", id)), Identity: api.RequestIdentity{ID: "fork " + id, Sent: time.Now()},
			})
		}
		const forks, sleeps = 13, 13 // event 13 decides the timer, and event 14 begins the next episode
		for i := range forks {
			if event, err := fork(fmt.Sprint("fork-", i), sleeps+int64(i%2)); err != nil || event != sleeps {
				t.Fatalf("fork %d begins after event %d, %v", i, event, err)
			}
			if i == forks/2 {
				c.crash("b")
			}
		}
		seen := map[string]bool{}
		for _, id := range first[5:] {
			seen[id] = true
		}
		for i := range forks {
			ids := idsOf(fmt.Sprint("fork-", i))
			for at, id := range ids {
				if at < 5 && id != first[at] {
					t.Errorf("fork %d has the ID %s in its past, the original %s", i, id, first[at])
				}
				if at >= 5 && seen[id] {
					t.Errorf("fork %d has the ID %s, which exists", i, id)
				}
				seen[id] = true
			}
		}
		for event, want := range map[int64]error{0: api.ErrInvalid, 2: api.ErrNotForkable, 1000: api.ErrInvalid} {
			if _, err := fork("none", event); !errors.Is(err, want) {
				t.Errorf("fork at event %d: %v, want %v", event, err, want)
			}
		}
		if _, err := fork("original", sleeps); !errors.Is(err, api.ErrExists) {
			t.Errorf("a fork with the ID of the original: %v", err)
		}
	})
}

// A client repeats a request because it got no answer. Meanwhile, the original was purged.
func TestForkRepeatedAfterPurge(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		c.bind = bindHouse
		c.start("a", 1)
		c.ready()
		a, original := c.nodes["a"], startOf("house", "original", nil)
		if _, err := a.StartInstance(c.within(time.Minute), original); err != nil {
			t.Fatal(err)
		}
		if _, err := a.Wait(c.within(3*time.Hour), api.WaitRequest{Instance: original.Instance, Ended: true}); err != nil {
			t.Fatal(err)
		}
		const sleeps = 12
		req := cluster.AnewRequest{Instance: original.Instance, Undone: allowRepeats, Event: sleeps, As: "fork", Execution: "f", Identity: api.RequestIdentity{ID: "r", Sent: time.Now()}}
		if _, err := a.Fork(c.within(time.Minute), req); err != nil {
			t.Fatal(err)
		}
		if _, err := a.Purge(c.within(time.Minute), api.PurgeRequest{Instance: original.Instance}, false); err != nil {
			t.Fatal(err)
		}
		req.Execution = "f2"
		if event, err := a.Fork(c.within(time.Minute), req); event != sleeps || err != nil {
			t.Errorf("the same request again: event %d, %v", event, err)
		}
		req.As, req.Identity.ID = "other", "r2"
		if _, err := a.Fork(c.within(time.Minute), req); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("another request: %v", err)
		}
	})
}

// A fork starts the children again that the original waited for, under IDs that are not in its history.
// A recursive purge finds them, and leaves those of the original.
func TestPurgeFork(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		c.bind = bindHouse
		a := c.start("a", 1)
		c.ready()
		ref := func(id history.InstanceID) api.InstanceRef { return api.InstanceRef{Hub: "default", ID: id} }
		wait := func(id history.InstanceID) {
			if _, err := a.Wait(c.within(3*time.Hour), api.WaitRequest{Instance: ref(id), Ended: true}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := a.StartInstance(c.within(time.Minute), startOf("house", "original", nil)); err != nil {
			t.Fatal(err)
		}
		wait("original")
		for _, req := range []cluster.AnewRequest{
			{Instance: ref("original"), Undone: allowRepeats, Event: 7, As: "fork", Execution: "f"}, // it waits for the first of four children
			{Instance: ref("fork"), Undone: allowRepeats, Event: 13, As: "second", Execution: "s"},  // for the second one
		} {
			if _, err := a.Fork(c.within(time.Minute), req); err != nil {
				t.Fatal(err)
			}
			wait(req.As)
		}
		for _, tree := range []struct {
			id   history.InstanceID
			size int64
		}{{"second", 4}, {"fork", 5}, {"original", 5}} {
			if purged, err := a.Purge(c.within(time.Minute), api.PurgeRequest{Instance: ref(tree.id)}, true); err != nil || purged != tree.size {
				t.Errorf("%s: %d purged, want %d: %v", tree.id, purged, tree.size, err)
			}
		}
	})
}
