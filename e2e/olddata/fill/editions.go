package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/e2e/olddata"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// addEditions adds what came with format level 7.
func (f *filler) addEditions(batch string) {
	f.addCanceledCalls(batch)
	f.addCarriedMessages(batch)
	f.addGuardedRewind(batch)
	f.addLastResult(batch)
	for _, name := range []string{"drained", "expired", "sender"} {
		f.awaits(f.story(batch, name), "approval")
	}
	f.awaits(f.story(batch, "expiring"), "timer")
	f.awaits(f.slowStory(batch, "racing"), "cue")
	f.slowStory(batch, "draining") // not among the facts: its ten minutes are over when the cluster runs again
	must(olddata.Until(f.ctx, func() (bool, error) {
		dropped, _, err := f.client.DroppedEventsPage(f.ctx, history.InstanceID(batch), "")
		return len(dropped) == 1, err
	}))

	hub := history.TaskHub(batch + "-edition")
	must(f.client.SetTaskHub(f.ctx, hub, &history.HubSettings{}))
	c := f.client.InTaskHub(hub)
	for release, withdraw := range map[string]func(context.Context, string) error{"bad": c.WithdrawRelease, "moved": c.MoveRuns} {
		must(c.SetCanary(f.ctx, history.Canary{Release: release})) // so the task hub knows the release
		must(withdraw(f.ctx, release))
	}
	must(c.EndCanary(f.ctx))
}

// addCanceledCalls adds calls that were canceled while they ran. In the last batch, one is still in its grace period.
func (f *filler) addCanceledCalls(batch string) {
	for _, name := range []string{"late", "unknown", "earlier"} {
		f.awaits(f.cue(f.slowStory(batch, name)), "approval")
	}
	f.awaits(f.cue(f.slowStory(batch, "fallback")), "note")
	stopped := f.slowStory(batch, "stopped")
	must(f.client.Terminate(f.ctx, stopped, nil))
	f.reaches(stopped, history.Terminated)

	if batch == olddata.Logged {
		f.awaitsCanceledCall(f.cue(f.slowStory(batch, "grace"))) // not among the facts: its wait ends with the process
	}
}

// addCarriedMessages adds two runs with unread events and updates. One has continued as new since.
func (f *filler) addCarriedMessages(batch string) {
	ctx, cancel := context.WithCancel(f.ctx)
	var callers sync.WaitGroup
	defer callers.Wait()
	defer cancel()
	carried := f.story(batch, "carried")
	for _, id := range []history.InstanceID{carried, f.story(batch, "carrying")} {
		f.awaits(id, "cue")
		for n := 1; n <= 2; n++ {
			must(client.Raise(ctx, f.client, id, olddata.Note, fmt.Sprint("note:", n)))
			f.until(id, func(in client.Instance) bool { return len(in.Untaken) == 2*n-1 })
			callers.Go(func() {
				if _, err := client.Update(ctx, f.client.WithMessageID(fmt.Sprint("put-", n)), id, olddata.Put, n); ctx.Err() == nil {
					must(err)
				}
			})
			f.until(id, func(in client.Instance) bool { return len(in.Untaken) == 2*n })
		}
	}
	f.until(f.cue(carried), func(in client.Instance) bool { return string(in.Input) == `"reader"` && waitsFor(in, "cue") })
}

// addGuardedRewind adds a rewound run that is parked for a decision.
func (f *filler) addGuardedRewind(batch string) {
	f.shop.Declines.Store(true)
	id := f.story(batch, "guarded")
	f.reaches(id, history.Failed)
	f.shop.Declines.Store(false)
	again := &history.Guard{Decisions: []history.Decision{{Choice: history.RunAgain, Step: "step"}}}
	must(f.client.RewindWith(f.ctx, id, client.RewindOptions{Reason: "the card works again", Guard: again}))
	must(client.Raise(f.ctx, f.client, id, olddata.Approval, "")) // it parks when it would end without its apology
	f.until(id, func(in client.Instance) bool { return in.Parked != "" })
}

// addLastResult adds a schedule that keeps its only run.
func (f *filler) addLastResult(batch string) {
	name := batch + "-result"
	must(f.client.Schedules().Create(f.ctx, schedule.Spec{
		Name: name, Every: schedule.Duration(olddata.Delay), From: time.Now().Add(1000 * olddata.Delay),
		Target: get(client.ScheduledStart(f.client, olddata.Order, olddata.Input{Kind: olddata.Plain})),
	}))
	f.reaches(get(f.client.Schedules().Trigger(f.ctx, name)), history.Completed)
	must(olddata.Until(f.ctx, func() (bool, error) {
		view, err := f.client.Schedules().Get(f.ctx, name)
		return len(view.Recent) == 1, err
	}))
}

func (f *filler) story(batch, name string) history.InstanceID {
	id := history.InstanceID(batch + "-" + name)
	get(client.Run(f.ctx, f.client, olddata.Story, name, client.StartOnce(id)))
	return id
}

// slowStory is like story, but returns when the function of the slow step has begun.
func (f *filler) slowStory(batch, name string) history.InstanceID {
	id := f.story(batch, name)
	must(olddata.Until(f.ctx, func() (bool, error) {
		_, begun := olddata.SlowSteps.Load(id)
		return begun, nil
	}))
	return id
}

func (f *filler) cue(id history.InstanceID) history.InstanceID {
	must(client.Raise(f.ctx, f.client, id, olddata.Cue, ""))
	return id
}
