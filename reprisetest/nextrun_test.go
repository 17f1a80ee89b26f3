//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	talkCode = reprise.NewOrchestrator[string, string]("talk")
	talkSay  = reprise.NewEvent[string]("say")
	talkAsk  = reprise.NewUpdate[string, string]("ask")
	talkSave = reprise.NewActivity[string, string]("talk.save")
	talkLog  = reprise.NewEntity[[]string]("talk.log")
	talkNote = reprise.NewOperation[string, reprise.None](talkLog, "note")
	// talkRelay sends its input with StartAndSend.
	talkRelay = reprise.NewOrchestrator[string, reprise.None]("talk.relay")
	reopening = []client.StartOption{client.WithID("t"), client.ReplaceExisting(history.Completed)}
)

// talks binds a run that takes one message, logs it behind its input, and saves for two seconds. With "-" in its
// input it takes none, with ">" it then continues as such a run, and with "!" its first save fails.
func talks(rules rules) *reprise.Registry {
	var failed atomic.Bool
	r := rules.registry()
	reprise.Bind(r, talkNote, func(_ *reprise.EntityContext, all *[]string, s string) (reprise.None, error) {
		*all = append(*all, s)
		return reprise.None{}, nil
	})
	reprise.Bind(r, talkSave, func(_ context.Context, in string) (string, error) {
		time.Sleep(2 * time.Second) // simulated; messages arrive meanwhile
		if strings.Contains(in, "!") && !failed.Swap(true) {
			return "", reprise.NewError("refused", "the disk is full")
		}
		return in, nil
	})
	reprise.Bind(r, talkRelay, reprise.NoOutput(func(o *reprise.Orchestration, text string) error {
		return reprise.StartAndSend(o, talkCode, text, talkSay, text, reprise.ChildID("t"), reprise.ReplaceCompleted())
	}))
	reprise.Bind(r, talkCode, func(o *reprise.Orchestration, in string) (text string, err error) {
		talkAsk.Check(o, func(string) error { return nil })
		if !strings.Contains(in, "-") {
			if text, err = takeOne(o, in); err != nil {
				return "", err
			}
		}
		if err := talkNote.Signal(o, talkLog.Key("t"), in+":"+text[:min(len(text), 8)]); err != nil {
			return "", err
		}
		if _, err = talkSave.Call(o, in); err == nil && strings.Contains(in, ">") {
			err = talkCode.ContinueAsNew(o, "-")
		}
		return in, err
	})
	return r
}

// takeOne takes an event or an update, which gets the reply.
func takeOne(o *reprise.Orchestration, reply string) (string, error) {
	said, asked := talkSay.Receive(o), talkAsk.Receive(o)
	defer said.Cancel(o)
	defer asked.Cancel(o)
	if first, err := reprise.Race(o, said, asked); err != nil {
		return "", err
	} else if first == 0 {
		return said.Await(o)
	}
	u, err := asked.Await(o)
	if err != nil {
		return "", err
	}
	u.Reply(reply, nil)
	return u.In, nil
}

// say sends an event that may start the next run, and lets its turn pass.
func say(t *testing.T, c *client.Client, input, text string, opts ...client.StartOption) {
	t.Helper()
	_, err := client.RunAndRaise(t.Context(), c, talkCode, input, talkSay, text, slices.Concat(reopening, opts)...)
	wantKinds(t, err, nil)
	time.Sleep(100 * time.Millisecond) // simulated
}

// afterTalks returns the log and the status when all runs have ended.
func afterTalks(t *testing.T, c *client.Client) ([]string, client.Instance) {
	t.Helper()
	for {
		last, err := c.Wait(t.Context(), "t")
		time.Sleep(time.Second) // simulated; a signal has no answer to wait for
		log, _, err1 := client.ReadEntity(t.Context(), c, talkLog.Key("t"))
		in, err2 := c.Status(t.Context(), "t")
		if wantKinds(t, errors.Join(err, err1, err2), nil); in.Execution == last.Execution {
			return log, in
		}
	}
}

// wantTalks checks the log, and how many events the last run and the replaced ones have left.
func wantTalks(t *testing.T, c *client.Client, want string, own, replaced int64) client.Instance {
	t.Helper()
	log, in := afterTalks(t, c)
	left := map[bool]int64{}
	for _, u := range in.Untaken {
		left[u.Replaced] += max(u.More, 1)
	}
	if got := strings.Join(log, " "); got != want || left[false] != own || left[true] != replaced {
		t.Fatalf("got %q with the untaken %v; want %q with %d and %d", got, in.Untaken, want, own, replaced)
	}
	return in
}

func TestUnseenUpdateMovesOn(t *testing.T) {
	for _, rules := range eachRules {
		bothWays(t, func(t *testing.T, start starter) {
			c, ctx := start(t, talks(rules)).Client(), t.Context()
			say(t, c, "1>", "a")
			ask := func(c *client.Client, input, want string) client.Handle[string] {
				h, got, err := client.RunAndUpdate(ctx, c, talkCode, input, talkAsk, "u", reopening...)
				if got != want || err != nil {
					t.Fatalf("got %q, %v; want %q", got, err, want)
				}
				return h
			}
			ask(c, "2", "2")
			first := ask(c.WithMessageID("m"), "3", "3")
			_, err := client.Update(ctx, c, "t", talkAsk, "may replace nothing")
			wantKinds(t, err, client.ErrEnded)
			for _, h := range []client.Handle[string]{first, ask(c.WithMessageID("m"), "4", "3")} {
				if got, err := h.Result(ctx); got != "3" || err != nil {
					t.Errorf("the handle gives %q, %v", got, err)
				}
			}
			wantTalks(t, c, "1>:a -: 2:u 3:u", 0, 0)

			say(t, c, "5", "b")
			_, _, err = client.RunAndUpdate(ctx, c, talkCode, "6-", talkAsk, "never read", reopening...)
			wantKinds(t, err, client.ErrEnded)
			wantTalks(t, c, "1>:a -: 2:u 3:u 5:b 6-:", 0, 0)
		})
	}
}

func TestUpdateMovesOnAfterTheScopeOfItsHandler(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, talkCode, func(o *reprise.Orchestration, in string) (string, error) {
			err := o.Scope(func(o *reprise.Orchestration) error {
				talkAsk.Handle(o, func(string) (string, error) { return in, nil })
				_, err := talkSay.Await(o)
				return err
			})
			return in, errors.Join(err, o.Sleep(2*time.Second))
		})
		c := start(t, r).Client()
		say(t, c, "1", "bye")
		_, err := client.Update(t.Context(), c, "t", talkAsk, "may replace nothing")
		wantKinds(t, err, client.ErrNoHandler)
		if _, got, err := client.RunAndUpdate(t.Context(), c, talkCode, "2", talkAsk, "u", reopening...); got != "2" || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestUnseenEventMovesOn(t *testing.T) {
	for name, story := range map[string]func(*testing.T, *client.Client){
		"with its options": func(t *testing.T, c *client.Client) {
			say(t, c, "1", "a")
			say(t, c, "2", strings.Repeat("b", 600_000))
			say(t, c, "3", "c", client.WithTags(map[string]string{"of": "c"}), client.WithTimeout(3*time.Second))
			if in := wantTalks(t, c, "1:a 2:bbbbbbbb 3:c", 0, 0); in.Tags["of"] != "c" || in.Deadline.Sub(in.Created) != 3*time.Second {
				t.Errorf("the last run is %+v", in)
			}
		},
		"others stay visible": func(t *testing.T, c *client.Client) {
			say(t, c, "1", "a")
			for range history.MaxUntaken + 2 {
				wantKinds(t, client.Raise(t.Context(), c, "t", talkSay, "x"), nil)
			}
			say(t, c, "2>", "b")
			wantTalks(t, c, "1:a 2>:b -:", 0, 22)
			say(t, c, "3", "c")
			wantTalks(t, c, "1:a 2>:b -: 3:c", 0, 22)
			if why, err := c.Why(t.Context(), "t"); err != nil || !strings.Contains(fmt.Sprint(why.Sentences), "have left 22 of their events") {
				t.Errorf("why says %q, %v", why.Sentences, err)
			}
		},
		"an unread name starts one run": func(t *testing.T, c *client.Client) {
			for _, input := range []string{"1-", "2-", "3-"} {
				say(t, c, input, "a")
			}
			time.Sleep(2 * time.Second) // simulated; the second run saves
			say(t, c, "4", "b")
			wantTalks(t, c, "1-: 2-: 4:b", 0, 3)
		},
		"not to another orchestrator": func(t *testing.T, c *client.Client) {
			say(t, c, "1", "a")
			_, err := client.RunAndRaise(t.Context(), c, talkRelay, "other", talkSay, "x", reopening...)
			wantKinds(t, err, client.ErrOtherOrchestrator)
			say(t, c, "2", "b")
			wantTalks(t, c, "1:a 2:b", 0, 0)
		},
		"the starter still gets its result": func(t *testing.T, c *client.Client) {
			h, err := client.RunAndRaise(t.Context(), c, talkCode, "1", talkSay, "a", reopening...)
			wantKinds(t, err, nil)
			say(t, c, "2", "b")
			_, err = h.Result(t.Context())
			wantKinds(t, err, nil)
			wantTalks(t, c, "1:a 2:b", 0, 0)
		},
		"into a full queue with newer limits": func(t *testing.T, c *client.Client) {
			places := func(n int) client.StartOption {
				return client.InQueue(reprise.NewQueue("talks", reprise.PerKey(n), reprise.RefuseWhenFull()), "k")
			}
			say(t, c, "1", "a")
			say(t, c, "2", "b", places(100))
			holder, err := client.Run(t.Context(), c, talkCode, "waits", places(1))
			wantKinds(t, err, nil)
			time.Sleep(5 * time.Second) // simulated; the event moves on
			if in, err := c.Status(t.Context(), "t"); err != nil || in.Status != history.Pending {
				t.Fatalf("the next run is %v: %v", in.Status, err)
			}
			wantKinds(t, c.Terminate(t.Context(), holder.ID(), nil), nil)
			wantTalks(t, c, "1:a 2:b", 0, 0)
		},
		"visible after an end before the first turn": func(t *testing.T, c *client.Client) {
			say(t, c, "1", "a", client.WithStartAt(time.Now().Add(time.Hour)))
			wantKinds(t, c.Terminate(t.Context(), "t", nil), nil)
			say(t, c, "2", "b", client.ReplaceExisting(history.Terminated))
			wantTalks(t, c, "2:b", 0, 1)
		},
		"with rows that go ahead of the entry": func(t *testing.T, c *client.Client) {
			say(t, c, "1>", "a")
			for range 18 {
				say(t, c, "2-", strings.Repeat("b", 250_000))
			}
			wantTalks(t, c, "1>:a -: 2-:", 18, 0)
		},
		"from the outbox": func(t *testing.T, c *client.Client) {
			say(t, c, "1", "a")
			row, err := client.PrepareRunAndRaise(t.Context(), c, talkCode, "2", talkSay, "b", reopening...)
			for range 2 {
				wantKinds(t, errors.Join(err, c.Deliver(t.Context(), row, client.Receipt{ID: "row", Sent: time.Now()})), nil)
				wantTalks(t, c, "1:a 2:b", 0, 0)
			}
		},
		"after a rewind": func(t *testing.T, c *client.Client) {
			say(t, c, "1!", "a")
			say(t, c, "2", "b")
			wantTalks(t, c, "1!:a", 1, 0)
			wantKinds(t, c.Rewind(t.Context(), "t", ""), nil)
			wantTalks(t, c, "1!:a 2:b", 0, 0)
		},
		"not after a termination": func(t *testing.T, c *client.Client) {
			say(t, c, "1", "a")
			say(t, c, "2", "b")
			wantKinds(t, c.Terminate(t.Context(), "t", nil), nil)
			say(t, c, "3", "c", client.ReplaceExisting(history.Terminated))
			wantTalks(t, c, "1:a 3:c", 0, 1)
		},
		"not from a fork": func(t *testing.T, c *client.Client) {
			say(t, c, "1", "a")
			say(t, c, "2", "b")
			in, err1 := c.Status(t.Context(), "t")
			_, err2 := c.ForkWith(t.Context(), "t", int(in.HistoryEvents), client.ForkOptions{ID: "fork", Undone: history.KeepUndone.AllowRepeats()})
			wantKinds(t, errors.Join(err1, err2), nil)
			wantTalks(t, c, "1:a 2:b", 0, 0)
			if fork, err := c.Status(t.Context(), "fork"); err != nil || len(fork.Untaken) != 1 {
				t.Errorf("the fork has the untaken %v, %v", fork.Untaken, err)
			}
		},
		"behind the end": func(t *testing.T, c *client.Client) {
			say(t, c, "1", "a")
			wantKinds(t, c.Suspend(t.Context(), "t", ""), nil)
			say(t, c, "2", "b")
			time.Sleep(3 * time.Second) // simulated; the result of the save is stored before the next event
			say(t, c, "3", "c")
			asked := make(chan error, 1)
			go func() {
				_, _, err := client.RunAndUpdate(t.Context(), c, talkCode, "4", talkAsk, "u", reopening...)
				asked <- err
			}()
			time.Sleep(time.Second) // simulated; the update is stored
			say(t, c, "5", "d")
			wantKinds(t, c.Resume(t.Context(), "t", ""), nil)
			wantKinds(t, <-asked, nil)
			wantTalks(t, c, "1:a 2:b 3:c 4:u 5:d", 0, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) { story(t, start(t, talks(newRules), reprisetest.Keep()).Client()) })
		})
	}
}

func TestUnseenEventStaysUnderOldRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := reprisetest.Start(t, talks(oldRules)).Client()
		say(t, c, "1", "a", client.WithStartAt(time.Now().Add(time.Second)))
		say(t, c, "2", "b")
		wantTalks(t, c, "1:a", 1, 0)
		say(t, c, "3", "c")
		wantTalks(t, c, "1:a 3:c", 0, 1)
	})
}

// Each run takes one message, so each message must get the run of its own call, in the order of its sender.
func TestMessagesMoveOnThroughKills(t *testing.T) {
	for i := range dose.Hunt[uint64](3, 100) {
		seed := dose.Seed(1) + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { talkAtRandom(t, seed) })
		})
	}
}

func talkAtRandom(t *testing.T, seed uint64) {
	n := reprisetest.Start(t, talks(newRules), reprisetest.Nodes(3))
	var sent [3][]string
	var senders sync.WaitGroup
	for from := range sent {
		random := rand.New(rand.NewPCG(seed, uint64(from)))
		senders.Go(func() {
			for i := range 5 {
				time.Sleep(time.Duration(random.IntN(5)) * time.Second) // simulated; often just when a run ends
				text := fmt.Sprintf("%d.%d%s", from, i, []string{"", "", ">"}[random.IntN(3)])
				if err := sendAtRandom(t.Context(), n.Client(), random, text, i == 4); err != nil {
					t.Errorf("send %s: %v", text, err)
				}
				sent[from] = append(sent[from], text+":"+text)
			}
		})
	}
	for random, kills := rand.New(rand.NewPCG(seed, 9)), 0; kills < 3; kills++ {
		time.Sleep(time.Duration(random.IntN(8000)) * time.Millisecond) // simulated
		leader := n.Leader("t")
		n.Kill(leader)
		n.Restart(leader)
	}
	senders.Wait()
	time.Sleep(10 * time.Second) // simulated; the last events of orchestrations arrive
	log, in := afterTalks(t, n.Client())
	for from, want := range sent {
		got := slices.DeleteFunc(slices.Clone(log), func(s string) bool { return !strings.HasPrefix(s, fmt.Sprint(from)) })
		if !slices.Equal(got, want) || len(in.Untaken) > 0 {
			t.Errorf("got %q and the untaken %v, want %q", got, in.Untaken, want)
		}
	}
}

// sendAtRandom sends a text as input and message. An orchestration gets no answer, so it may send only the last one.
func sendAtRandom(ctx context.Context, c *client.Client, random *rand.Rand, text string, last bool) (err error) {
	if last {
		_, err = client.Run(ctx, c, talkRelay, text)
		return err
	}
	opts, calls, update := reopening, 1+random.IntN(2), random.IntN(3) == 0
	if random.IntN(3) == 0 {
		opts = append(slices.Clip(opts), client.InQueue(reprise.NewQueue("talks", reprise.PerKey(1)), "k"))
	}
	if calls > 1 {
		c = c.WithMessageID(text)
	}
	for ; calls > 0 && err == nil; calls-- {
		reply := text
		if update {
			_, reply, err = client.RunAndUpdate(ctx, c, talkCode, text, talkAsk, text, opts...)
		} else {
			_, err = client.RunAndRaise(ctx, c, talkCode, text, talkSay, text, opts...)
		}
		if err == nil && reply != text {
			err = fmt.Errorf("the run of %s has replied", reply)
		}
	}
	return err
}

// The messages pile up in the history while the code sleeps, or in the inbox while the run is suspended.
func TestMessagesKeepTheirOrderAcrossContinueAsNew(t *testing.T) {
	relay := reprise.NewOrchestrator[bool, string]("relay")
	messages := strings.Fields("a? b c? d? e f g? end")
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, relay, func(o *reprise.Orchestration, listens bool) (_ string, err error) {
			if question.Check(o, func(string) error { return nil }); !listens {
				if err := o.Sleep(time.Minute); err != nil {
					return "", err
				}
				return "", relay.ContinueAsNew(o, true)
			}
			var heard []string
			question.Handle(o, func(text string) (reprise.None, error) { heard = append(heard, text); return reprise.None{}, nil })
			for text := ""; text != "end" && err == nil; heard = append(heard, text) {
				text, err = statement.Await(o)
			}
			return strings.Join(heard, " "), err
		})
		c, ctx := start(t, r).Client(), t.Context()
		for stallsAt := range len(messages) + 1 {
			id, err := c.Start(ctx, relay.Name(), history.Payload("false"))
			succeeds(t, err)
			for i, text := range messages {
				if time.Sleep(time.Second); i == stallsAt {
					succeeds(t, c.Suspend(ctx, id, ""))
					time.Sleep(time.Minute)
				}
				if strings.HasSuffix(text, "?") {
					go client.Update(ctx, c, id, question, text) // the output shows that it was taken
				} else {
					succeeds(t, client.Raise(ctx, c, id, statement, text))
				}
			}
			succeeds(t, c.Resume(ctx, id, ""))
			if got, err := client.Attach(c, relay, id).Result(ctx); got != strings.Join(messages, " ") || err != nil {
				t.Errorf("with a stall before message %d, it has heard %q: %v", stallsAt, got, err)
			}
		}
	})
}
