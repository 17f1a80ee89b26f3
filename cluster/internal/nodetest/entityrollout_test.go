//go:build long

package nodetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The releases of a service with the entity "diary". Its state lists the operations that it has run.
type (
	diaryV1 struct{ Lines []string }
	diaryV2 struct {
		Lines []string
		Stars int
	}
	// diaryV3 has removed the stars on purpose.
	diaryV3 struct {
		_     struct{} `reprise:"ignore=Stars"`
		Lines []string
	}
	diaryBroken struct{ Lines int }
)

// diaryCall is the input of an orchestration that calls operations of a diary, and returns their errors.
type diaryCall struct {
	Key        string
	Operations []string
	Locked     bool
}

var callDiary = reprise.NewOrchestrator[diaryCall, []string]("call-diary")

// diaries is a cluster whose nodes have different releases of that service.
type diaries struct {
	*testCluster
	release   map[string]string // by node
	preflight bool
	wait      time.Duration
	sent      int
}

func newDiaries(w *testCluster, a, b, c string) *diaries {
	d := &diaries{testCluster: w, release: map[string]string{"a": a, "b": b, "c": c}}
	w.bind = d.bindRelease
	w.configure = func(c *cluster.Config) {
		c.Program, c.Preflight, c.OperationWait = d.release[c.Name], d.preflight, d.wait
	}
	return d
}

func (d *diaries) begin() *diaries {
	for _, node := range []string{"a", "b", "c"} {
		d.start(node, 3)
	}
	d.ready()
	d.eventually(d.nodes["a"], "all nodes lead", spreadAsPreferred)
	return d
}

func bindDiary[State, In any](r *reprise.Registry, name string, fn func(*State, In)) {
	reprise.Bind(r, reprise.NewOperation[In, reprise.None](reprise.NewEntity[State]("diary"), name),
		func(_ *reprise.EntityContext, s *State, in In) (reprise.None, error) {
			fn(s, in)
			return reprise.None{}, nil
		})
}

func (d *diaries) bindRelease(r *reprise.Registry, node string) {
	switch d.release[node] {
	case "v1":
		bindDiary(r, "write", func(s *diaryV1, n int) { s.Lines = append(s.Lines, fmt.Sprint("write ", n)) })
		bindDiary(r, "erase", func(s *diaryV1, n int) { s.Lines = append(s.Lines, fmt.Sprint("erase ", n)) })
	case "v1 without stars": // it says that it drops them
		bindDiary(r, "write", func(s *diaryV3, n int) { s.Lines = append(s.Lines, fmt.Sprint("write ", n)) })
		bindDiary(r, "erase", func(s *diaryV3, n int) { s.Lines = append(s.Lines, fmt.Sprint("erase ", n)) })
	case "v2": // it drops "erase", adds "star" and "delete", and writes decimals too
		bindDiary(r, "write", func(s *diaryV2, n float64) { s.Lines = append(s.Lines, fmt.Sprint("write ", n)) })
		bindDiary(r, "star", func(s *diaryV2, n int) { s.Lines, s.Stars = append(s.Lines, fmt.Sprint("star ", n)), s.Stars+1 })
		bindDiary(r, "delete", func(s *diaryV2, n int) { s.Lines = append(s.Lines, fmt.Sprint("delete ", n)) })
	case "broken":
		bindDiary(r, "write", func(s *diaryBroken, _ int) { s.Lines++ })
	}
	diary := reprise.NewEntity[diaryV1]("diary")
	reprise.Bind(r, callDiary, func(o *reprise.Orchestration, c diaryCall) (outcomes []string, err error) {
		each := func(call func(reprise.Operation[diaryV1, int, reprise.None], int) (reprise.None, error)) {
			for i, name := range c.Operations {
				_, err := call(reprise.NewOperation[int, reprise.None](diary, name), i)
				outcomes = append(outcomes, fmt.Sprint(err == nil, errors.Is(err, reprise.ErrNoOperation)))
			}
		}
		ref := diary.Key(c.Key)
		if !c.Locked {
			each(func(p reprise.Operation[diaryV1, int, reprise.None], i int) (reprise.None, error) {
				return p.Call(o, ref, i)
			})
			return outcomes, nil
		}
		err = reprise.Critical(o, reprise.Lock(ref), func(s *reprise.Section) error {
			each(func(p reprise.Operation[diaryV1, int, reprise.None], i int) (reprise.None, error) {
				return reprise.Do(s, ref, p, i)
			})
			return nil
		})
		return outcomes, err
	})
}

// deploy restarts nodes with a release, all at the same time.
func (d *diaries) deploy(release string, nodes ...string) {
	for _, node := range nodes {
		d.crash(node)
	}
	for _, node := range nodes {
		d.release[node] = release
		d.start(node, 3)
	}
	d.ready()
	time.Sleep(5 * time.Second) // of the bubble's time, as all waits in this file
}

func (d *diaries) ledBy(node string) history.InstanceID {
	return history.InstanceID(d.idLedBy(node, "@diary@"))
}

// send signals operations such as "write 1".
func (d *diaries) send(id history.InstanceID, lines ...string) {
	d.t.Helper()
	for _, line := range lines {
		operation, input, _ := strings.Cut(line, " ")
		d.sent++
		d.signal(d.nodes["a"], id, operation, json.RawMessage(input), requestNow("diary", d.sent))
	}
}

// has fails unless a diary has these lines after two seconds, and so many operations wait.
func (d *diaries) has(id history.InstanceID, waiting int, lines ...string) (state diaryV2) {
	d.t.Helper()
	time.Sleep(2 * time.Second) // of simulated time, in which all that can run has run
	e, err := d.nodes["a"].Entity(d.within(time.Minute), api.EntityStatusRequest{Entity: entityRef(id), State: true})
	if err == nil && e.Exists {
		err = json.Unmarshal(e.State, &state)
	}
	if err != nil || !slices.Equal(state.Lines, lines) || e.Backlog != waiting {
		d.t.Fatalf("%s has %q and %d that wait, want %q and %d; %v, causes %v", id, state.Lines, e.Backlog, lines, waiting, err, e.Causes)
	}
	return state
}

// explains fails unless "why", "entity" and "now" name the wait of an entity.
func (d *diaries) explains(id history.InstanceID, state history.CauseState, reason, advice, title string) {
	d.t.Helper()
	a, err := d.nodes["b"].Why(d.within(time.Minute), entityRef(id))
	if err != nil || len(a.Chain) == 0 || a.Chain[len(a.Chain)-1].Cause.State != state || !strings.Contains(a.String(), reason) || !strings.Contains(fmt.Sprint(a.Advice), advice) {
		d.t.Errorf("why %s: %+v, %v", id, a.Chain, err)
	}
	if e, err := d.nodes["b"].DescribeEntity(d.within(time.Minute), entityRef(id)); err != nil || !strings.Contains(e.Parked, reason) {
		d.t.Errorf("%s is parked for %q, %v", id, e.Parked, err)
	}
	o, err := d.nodes["b"].Overview(d.within(time.Minute), history.DefaultTaskHub)
	if err != nil || !slices.ContainsFunc(o.Troubles, func(t history.Trouble) bool { return t.Title == title && strings.Contains(t.Detail, reason) }) {
		d.t.Errorf("troubles: %+v, %v", o.Troubles, err)
	}
}

func TestOperationsGoToNodesThatFit(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d := newDiaries(w, "v1", "none", "v2").begin()
		lines := []string{"write 1", "star 2", "write 3", "erase 4", "write 5.5", "delete 6", "star 7", "write 8"}
		ids := map[string]history.InstanceID{}
		for _, node := range []string{"a", "b", "c"} {
			id := d.ledBy(node)
			ids[node] = id
			d.send(id, lines[:3]...)
			if stars := d.has(id, 0, lines[:3]...).Stars; stars != 1 {
				t.Errorf("%s has %d stars: the old release has dropped the field", id, stars)
			}
			d.send(id, slices.Insert(slices.Clone(lines[3:]), 1, `write "for no release"`)...)
			d.has(id, 6, lines[:3]...) // the only release with "erase" would drop the stars
		}
		d.deploy("v1 without stars", "a")
		for node, id := range ids {
			d.has(id, 0, lines...)

			key := "locked-" + node
			in := w.run(w.nodes["a"], w.nodes["b"], startOf(callDiary.Name(), key, diaryCall{key, []string{"erase", "star"}, true}))
			if got := string(in.Output); got != `["true false","true false"]` {
				t.Errorf("outcomes in a critical section: %s", got)
			}
			d.has(history.EntityID("diary", key), 0, "erase 0", "star 1")
		}
	})
}

func TestOperationsWaitForTheirRelease(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d := newDiaries(w, "v1 without stars", "v1", "v1").begin()
		id, other := d.ledBy("a"), history.EntityID("diary", "other")
		lines := []string{"write 1", "star 2", "erase 3", "star 4", "write 5"} // those that wait will be in one batch
		d.send(id, lines...)
		d.has(id, 4, "write 1")
		d.explains(id, history.CodeLacksOperation, `no node binds operation "star"; the operation fails at 2000-01-01T00:10:`, "Deploy a node",
			`entity "diary" has an operation that no node can run`)
		d.send(other, "write 1")
		d.has(other, 0, "write 1")
		call := startOf(callDiary.Name(), "caller", diaryCall{"called", []string{"star"}, true})
		w.launch(w.nodes["a"], call)

		d.deploy("v2", "c")
		d.has(id, 0, lines...)
		if in := w.status(w.nodes["a"], call.Instance); in.Status != history.Completed {
			t.Errorf("the caller is %v, and waits for %q", in.Status, in.Waiting)
		}
		d.has("@diary@called", 0, "star 0")
	})
}

func TestUnboundOperationsFailAfterOneWait(t *testing.T) {
	dose.FullOnly(t, "three nodes run for more than two minutes of simulated time")
	bubble(t, func(t *testing.T, w *testCluster) {
		d := newDiaries(w, "v1", "v1", "v1")
		d.wait = time.Minute
		d.begin()
		id, began := d.ledBy("c"), time.Now()
		until := func(seconds time.Duration) { time.Sleep(time.Until(began.Add(seconds * time.Second))) } // in simulated time
		call := startOf(callDiary.Name(), "caller", diaryCall{"called", []string{"wirte", "write"}, false})
		w.launch(w.nodes["a"], call)
		for i := range 100 {
			d.send(id, "wirte "+strconv.Itoa(i))
		}
		d.send(id, "write 1")
		until(20)
		d.send(id, "wirte 100", "write 2")
		w.crash("c")

		until(55)
		d.has(id, 103)
		until(62)
		d.has(id, 2, "write 1") // the new leader has not begun the wait again, and the late signal has its own minute
		until(82)
		d.has(id, 0, "write 1", "write 2")
		e, err := w.nodes["b"].DescribeEntity(w.within(time.Minute), entityRef(id))
		if err != nil || e.FailedCount != 101 || e.Parked != "" || e.Failed[0].Operation != "wirte" || string(e.Failed[0].Input) != "100" {
			t.Errorf("failed signals: %+v, %v", e, err)
		}
		in, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: call.Instance, Payloads: true})
		if err != nil || string(in.Output) != `["false true","true false"]` {
			t.Errorf("the caller is %v with %s, %v", in.Status, in.Output, err)
		}

		d.send(id, "wirte 101") // an earlier wait does not shorten this one
		until(135)
		d.has(id, 1, "write 1", "write 2")
	})
}

func TestUndecodableStateParksTheEntity(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d := newDiaries(w, "v1", "v1", "v1")
		d.wait = 10 * time.Second
		d.begin()
		kept, purged, deleted := d.ledBy("a"), history.EntityID("diary", "purged"), history.EntityID("diary", "deleted")
		for _, id := range []history.InstanceID{kept, purged, deleted} {
			d.send(id, "write 1")
		}
		d.deploy("broken", "a", "b")
		d.send(kept, `write "for no release"`, "write 2") // c decodes the state, so a bad input must not park the entity
		d.has(kept, 0, "write 1", "write 2")

		d.deploy("broken", "c")
		d.send(kept, "write 3", "write 4")
		d.send(purged, "write 2", "delete 0")
		d.send(deleted, "delete 0")
		time.Sleep(30 * time.Second) // of simulated time: the operations must still wait after some tries
		d.has(kept, 2, "write 1", "write 2")
		d.has(deleted, 0)
		d.explains(kept, history.CodeStateMismatch, `no node can decode the state of entity "diary": decode nodetest.diaryBroken`, "purge",
			`entity "diary" has a state that no node can decode`)
		if p, err := w.nodes["b"].Preview(w.within(time.Minute), entityRef(purged), history.Change{Action: history.Purge}); err != nil || p.Refusal != "" || len(p.Consequences) != 2 {
			t.Errorf("the preview of a purge that deletes the state is %+v, %v", p, err)
		}
		if n, err := w.nodes["b"].Purge(w.within(time.Minute), api.PurgeRequest{Instance: entityRef(purged), Identity: requestNow("purge")}, false); n != 1 || err != nil {
			t.Errorf("purged %d, %v", n, err)
		}
		d.has(purged, 0)

		d.deploy("v1", "b")
		d.has(kept, 0, "write 1", "write 2", "write 3", "write 4")
	})
}

// outageCodec decodes nothing while the service that has its keys is down.
type outageCodec struct {
	reprise.Codec
	down *atomic.Bool
}

func (c outageCodec) Decode(data []byte, v any) error {
	if c.down.Load() {
		return errors.New("the key service is down")
	}
	return c.Codec.Decode(data, v)
}

func TestEntityContinuesWhenItsCodecWorksAgain(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var down atomic.Bool
		w.options = []reprise.RegistryOption{reprise.WithCodec(outageCodec{reprise.JSON, &down})}
		d := newDiaries(w, "v1", "", "")
		w.start("a", 1)
		w.ready()
		d.send("@diary@a", "write 1")
		down.Store(true)
		d.send("@diary@a", "write 2")
		d.send("@diary@new", "write 1") // it has no state, so the input is the first thing to be decoded
		time.Sleep(10 * time.Second)    // of simulated time: the outage
		d.has("@diary@a", 1, "write 1")
		down.Store(false)
		time.Sleep(30 * time.Second) // of simulated time, until the next try
		d.has("@diary@a", 0, "write 1", "write 2")
		d.has("@diary@new", 0, "write 1")
	})
}

func TestPreflightChecksStates(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		d := newDiaries(w, "v1", "v1", "v1")
		d.preflight = true
		d.begin()
		id := d.ledBy("a")
		d.send(id, "write 1")
		d.deploy("broken", "a")
		if err := w.nodes["a"].Serving(t.Context()); err == nil || !strings.Contains(err.Error(), `"@diary" has not passed preflight: it cannot decode 1 of its states`) {
			t.Errorf("a serves: %v", err)
		}
		w.until("the overview names the entity, and no list of orchestrations", func() bool {
			o, err := w.nodes["b"].Overview(w.within(time.Minute), "default")
			return err == nil && len(o.Troubles) == 1 && o.Troubles[0].Name == "@diary" && o.Troubles[0].Entities && o.Troubles[0].Filter.Name == ""
		})
		w.eventually(w.nodes["b"], "a leads again", spreadAsPreferred)
		fresh := history.InstanceID(w.idLedBy("a", "@diary@fresh"))
		d.send(fresh, "write 1") // the broken release would write a state that the others cannot read
		d.has(fresh, 0, "write 1")

		d.deploy("v2", "a")
		if err := w.nodes["a"].Serving(t.Context()); err != nil {
			t.Errorf("a does not serve: %v", err)
		}
		d.send(id, "star 2")
		d.has(id, 0, "write 1", "star 2")
	})
}
