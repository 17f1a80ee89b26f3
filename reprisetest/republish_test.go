//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
)

// newsroom runs an orchestrator that publishes, and fails in its first lives.
type newsroom struct {
	*site
	t *testing.T

	mu   sync.Mutex
	life int // counts the rewinds
}

var (
	news   = reprise.NewStream[string]("news")
	editor = reprise.NewOrchestrator[int, int]("editor")
	// research takes the seconds of its input's last digit. It fails before the life of its tens.
	research    = reprise.NewActivity[int, int]("research")
	reservePage = reprise.NewActivity[int, int]("reserve")
	releasePage = reprise.NewActivity[int, int]("release")
)

func openNewsroom(t *testing.T, start starter, code func(*newsroom, *reprise.Orchestration, int) error, opts ...reprise.RegistryOption) *newsroom {
	n, r := &newsroom{t: t}, reprise.NewRegistry(opts...)
	reprise.Bind(r, research, func(_ context.Context, in int) (int, error) {
		time.Sleep(time.Duration(in%10) * time.Second) // simulated
		return in, n.failBefore(in / 10)
	})
	for _, a := range []reprise.Activity[int, int]{reservePage, releasePage} {
		reprise.Bind(r, a, func(ctx context.Context, _ int) (int, error) {
			_ = reprise.Attempt(ctx).Key // so a redo needs no decision
			return 0, nil
		})
	}
	reprise.Bind(r, editor, func(o *reprise.Orchestration, in int) (int, error) { return 0, code(n, o, in) })
	n.site = start(t, r)
	if _, err := client.Run(t.Context(), n.Client(), editor, 0, client.WithID("desk")); err != nil {
		t.Fatal(err)
	}
	return n
}

//reprisevet:ignore it stands for a deployment
func (n *newsroom) failBefore(life int) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.life < life {
		return reprise.NonRetryable(errStutter)
	}
	return nil
}

func (n *newsroom) say(o *reprise.Orchestration, text string) {
	if err := news.Publish(o, text); err != nil {
		panic(err)
	}
}

// tell calls an activity, and publishes its input if it succeeds.
func (n *newsroom) tell(o *reprise.Orchestration, in int, opts ...reprise.ActivityOption) error {
	_, err := research.Call(o, in, opts...)
	if err == nil {
		n.say(o, fmt.Sprint(in))
	}
	return err
}

// tellAll has a coroutine for each chain of inputs.
func (n *newsroom) tellAll(o *reprise.Orchestration, chains ...[]int) (failed error) {
	var group reprise.WaitGroup
	for _, chain := range chains {
		group.Go(o, func(o *reprise.Orchestration) {
			var err error
			for i := 0; i < len(chain) && err == nil; i++ {
				err = n.tell(o, chain[i])
			}
			failed = errors.Join(failed, err)
		})
	}
	err := group.Wait(o)
	return errors.Join(failed, err)
}

func (n *newsroom) rewind(id reprise.InstanceID, undone history.Undone) error {
	n.mu.Lock()
	n.life++
	n.mu.Unlock()
	return n.Client().RewindWith(n.t.Context(), id, client.RewindOptions{Undone: undone, Guard: decide(history.RunAgain, "research").Guard})
}

// read returns the items when the instance has ended.
func (n *newsroom) read(id reprise.InstanceID) string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Hour)
	defer cancel()
	var all []string
	for item, err := range client.Read(ctx, n.Client(), id, news) {
		if err == nil {
			all = append(all, item.Value)
		} else if !errors.As(err, new(*client.EndedError)) {
			in, problem := n.Client().Status(n.t.Context(), id)
			n.t.Fatalf("after %q: %v; parked: %q, %v", all, err, in.Parked, problem)
		}
	}
	return strings.Join(all, " ")
}

func TestRewindPublishesOnce(t *testing.T) {
	type code = func(*newsroom, *reprise.Orchestration, int) error
	for name, c := range map[string]struct {
		code   code
		lives  []string // what each adds
		undone history.Undone
	}{
		"own error": {lives: []string{"first 1 tick tick", "tick", "fixed"}, code: func(n *newsroom, o *reprise.Orchestration, _ int) error {
			n.say(o, "first")
			if err := n.tell(o, 1); err != nil {
				return err
			}
			n.say(o, "tick")
			if n.say(o, "tick"); n.failBefore(1) == nil {
				n.say(o, "tick")
			}
			if err := n.failBefore(2); err != nil {
				return err
			}
			n.say(o, "fixed")
			return nil
		}},
		"a life leaves an item out": {lives: []string{"a b", "c", ""}, code: func(n *newsroom, o *reprise.Orchestration, _ int) error {
			if n.failBefore(1) != nil || n.failBefore(2) == nil {
				n.say(o, "a")
			}
			if n.failBefore(1) == nil {
				n.say(o, "c")
			}
			n.say(o, "b")
			return n.failBefore(2)
		}},
		"branches": {lives: []string{"2 3 4 end", "end", "21 end"}, code: func(n *newsroom, o *reprise.Orchestration, _ int) error {
			defer n.say(o, "end")
			return n.tellAll(o, []int{21}, []int{2, 4}, []int{3})
		}},
		"local activities": {lives: []string{"0 1 end", "10 end"}, code: func(n *newsroom, o *reprise.Orchestration, _ int) error {
			defer n.say(o, "end")
			if err := errors.Join(n.tell(o, 0, reprise.Local()), n.tell(o, 1, reprise.Local())); err != nil {
				return err
			}
			return n.tell(o, 10, reprise.Local())
		}},
		"behind a kept local activity": {lives: []string{"0 after", ""}, code: func(n *newsroom, o *reprise.Orchestration, _ int) error {
			err := n.tell(o, 0, reprise.Local())
			n.say(o, "after")
			return errors.Join(err, n.failBefore(1))
		}},
		"continued": {lives: []string{"round round 1", ""}, code: func(n *newsroom, o *reprise.Orchestration, round int) error {
			if n.say(o, "round"); round == 0 {
				return editor.ContinueAsNew(o, 1)
			}
			return errors.Join(n.tell(o, 1), n.failBefore(1))
		}},
		"continues": {lives: []string{"round", "round"}, code: func(n *newsroom, o *reprise.Orchestration, round int) error {
			if round == 1 || n.failBefore(1) != nil {
				n.say(o, "round")
				return n.failBefore(1)
			}
			return editor.ContinueAsNew(o, 1)
		}},
		"redone": {undone: history.RedoUndone, lives: []string{"reserved 2", "reserved 11"}, code: func(n *newsroom, o *reprise.Orchestration, _ int) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, reservePage, releasePage, 1).Await(o); err != nil {
				return err
			}
			n.say(o, "reserved")
			if err := n.tell(o, 2); err != nil {
				return err
			}
			return n.tell(o, 11)
		}},
	} {
		for codecName, codec := range map[string]reprise.Codec{"json": reprise.JSON, "nonce": nonceCodec{}} {
			t.Run(name+"/"+codecName, func(t *testing.T) {
				bothWays(t, func(t *testing.T, start starter) {
					n, want := openNewsroom(t, start, c.code, reprise.WithCodec(codec)), ""
					for life, added := range c.lives {
						if life > 0 {
							if err := n.rewind("desk", c.undone); err != nil {
								t.Fatal(err)
							}
						}
						if want = strings.TrimSpace(want + " " + added); n.read("desk") != want {
							t.Fatalf("after %d rewinds, readers have %q, want %q", life, n.read("desk"), want)
						}
					}
				})
			})
		}
	}
}

func TestOldRulesPublishAgain(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		n := openNewsroom(t, start, func(n *newsroom, o *reprise.Orchestration, _ int) error {
			return errors.Join(n.tell(o, 1), n.failBefore(1))
		}, oldrules.Option())
		n.read("desk")
		if err := n.rewind("desk", ""); err != nil || n.read("desk") != "1 1" {
			t.Errorf("got %q, %v", n.read("desk"), err)
		}
	})
}

// The stream of a fork has other rows than those that its copied episodes name.
func TestRewoundForkPublishesOnce(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		n := openNewsroom(t, start, func(n *newsroom, o *reprise.Orchestration, _ int) error {
			n.say(o, "first")
			return errors.Join(n.tell(o, 1), n.tell(o, 2), n.failBefore(1))
		})
		time.Sleep(2 * time.Second) // simulated; the fork begins before the last turn
		in, err := n.Client().Status(t.Context(), "desk")
		if err == nil {
			_, err = n.Client().ForkWith(t.Context(), "desk", int(in.HistoryEvents)-1, client.ForkOptions{ID: "copy", Undone: history.Undone("").AllowRepeats()})
		}
		if err != nil {
			t.Fatal(err)
		}
		n.read("copy")
		if err := n.rewind("copy", ""); err != nil || n.read("copy") != "1 2" {
			t.Errorf("got %q, %v", n.read("copy"), err)
		}
	})
}

func TestRepeatedItemMayHaveALaterTime(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		n := openNewsroom(t, start, func(n *newsroom, o *reprise.Orchestration, _ int) error {
			n.say(o, o.Now().Format(time.RFC3339))
			return n.failBefore(1)
		})
		first := n.read("desk")
		time.Sleep(time.Hour) // simulated
		if err := n.rewind("desk", ""); err != nil || n.read("desk") != first {
			t.Errorf("got %q, %v", n.read("desk"), err)
		}
	})
}

// The code pauses to look for an event, between an old message and its item. It is replayed there after a crash.
func TestRepeatedItemsOutlastACrash(t *testing.T) {
	tip, other := reprise.NewEvent[string]("tip"), reprise.NewEvent[string]("other")
	bothWays(t, func(t *testing.T, start starter) {
		var once sync.Once
		reached, crashed := make(chan struct{}), make(chan struct{})
		n := openNewsroom(t, start, func(n *newsroom, o *reprise.Orchestration, _ int) error {
			var group reprise.WaitGroup
			group.Go(o, func(o *reprise.Orchestration) {
				for range 3 {
					text, err := tip.Receive(o).Await(o)
					if err != nil {
						return
					}
					n.say(o, text)
					if _, _, err = other.TryReceive(o); err == nil && n.failBefore(1) == nil {
						holdOnce(&once, reached, crashed)
					}
					n.say(o, "filed")
				}
			})
			err := n.tell(o, 11)
			if err != nil {
				return errors.Join(err, o.Sleep(time.Minute))
			}
			return group.Wait(o)
		})
		send := func(text string) {
			time.Sleep(2 * time.Second) // simulated; the activity has ended
			if err := client.Raise(t.Context(), n.Client(), "desk", tip, text); err != nil {
				t.Fatal(err)
			}
		}
		send("a")
		send("b")
		n.read("desk")
		if err := n.rewind("desk", ""); err != nil {
			t.Fatal(err)
		}
		<-reached
		time.AfterFunc(time.Millisecond, func() { close(crashed) })
		n.killCode()
		time.Sleep(time.Minute) // simulated
		send("a")
		if got := n.read("desk"); got != "a filed b filed 11 a filed" {
			t.Errorf("got %q", got)
		}
	})
}

//reprisevet:ignore no decision depends on it
func holdOnce(once *sync.Once, reached, release chan struct{}) {
	first := false
	if once.Do(func() { first = true }); first {
		close(reached)
		<-release
	}
}

func TestTooManyItemsNeedRepeats(t *testing.T) {
	const items = 30_010
	bothWays(t, func(t *testing.T, start starter) {
		n := openNewsroom(t, start, func(n *newsroom, o *reprise.Orchestration, _ int) error {
			for i := range items {
				n.say(o, fmt.Sprint(i))
			}
			return n.failBefore(1)
		})
		n.read("desk")
		if err := n.rewind("desk", ""); err == nil || !strings.Contains(err.Error(), "published too much") {
			t.Fatalf("got %v", err)
		}
		if err := n.rewind("desk", history.Undone("").AllowRepeats()); err != nil {
			t.Fatal(err)
		}
		if again := len(strings.Fields(n.read("desk"))) - items; again != 8 { // 30,000 are recognized, and one for each of two decisions
			t.Errorf("%d items came again", again)
		}
	})
}

// The new result of a redone step waits in the inbox when the run is rewound again. Its item equals that of the old result.
func TestItemOfAResultThatTheCodeHasNotGot(t *testing.T) {
	for _, terminates := range []bool{false, true} {
		bothWays(t, func(t *testing.T, start starter) {
			n := openNewsroom(t, start, func(n *newsroom, o *reprise.Orchestration, _ int) error {
				if _, err := reservePage.Call(o, 0); err != nil {
					return err
				}
				return n.tell(o, 5)
			})
			c, ctx := n.Client(), t.Context()
			if got := n.read("desk"); got != "5" {
				t.Fatalf("got %q", got)
			}
			succeeds(t, c.RewindWith(ctx, "desk", client.RewindOptions{Guard: backTo("research")}))
			time.Sleep(time.Second) // simulated; the step runs
			succeeds(t, c.Suspend(ctx, "desk", ""))
			time.Sleep(time.Minute) // it ends
			if terminates {
				succeeds(t, c.Terminate(ctx, "desk", nil))
			}
			succeeds(t, c.RewindWith(ctx, "desk", client.RewindOptions{Guard: backTo("reserve"), Undone: history.Undone("").AllowRepeats()}))
			if !terminates {
				succeeds(t, c.Resume(ctx, "desk", ""))
			}
			if got := n.read("desk"); got != "5 5" {
				t.Errorf("got %q, want an item for each result", got)
			}
		})
	}
}
