package main

import (
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/e2e/olddata"
	"github.com/reprise-run/reprise/history"
)

// addBulk adds what came with format level 8. The large order of addEffects is a value beside the log at that level.
func (f *filler) addBulk(batch string) {
	f.addImports(batch)
	f.addActivityJobs(batch)
	f.addPriorities(batch)
	f.addOperatorsWork(batch)

	trip := f.run(batch+"-trip", olddata.Trip, "reserve")
	f.awaits(trip+"-child", "approval")
	must(client.Cancel(f.ctx, f.client, trip+"-child"))
	f.awaits(trip, "approval")

	scan := get(f.client.WriteBlob(f.ctx, strings.NewReader(olddata.Scan)))
	folder := get(f.client.WriteBlob(f.ctx, strings.NewReader(string(scan))))
	f.awaits(get(client.Run(f.ctx, f.client, olddata.Filed, folder, client.WithID(id(batch, "filed")))).ID(), "approval")

	f.awaits(f.run(batch+"-result-field", olddata.Discounted, "result"), "approval")
	offered := f.run(batch+"-message-field", olddata.Discounted, "message")
	must(client.Raise(f.ctx, f.client, offered, olddata.Offered, olddata.Offer{Item: "lamp", Coupon: "message:old"}))
	f.awaits(offered, "approval")

	get(client.CallEntity(f.ctx, f.client.WithMessageID("call"), olddata.Account.Key(batch+"-called"), olddata.Add, 7))
	if batch == olddata.Flushed {
		f.addMark()
	}
}

// addImports adds a batch that is open, one that has tolerated its failed item, and one that has failed its run.
func (f *filler) addImports(batch string) {
	f.shop.Declines.Store(true)
	defer f.shop.Declines.Store(false)
	f.reaches(f.run(batch+"-tolerant", olddata.Import, "reserve charge ship"), history.Completed)
	f.reaches(f.run(batch+"-broken", olddata.Import, "reserve charge charge ship"), history.Failed)
	open := f.run(batch+"-importing", olddata.Import, "reserve charge pack ship")
	must(olddata.Until(f.ctx, func() (bool, error) {
		all, err := f.client.Batches(f.ctx, open)
		return len(all) == 1 && all[0].Done == 1 && all[0].Failed == 1 && f.hasBegun(string(open)+"/2/pack"), err
	}))
}

// addActivityJobs adds a job that runs, one that has failed, and the generation of a purged one.
func (f *filler) addActivityJobs(batch string) {
	f.shop.Declines.Store(true)
	defer f.shop.Declines.Store(false)
	job := func(name, step string) history.InstanceID {
		task := batch + "-" + name + "/" + step
		id := f.run(batch+"-"+name, olddata.Task.Job(), task)
		must(olddata.Until(f.ctx, func() (bool, error) { return f.hasBegun(task), nil }))
		return id
	}
	job("running-job", "pack")
	f.reaches(job("failed-job", "charge"), history.Failed)
	purged := job("purged-job", "ship")
	f.reaches(purged, history.Completed)
	get(f.client.Purge(f.ctx, purged))
	delete(f.facts.Instances, purged)
}

func (f *filler) hasBegun(task string) bool {
	_, ok := f.shop.Keys.Load(task)
	return ok
}

// addPriorities adds runs in a declared queue: one has freed its place, one has the place, and two wait. The starts
// have only the name, so the code computes key and priority.
func (f *filler) addPriorities(batch string) {
	start := func(name string, priority int, kind olddata.Kind) history.InstanceID {
		input := get(json.Marshal(olddata.Ticket{Key: batch, Priority: priority, Kind: kind}))
		get(f.client.Start(f.ctx, olddata.Ranked.Name(), input, client.WithID(id(batch, name))))
		return id(batch, name)
	}
	f.awaits(start("freed", 0, olddata.Event), "approval")
	f.awaitsTask(start("busy", 0, olddata.Activity), 1)
	start("low", -5, olddata.Plain)
	start("high", 5, olddata.Plain)
	must(olddata.Until(f.ctx, func() (bool, error) {
		d, err := f.client.Queues().Get(f.ctx, history.QueueQuery{Queue: olddata.Lanes.Name(), Key: &batch})
		return len(d.Waiters) == 2, err
	}))
}

// addOperatorsWork adds a suspension that covers a child, and a restart that has left its execution.
func (f *filler) addOperatorsWork(batch string) {
	family := f.start(batch, "family", olddata.Child)
	f.waits(family+"-child", "approval")
	must(f.client.Suspend(f.ctx, family, "stocktaking"))
	f.reaches(family+"-child", history.Suspended)

	restarted := f.start(batch, "restarted", olddata.Plain)
	f.reaches(restarted, history.Completed)
	f.reaches(get(f.client.Restart(f.ctx, restarted, client.AllowRepeats())), history.Completed)
}

// addMark waits until retention has left only the mark of a chosen ID. A new leader needs a minute for that.
func (f *filler) addMark() {
	must(f.client.SetTaskHub(f.ctx, olddata.BriefHub, &history.HubSettings{Retain: history.Retention{Completed: time.Second}}))
	hub := f.client.InTaskHub(olddata.BriefHub)
	get(client.Execute(f.ctx, hub, olddata.Order, olddata.Input{Kind: olddata.Plain}, client.WithID("once")))
	must(olddata.Until(f.ctx, func() (bool, error) {
		_, err := hub.Status(f.ctx, "once")
		if errors.Is(err, client.ErrNotFound) {
			return true, nil
		}
		return false, err
	}))
}

func id(batch, name string) history.InstanceID { return history.InstanceID(batch + "-" + name) }
