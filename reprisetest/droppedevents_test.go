//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	// These send their input as an event to the ID in it.
	talkSend  = reprise.NewOrchestrator[string, reprise.None]("talk.send")
	talkStart = reprise.NewOrchestrator[string, reprise.None]("talk.start")
	talkPass  = reprise.NewOperation[string, reprise.None](talkLog, "pass")
)

func talksWithSenders(rules rules) *reprise.Registry {
	r := talks(rules)
	reprise.Bind(r, talkSend, reprise.NoOutput(func(o *reprise.Orchestration, id string) error { return talkSay.Send(o, history.InstanceID(id), id) }))
	reprise.Bind(r, talkStart, reprise.NoOutput(func(o *reprise.Orchestration, id string) error {
		return reprise.StartAndSend(o, talkCode, "-", talkSay, id, reprise.ChildID(history.InstanceID(id)))
	}))
	reprise.Bind(r, talkPass, func(e *reprise.EntityContext, _ *[]string, id string) (reprise.None, error) {
		return reprise.None{}, talkSay.Send(e, history.InstanceID(id), id)
	})
	return r
}

// sendFrom runs senders, and lets their events arrive.
func sendFrom(t *testing.T, c *client.Client, to string, senders ...reprise.Orchestrator[string, reprise.None]) {
	t.Helper()
	for _, sender := range senders {
		_, err := client.Run(t.Context(), c, sender, to)
		succeeds(t, err)
	}
	time.Sleep(time.Second) // simulated; the events arrive
}

func endTalk(t *testing.T, c *client.Client, input string) {
	t.Helper()
	_, err := client.Run(t.Context(), c, talkCode, input, client.WithID("t"))
	succeeds(t, err)
	_, err = c.Wait(t.Context(), "t")
	succeeds(t, err)
}

// wantDropped compares the number of kept events for each ID.
func wantDropped(t *testing.T, c *client.Client, forEnded, forNobody int) {
	t.Helper()
	var got []string
	for f, err := range c.DroppedEvents(t.Context(), "") {
		succeeds(t, err)
		got = append(got, fmt.Sprintf("%s %s %s %s", f.Entity, f.Operation, f.Input, f.Failure.Type))
	}
	slices.Sort(got)
	want := slices.Concat(slices.Repeat([]string{`nobody say "nobody" `}, forNobody), slices.Repeat([]string{`t say "t" ended`}, forEnded))
	if !slices.Equal(got, want) {
		t.Fatalf("dropped are %q, want %q", got, want)
	}
}

func TestEventsWithoutAnOpenRunAreKept(t *testing.T) {
	want := struct{ forEnded, forNobody int }{3, 3}
	for _, rules := range eachRules {
		bothWays(t, func(t *testing.T, start starter) {
			n, ctx := start(t, talksWithSenders(rules)), t.Context()
			c := n.Client()
			endTalk(t, c, "-")
			succeeds(t, client.Signal(ctx, c, talkLog.Key("e"), talkPass, "nobody"))
			sendFrom(t, c, "t", talkSend, talkSend, talkStart)
			sendFrom(t, c, "nobody", talkSend, talkSend)
			n.Crash()
			time.Sleep(time.Minute) // simulated; they may be sent again
			wantDropped(t, c, want.forEnded, want.forNobody)
			if signals := failedSignalsOf(t, c, ""); len(signals) > 0 {
				t.Errorf("the failed signals are %+v", signals)
			}
			o, err := c.Overview(ctx)
			if err != nil || len(o.Troubles) != 1 || o.Troubles[0].Kind != history.TroubleEvent || int(o.Troubles[0].Count) != want.forEnded+want.forNobody {
				t.Errorf("%s: the troubles are %+v, %v", rules, o.Troubles, err)
			}
		})
	}
}

func TestWhyAndDryRunMentionDroppedEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := reprisetest.Start(t, talksWithSenders(newRules), reprisetest.Keep()).Client(), t.Context()
		mentions := func(want int) {
			t.Helper()
			why, err := c.Why(ctx, "t")
			succeeds(t, err)
			dry, err := c.Preview(ctx, "t", client.Change{Action: history.Rewind})
			succeeds(t, err)
			for _, said := range [][]string{why.Sentences, dry.Consequences} {
				if strings.Count(fmt.Sprint(said), "reprise unhandled --kind event --prefix t") != want {
					t.Errorf("want the command %d times in %q", want, said)
				}
			}
		}
		endTalk(t, c, "-!")
		sendFrom(t, c, "t2", talkSend)
		mentions(0)
		sendFrom(t, c, "t", talkSend)
		mentions(1)
		succeeds(t, c.DismissDroppedEvents(ctx, "t", time.Now()))
		mentions(0)
	})
}

func TestWhatDeletesDroppedEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := reprisetest.Start(t, talksWithSenders(newRules), reprisetest.Keep()), t.Context()
		c := n.Client()
		endTalk(t, c, "-!")
		sendFrom(t, c, "t", talkSend)
		sendFrom(t, c, "nobody", talkSend)
		between := time.Now()
		time.Sleep(time.Second) // simulated; the next one is later
		sendFrom(t, c, "nobody", talkSend)
		succeeds(t, c.Rewind(ctx, "t", ""))
		_, err := c.Wait(ctx, "t")
		succeeds(t, err)
		wantDropped(t, c, 1, 2)

		if err := c.DismissDroppedEvents(ctx, "@talk.log@t", between); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("dismiss for an entity: %v", err)
		}
		succeeds(t, c.DismissDroppedEvents(ctx, "nobody", between))
		wantDropped(t, c, 1, 1)
		for _, id := range []history.InstanceID{"t", "nobody"} {
			_, err := c.Purge(ctx, id)
			succeeds(t, err)
		}
		wantDropped(t, c, 0, 0)

		// Retention purges the run, but not the event of a client that has got no error.
		succeeds(t, c.SetTaskHub(ctx, c.TaskHubName(), &history.HubSettings{Retain: history.Retention{Completed: time.Minute}}))
		endTalk(t, c, "-")
		succeeds(t, n.Process().Runs().Raise(ctx, api.RaiseRequest{Instance: api.InstanceRef{Hub: history.DefaultTaskHub, ID: "t"}, Name: "say", Data: history.Payload(`"t"`)}))
		wantKinds(t, client.Raise(ctx, c, "t", talkSay, "t"), client.ErrEnded)
		time.Sleep(30 * 24 * time.Hour) // simulated
		_, err = c.Status(ctx, "t")
		wantKinds(t, err, client.ErrNotFound)
		wantDropped(t, c, 1, 0)
	})
}

func TestEventWithAStartAfterAnEnd(t *testing.T) {
	for _, rules := range eachRules {
		for _, end := range []history.Status{history.Canceled, history.Terminated, history.Failed} {
			synctest.Test(t, func(t *testing.T) {
				c, ctx := reprisetest.Start(t, talksWithSenders(rules)).Client(), t.Context()
				h, err := client.Run(ctx, c, talkCode, "!", client.WithID("t"))
				succeeds(t, err)
				time.Sleep(time.Second) // simulated; it waits for a message
				switch end {
				case history.Canceled:
					succeeds(t, h.Cancel(ctx))
				case history.Terminated:
					succeeds(t, c.Terminate(ctx, "t", nil))
				default:
					succeeds(t, client.Raise(ctx, c, "t", talkSay, "first"))
				}
				_, err = c.Wait(ctx, "t")
				succeeds(t, err)
				sendFrom(t, c, "t", talkRelay, talkStart)
				dropped := 0
				if end != history.Failed {
					dropped = 2
				}
				wantDropped(t, c, dropped, 0)
				if in, err := c.Status(ctx, "t"); err != nil || in.Status != end || len(in.Untaken) != 2-dropped {
					t.Errorf("%s, %v: it is %v with %v; %v", rules, end, in.Status, in.Untaken, err)
				}
			})
		}
	}
}
