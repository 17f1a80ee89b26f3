//go:build long

package nodetest

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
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
)

// keyRing is a codec that encrypts with the newest key and a random nonce. It decrypts with all keys from the oldest on.
type keyRing struct{ oldest, newest atomic.Int32 }

func (*keyRing) cipher(key byte) cipher.AEAD {
	block, _ := aes.NewCipher(slices.Repeat([]byte{key}, 16)) // the size is right
	aead, _ := cipher.NewGCMWithRandomNonce(block)            // it is AES
	return aead
}

func (k *keyRing) Encode(v any) ([]byte, error) {
	plain, err := json.Marshal(v)
	key := byte(k.newest.Load())
	return k.cipher(key).Seal([]byte{key}, nil, plain, nil), err
}

func (k *keyRing) Decode(data []byte, v any) error {
	if int32(data[0]) < k.oldest.Load() {
		return fmt.Errorf("no key %d", data[0])
	}
	plain, err := k.cipher(data[0]).Open(nil, nil, data[1:], nil)
	return errors.Join(err, json.Unmarshal(plain, v))
}

type tillStep struct {
	What   string
	Amount int
}

var (
	tillOrder  = reprise.NewOrchestrator[reprise.None, reprise.None]("till.order")
	tillChild  = reprise.NewOrchestrator[tillStep, reprise.None]("till.child")
	tillClerk  = reprise.NewOrchestrator[reprise.None, reprise.None]("till.clerk")
	tillGate   = reprise.NewActivity[reprise.None, reprise.None]("till.gate")
	tillCharge = reprise.NewActivity[tillStep, reprise.None]("till.charge")
	tillNote   = reprise.NewEvent[tillStep]("note")
	tillBook   = reprise.NewEntity[int]("tillbook")
	tillEnter  = reprise.NewOperation[tillStep, reprise.None](tillBook, "enter")
)

// till runs orders whose first activity fails until the last rewind. Their steps come after that failure, so each
// rewind takes them out of the history.
type till struct {
	*testCluster
	codec   keyRing
	scripts []string       // the steps at first, and after each rewind
	guard   *history.Guard // for each rewind
	release atomic.Int32
	without string         // a node that has no code for orders
	done    map[string]int // successes by step; guarded by mu, like the fields below
	tries   map[string]int
	keys    map[string][]string // of the tries of activities, by step
}

func newTill(c *testCluster, scripts ...string) *till {
	w := &till{testCluster: c, scripts: scripts, done: map[string]int{}, tries: map[string]int{}, keys: map[string][]string{}}
	w.options, w.bind = []reprise.RegistryOption{reprise.WithCodec(&w.codec)}, w.bindTill
	return w
}

func (w *till) repaired() bool { return int(w.release.Load()) == len(w.scripts)-1 }

func (w *till) bindTill(r *reprise.Registry, node string) {
	if node != w.without {
		reprise.Bind(r, tillOrder, w.order)
	}
	reprise.Bind(r, tillGate, reprise.NoOutput(func(context.Context, reprise.None) error {
		if !w.repaired() {
			return reprise.NewError("refused", "the gate is shut")
		}
		return nil
	}))
	reprise.Bind(r, tillCharge, reprise.NoOutput(func(ctx context.Context, s tillStep) error {
		if s.What == "down" {
			// Of the bubble's time: the gate must fail first, or a rewind would repeat fewer tries.
			time.Sleep(time.Second / 10)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		step := fmt.Sprint(s.What, ":", s.Amount)
		w.keys[step] = append(w.keys[step], reprise.Attempt(ctx).Key)
		return w.try(s)
	}))
	reprise.Bind(r, tillChild, func(o *reprise.Orchestration, s tillStep) (reprise.None, error) { return tillCharge.Call(o, s) })
	reprise.Bind(r, tillClerk, func(o *reprise.Orchestration, _ reprise.None) (none reprise.None, err error) {
		for err == nil {
			var s tillStep
			if s, err = tillNote.Await(o); err == nil {
				_, err = tillCharge.Call(o, s)
			}
		}
		return none, err
	})
	reprise.Bind(r, tillEnter, func(_ *reprise.EntityContext, _ *int, s tillStep) (none reprise.None, _ error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		return none, w.try(s)
	})
}

// try counts a success. A flaky step fails once; one that is down succeeds at the try that its amount names. Call
// it with mu held.
func (w *till) try(s tillStep) error {
	step := fmt.Sprint(s.What, ":", s.Amount)
	w.tries[step]++
	if strings.HasPrefix(s.What, "flaky") && w.tries[step] == 1 || s.What == "down" && w.tries[step] < s.Amount {
		return errors.New(step + " has failed")
	}
	w.done[step]++
	return nil
}

func (w *till) order(o *reprise.Orchestration, _ reprise.None) (none reprise.None, _ error) {
	var started []reprise.Future[reprise.None]
	var errs []error
	twice := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return 2 * time.Second, c.Attempt < 2 })
	//reprisevet:ignore the test changes the code before each rewind
	for word := range strings.FieldsSeq(w.scripts[w.release.Load()]) {
		what, amount, _ := strings.Cut(word, ":")
		s := tillStep{What: what}
		s.Amount, _ = strconv.Atoi(amount) // some steps have none
		var err error
		switch what {
		case "gate":
			_, err = tillGate.Call(o, none)
		case "sleep":
			err = o.Sleep(time.Second / 2)
		case "charge":
			_, err = tillCharge.Call(o, s)
		case "flaky", "down":
			started = append(started, tillCharge.Start(o, s, twice))
		case "flakychild":
			started = append(started, tillChild.Start(o, s, twice))
		case "flakycall":
			started = append(started, tillEnter.Start(o, tillBook.Key("k"), s, twice))
		case "child":
			_, err = tillChild.Call(o, s)
		case "named":
			_, err = tillChild.Call(o, s, reprise.ChildID("named"))
		case "detach":
			_, err = tillChild.StartDetached(o, s)
		case "send":
			err = tillNote.Send(o, "clerk", s)
		case "signal":
			err = tillEnter.Signal(o, tillBook.Key("k"), s)
		case "call":
			_, err = tillEnter.Call(o, tillBook.Key("k"), s)
		}
		errs = append(errs, err)
	}
	for _, f := range started {
		_, err := f.Await(o)
		errs = append(errs, err)
	}
	return none, errors.Join(errs...)
}

// open starts an order and waits until it has failed.
func (w *till) open(id string) api.InstanceRef {
	w.t.Helper()
	w.launch(w.nodes["a"], startOf(tillClerk.Name(), "clerk", nil))
	ref := w.launch(w.nodes["a"], startOf(tillOrder.Name(), id, nil))
	w.wantEnd(ref, history.Failed)
	return ref
}

func (w *till) wantEnd(ref api.InstanceRef, want history.Status) {
	w.t.Helper()
	got, err := w.nodes["a"].Wait(w.within(5*time.Minute), api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
	if err != nil || got.Status != want {
		w.t.Fatalf("%s is %v, want %v; failure %+v, %v; %+v", ref.ID, got.Status, want, got.Failure, err, w.status(w.nodes["a"], ref).Parked)
	}
	time.Sleep(time.Second) // of the bubble's time: nothing waits for what the order has sent
}

// rewind deploys the next script and the next key, and rewinds the order.
func (w *till) rewind(ref api.InstanceRef) {
	w.t.Helper()
	// The code reaches the later steps only after the gate, and none of them replaces it.
	guard := w.guard.With(history.Decision{Choice: history.RunAgain, Step: tillGate.Name()})
	p, err := w.nodes["a"].Preview(w.within(time.Minute), ref, history.Change{Action: history.Rewind, Guard: guard})
	if err != nil {
		w.t.Fatal(err)
	}
	if others := slices.DeleteFunc(p.RunsAgain, func(r history.Rerun) bool { return r.Activity == tillGate.Name() }); len(others) != strings.Count(w.scripts[0], "down") {
		w.t.Errorf("the preview says that these run again: %+v", others)
	}
	w.codec.newest.Add(1)
	if err := w.nodes["a"].Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref, Guard: guard, Identity: requestNow("rewind", w.release.Add(1))}); err != nil {
		w.t.Fatal(err)
	}
}

// wantDone checks that exactly these steps have succeeded, and that an activity has one key for each success.
func (w *till) wantDone(steps string) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	want := map[string]int{}
	for step := range strings.FieldsSeq(steps) {
		want[step]++
	}
	if !maps.Equal(w.done, want) {
		w.t.Errorf("these steps have succeeded: %v\nwant %v", w.done, want)
	}
	for step, keys := range w.keys {
		if strings.HasPrefix(step, "flakychild") {
			keys = keys[1:] // each try of a child is a new execution
		}
		if different := slices.Compact(slices.Sorted(slices.Values(keys))); len(different) != want[step] {
			w.t.Errorf("%s has the keys %q, want %d different ones", step, keys, want[step])
		}
	}
}

func (w *till) restart() {
	w.crash("a")
	w.start("a", 1)
	w.ready()
}

const everyStep = "charge:1 charge:1 charge:2 child:1 child:1 named:1 detach:1 send:1 signal:1 signal:1 call:1 flaky:1"

func TestRewindWithARandomNonce(t *testing.T) {
	guards := map[string]*history.Guard{
		"other inputs":  decide(history.Ignore, tillCharge.Name(), tillChild.Name(), tillEnter.Name()),
		"tries":         decide(history.RunAgain, tillCharge.Name()),
		"between tries": decide(history.RunAgain, tillCharge.Name()),
	}
	for _, c := range []struct {
		name    string
		scripts []string
		want    string
	}{
		{"every step", []string{"gate " + everyStep, "gate sleep " + everyStep, "gate " + everyStep}, everyStep},
		{
			"other inputs",
			[]string{"gate charge:1 charge:2 child:1 signal:1", "gate charge:3 charge:2 charge:2 child:2 signal:2", "gate charge:1 charge:2 charge:2 charge:3 child:1"},
			"charge:1 charge:2 charge:2 charge:3 child:1 child:2 signal:1 signal:2",
		},
		// These begin before the first failure, or after it.
		{"tries", []string{"flaky:1 down:5 gate down:6 flaky:2", "flaky:1 down:5 gate sleep down:6 flaky:2", "flaky:1 down:5 gate down:6 flaky:2"}, "flaky:1 flaky:2 down:5 down:6"},
		{"tries of children and calls", slices.Repeat([]string{"flakychild:1 flakycall:1 gate flakychild:2 flakycall:2"}, 3), "flakychild:1 flakychild:2 flakycall:1 flakycall:2"},
		{"between tries", []string{"flaky:1 down:3 sleep gate", "flaky:1 down:3 sleep gate"}, "flaky:1 down:3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, tc *testCluster) {
				w := newTill(tc, c.scripts...)
				w.guard = guards[c.name]
				w.configure = func(c *cluster.Config) { c.Partitions = 1 }
				w.start("a", 1)
				w.ready()
				ref := w.open("order")
				for w.rewind(ref); !w.repaired(); w.rewind(ref) {
					w.wantEnd(ref, history.Failed)
				}
				w.wantEnd(ref, history.Completed)
				w.wantDone(c.want)
			})
		})
	}
}

// The leader has no code for the order, so another node compares the inputs. It replays the history each time.
func TestRewindWithCodeOnAnotherNode(t *testing.T) {
	bubble(t, func(t *testing.T, tc *testCluster) {
		w := newTill(tc, "gate "+everyStep, "gate sleep "+everyStep)
		w.without = "a"
		w.three()
		ref := w.open(w.idLedBy("a", "order"))
		w.rewind(ref)
		w.wantEnd(ref, history.Completed)
		w.wantDone(everyStep)
	})
}

// The leader that has rewound the order ends before the next turn. Later, a fork replays the history with yet another key.
func TestRewindAndForkThroughACrash(t *testing.T) {
	bubble(t, func(t *testing.T, tc *testCluster) {
		w := newTill(tc, "gate "+everyStep, "gate sleep "+everyStep+" charge:9")
		w.start("a", 1)
		w.ready()
		ref := w.open("order")
		w.without = "a"
		w.restart()
		w.rewind(ref)
		w.without = ""
		w.restart()
		w.wantEnd(ref, history.Completed)
		w.wantDone(everyStep + " charge:9")

		page, err := w.nodes["a"].History(w.within(time.Minute), api.HistoryRequest{Instance: ref})
		if err != nil {
			t.Fatal(err)
		}
		last := 0 // the position of the decision to charge 9
		for i, e := range page.Events {
			var s tillStep
			if b, ok := e.Body.(*history.TaskScheduled); ok && b.Input != nil && w.codec.Decode(b.Input, &s) == nil && s.Amount == 9 {
				last = i + 1
			}
			if b, ok := e.Body.(*history.ExecutionRewound); ok && slices.ContainsFunc(b.Children, func(c history.KeptChild) bool { return c.Fingerprint != 0 }) {
				t.Errorf("the history has hashes of inputs: %+v", b.Children)
			}
		}
		w.codec.newest.Add(1)
		fork := cluster.AnewRequest{Instance: ref, Undone: allowRepeats, Event: int64(last), As: "fork", Execution: startOf("", "fork", nil).Execution, Identity: requestNow("fork")}
		if _, err := w.nodes["a"].Fork(w.within(time.Minute), fork); err != nil {
			t.Fatal(err)
		}
		w.wantEnd(refOf("fork"), history.Completed)
		w.wantDone(everyStep + " charge:9 charge:9 flaky:1") // the two that it waited for
	})
}

// Without the old key, nobody can tell whether a charge is the same. The order waits until the key is back.
func TestRewindWaitsForALostKey(t *testing.T) {
	for name, oldest := range map[string]int32{"the old key": 1, "all keys": 100} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, tc *testCluster) {
				w := newTill(tc, "gate charge:1", "gate charge:1")
				w.start("a", 1)
				w.ready()
				ref := w.open("order")
				w.codec.oldest.Store(oldest)
				w.rewind(ref)
				w.until("the order is parked", func() bool { return strings.Contains(w.status(w.nodes["a"], ref).Parked, "no key") })
				w.codec.oldest.Store(0)
				w.restart()
				w.wantEnd(ref, history.Completed)
				w.wantDone("charge:1")
			})
		})
	}
}

func TestDeclaredScheduleWithARandomNonce(t *testing.T) {
	bubble(t, func(t *testing.T, tc *testCluster) {
		w := newTill(tc)
		for i, amount := range []int{1, 1, 2} {
			w.bind = func(r *reprise.Registry, _ string) {
				reprise.Schedule(r, "daily", tillChild, tillStep{Amount: amount}, reprise.Every(24*time.Hour))
			}
			w.start("a", 1)
			w.ready()
			time.Sleep(time.Minute) // of the bubble's time: the node declares it in the background
			if log := w.logged(); strings.Contains(log, "changed a schedule") != (amount == 2) {
				t.Errorf("start %d has logged:\n%s", i, log)
			}
			w.crash("a")
		}
	})
}
