package main

import (
	"os"
	"slices"
	"strings"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/e2e/olddata"
	"github.com/reprise-run/reprise/history"
)

// addEffects adds what came with format level 6.
func (f *filler) addEffects(batch string) {
	if batch == olddata.Flushed {
		f.addJournals()
		get(f.client.RevokeCertificate(f.ctx, olddata.RevokedKey))
	}
	f.addLocalKey(batch)
	f.addSagas(batch)
	f.addMessages(batch)
	f.addKeptExecution(batch)
	f.awaits(f.run(batch+"-cooling", olddata.Cooling, ""), "timer")
	f.awaits(f.run(batch+"-versioned", olddata.Versioned, ""), "approval")
	f.awaits(f.runWith(batch+"-away", olddata.Away, client.InQueue(olddata.Newest, batch)), "approval")

	panicked := f.run(batch+"-panicked", olddata.Fragile, "")
	f.until(panicked, func(in client.Instance) bool { return in.Parked != "" })
	delete(f.facts.Instances, panicked) // other code continues it at once

	large := history.InstanceID(batch + "-large")
	get(client.Run(f.ctx, f.client, olddata.Order, olddata.Input{Kind: olddata.Event, Account: olddata.LargeText(batch)}, client.WithID(large)))
	f.waits(large, "approval")
}

// addJournals makes a backup, after which the replicas note their changes for an increment.
func (f *filler) addJournals() {
	dir := get(os.MkdirTemp("", "olddata-backup-"))
	const anyKey = "age1gg5s7m84pk4m3ms9yrpl6r4a92auz6mwp4a902jd6h98pvendvesqrp8vs" // releases differ in how they ask for a plain backup
	get(backup.Create(f.ctx, f.client, backup.Dir(dir), backup.Options{EncryptTo: []string{anyKey}}))
	must(os.RemoveAll(dir))
}

// addLocalKey adds a local activity that has got its key, and still runs.
func (f *filler) addLocalKey(batch string) {
	id := f.run(batch+"-keyed", olddata.Keyed, "")
	delete(f.facts.Instances, id) // each repetition adds to its history
	if f.facts.Keys == nil {
		f.facts.Keys = map[history.InstanceID]string{}
	}
	must(olddata.Until(f.ctx, func() (bool, error) {
		key, ok := olddata.LocalKeys.Load(id)
		if ok {
			f.facts.Keys[id] = key.(string)
		}
		return ok, nil
	}))
}

// addSagas adds one that is open, one in its undo, one that is undone, and one that was done again after that.
// In the last batch, another one waits for a canceled function that runs on.
func (f *filler) addSagas(batch string) {
	f.shop.Declines.Store(true)
	f.awaits(f.run(batch+"-booked", olddata.Booking, "reserve ship"), "approval")
	f.awaitsTask(f.run(batch+"-undoing", olddata.Booking, "reserve wrap ship charge"), 6)
	f.reaches(f.run(batch+"-undone", olddata.Booking, "reserve charge"), history.Failed)
	redone := f.run(batch+"-redone", olddata.Booking, "reserve charge")
	f.reaches(redone, history.Failed)
	f.shop.Declines.Store(false)
	redo := &history.Guard{Decisions: []history.Decision{{Choice: history.Redo, Step: "book"}}}
	must(f.client.RewindWith(f.ctx, redone, client.RewindOptions{Undone: history.RedoUndone, Guard: redo}))
	f.awaits(redone, "approval")

	if batch == olddata.Logged {
		stubborn := f.run(batch+"-stubborn", olddata.Booking, "reserve stubborn")
		f.awaitsTask(stubborn, 2)
		must(client.Cancel(f.ctx, f.client, stubborn))
		f.awaitsCanceledCall(stubborn)
		delete(f.facts.Instances, stubborn) // its wait ends with the process
	}
}

// addMessages adds an event with tags, an update with its reply, both with message IDs, and events that nobody has taken.
func (f *filler) addMessages(batch string) {
	basket := f.runWith(batch+"-basket", olddata.Basket, client.WithTags(map[string]string{olddata.Tenant: "initech"}))
	must(olddata.SendNote(f.ctx, f.client, basket, "note:old"))
	f.awaits(basket, "approval")
	get(client.Update(f.ctx, f.client.WithMessageID("put"), basket, olddata.Put, 2))

	for _, name := range []string{"untaken", "left"} {
		id := f.start(batch, name, olddata.Event)
		f.waits(id, "approval")
		must(client.Raise(f.ctx, f.client, id, olddata.Note, "note:old"))
		f.until(id, func(in client.Instance) bool { return len(in.Untaken) == 1 })
	}
	left := history.InstanceID(batch + "-left")
	must(client.Raise(f.ctx, f.client, left, olddata.Approval, "approval:old"))
	f.reaches(left, history.Completed)
}

// addKeptExecution adds a task hub with the new settings, a canary, and an order that has continued as new.
func (f *filler) addKeptExecution(batch string) {
	name := history.TaskHub(batch + "-kept")
	hub := f.client.InTaskHub(name)
	must(f.client.SetTaskHub(f.ctx, name, &olddata.KeptSettings))
	must(hub.SetCanary(f.ctx, history.Canary{Release: "next", Percent: 5}))
	for { // the leader of its partition may not know the settings yet
		get(client.Run(f.ctx, hub, olddata.Order, olddata.Input{Kind: olddata.Continued}, client.WithID("continued"), client.ReplaceExisting(history.Terminated)))
		var in client.Instance
		must(olddata.Until(f.ctx, func() (_ bool, err error) {
			in, err = hub.Status(f.ctx, "continued")
			return waitsFor(in, "approval"), err
		}))
		if len(in.Earlier) == 1 {
			return
		}
		must(hub.Terminate(f.ctx, "continued", nil))
		get(hub.Wait(f.ctx, "continued"))
	}
}

func (f *filler) runWith(name string, o reprise.Orchestrator[string, string], opt client.StartOption) history.InstanceID {
	id := history.InstanceID(name)
	get(client.Run(f.ctx, f.client, o, "", client.WithID(id), opt))
	return id
}

// awaits is like waits, for orchestrators without a custom status.
func (f *filler) awaits(id history.InstanceID, word string) {
	f.until(id, func(in client.Instance) bool { return waitsFor(in, word) })
}

func waitsFor(in client.Instance, word string) bool {
	return slices.ContainsFunc(in.Waiting, func(w string) bool { return strings.Contains(w, word) })
}

// awaitsCanceledCall returns when a run has canceled an activity.
func (f *filler) awaitsCanceledCall(id history.InstanceID) {
	must(olddata.Until(f.ctx, func() (bool, error) {
		in, err := olddata.Describe(f.ctx, f.client, id)
		return slices.ContainsFunc(in.Events, func(e olddata.HistoryEvent) bool { return e.Kind == int(history.KindTaskCancelRequested) }), err
	}))
}

// awaitsTask returns when the activity with a number runs. The record of the rules has the number 0.
func (f *filler) awaitsTask(id history.InstanceID, task int32) {
	f.until(id, func(in client.Instance) bool {
		return len(in.Causes) == 1 && in.Causes[0].State == history.ActivityRunning && *in.Causes[0].Task == task
	})
}
