package main

import (
	"log"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/e2e/olddata"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// addScheduleAndWorker adds what came with format level 4.
func (f *filler) addScheduleAndWorker(batch string) {
	// The schedule has a run that has not ended. Its first own time comes after the kill.
	must(f.client.Schedules().Create(f.ctx, schedule.Spec{
		Name: batch, Every: schedule.Duration(olddata.Delay), From: time.Now().Add(olddata.Delay),
		Target: get(client.ScheduledStart(f.client, olddata.Order, olddata.Input{Kind: olddata.Activity})),
	}))
	f.waits(get(f.client.Schedules().Trigger(f.ctx, batch)), "step")

	if batch == olddata.Flushed {
		go f.shop.Worker(func(err error) { log.Print("worker: ", err) }).RunAt(f.ctx, f.nodes[0].APIAddr())
	}
	id := history.InstanceID(batch + "-worker")
	get(f.client.Start(f.ctx, olddata.WorkerOrder, history.Payload("{}"), client.WithID(id), client.WithTags(map[string]string{"batch": batch})))
	f.until(id, func(in client.Instance) bool {
		return len(in.Causes) == 1 && in.Causes[0].State == history.ActivityRunning && *in.Causes[0].Task == 1
	})
}
