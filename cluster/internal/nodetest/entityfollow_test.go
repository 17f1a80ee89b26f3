//go:build long

package nodetest

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

var (
	foreman   = reprise.NewEntity[map[history.InstanceID][]string]("foreman")
	employ    = reprise.NewOperation[shift, reprise.None](foreman, "employ")
	dismiss   = reprise.NewOperation[history.InstanceID, reprise.None](foreman, "dismiss")
	finished  = reprise.NewOperation[reprise.Outcome, reprise.None](foreman, "finished")
	shiftWork = reprise.NewOrchestrator[int, int]("shift-work")
	hire      = reprise.NewOrchestrator[shift, reprise.None]("hire")
)

// shift names the orchestrations from First on, Count of them.
type shift struct{ First, Count int }

// bindForeman binds the entity only on node a, so that leaders on other nodes run it there.
func bindForeman(r *reprise.Registry, node string) {
	reprise.Bind(r, shiftWork, workShift)
	reprise.Bind(r, hire, func(o *reprise.Orchestration, s shift) (reprise.None, error) {
		return employ.Call(o, foreman.Key("refused"), s)
	})
	if node != "a" {
		return
	}
	reprise.Bind(r, employ, func(e *reprise.EntityContext, _ *map[history.InstanceID][]string, s shift) (reprise.None, error) {
		for n := range s.Count {
			id := history.InstanceID(fmt.Sprint("job", s.First+n))
			if _, err := shiftWork.StartDetached(e, s.First+n, reprise.ChildID(id), reprise.TellEndTo(finished)); err != nil {
				return reprise.None{}, err
			}
		}
		return reprise.None{}, nil
	})
	reprise.Bind(r, dismiss, func(e *reprise.EntityContext, _ *map[history.InstanceID][]string, id history.InstanceID) (reprise.None, error) {
		return reprise.None{}, e.Cancel(id, "enough")
	})
	reprise.Bind(r, finished, func(_ *reprise.EntityContext, ends *map[history.InstanceID][]string, o reprise.Outcome) (reprise.None, error) {
		if *ends == nil {
			*ends = map[history.InstanceID][]string{}
		}
		end := o.Status.String()
		if o.Failure != nil && o.Failure.Type == history.FailureExists {
			end = "Exists"
		}
		(*ends)[o.Instance] = append((*ends)[o.Instance], end)
		return reprise.None{}, nil
	})
}

func workShift(o *reprise.Orchestration, n int) (int, error) {
	if n%10 == 9 { // until it is canceled
		_, err := item.Await(o)
		return 0, err
	}
	if _, err := work.Call(o, 20); err != nil {
		return 0, err
	}
	switch n % 10 {
	case 7:
		return 0, fmt.Errorf("job %d failed", n)
	case 5:
		return 0, shiftWork.ContinueAsNew(o, n+1)
	}
	return n, nil
}

// An entity is told the end of each orchestration that it has started, exactly once, through the deaths
// of nodes.
func TestEntityFollowsThroughCrashes(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindForeman
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
		const shifts, each = 5, 20
		for i := range shifts {
			boss := foreman.Key(fmt.Sprint(i)).ID()
			w.signal(w.nodes["a"], boss, "employ", shift{i * each, each}, requestNow("employ", i))
			for n := i*each + 9; n < (i+1)*each; n += 10 {
				w.signal(w.nodes["a"], boss, "dismiss", fmt.Sprint("job", n), requestNow("dismiss", n))
			}
			switch i {
			case 1:
				w.crash("b")
			case 3:
				w.start("b", 3)
				w.ready()
				w.crash("c")
			}
		}
		ends := func(e api.Entity) (got map[history.InstanceID][]string) {
			_ = json.Unmarshal(e.State, &got) // an entity without a state was told nothing
			return got
		}
		for i := range shifts {
			boss := foreman.Key(fmt.Sprint(i)).ID()
			want := map[history.InstanceID][]string{}
			for n := i * each; n < (i+1)*each; n++ {
				end := "Completed"
				switch n % 10 {
				case 7:
					end = "Failed"
				case 9:
					end = "Canceled"
				}
				want[history.InstanceID(fmt.Sprint("job", n))] = []string{end}
			}
			w.settled(w.nodes["a"], boss, func(e api.Entity) bool { return len(ends(e)) == each && e.Backlog == 0 })
			// An ID is in use, so nothing starts.
			first := history.InstanceID(fmt.Sprint("job", i*each))
			w.signal(w.nodes["a"], boss, "employ", shift{i * each, 1}, requestNow("again", i))
			want[first] = append(want[first], "Exists")
			e := w.settled(w.nodes["a"], boss, func(e api.Entity) bool { return len(ends(e)[first]) > 1 && e.Backlog == 0 })
			if got := ends(e); !maps.EqualFunc(got, want, slices.Equal) {
				t.Errorf("%s was told %v, want %v", boss, got, want)
			}
			got, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: entityRef(first)})
			if err != nil || got.Parent == nil || got.Parent.Instance != boss {
				t.Errorf("the parent of %s is %+v, %v", first, got.Parent, err)
			}
		}
	})
}
