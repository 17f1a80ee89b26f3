package main

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/e2e/olddata"
	"github.com/reprise-run/reprise/history"
)

// addFlow adds what came with format level 5.
func (f *filler) addFlow(batch string) {
	f.addQueue(batch)
	f.addLimiter(batch)
	f.addStream(batch)
	f.addRepeatedPayload(batch)
	f.addSignals(batch)
	must(f.client.SetTaskHub(f.ctx, history.TaskHub(batch+"-encrypted"), &history.HubSettings{EncryptTo: olddata.ArchiveKey}))
}

// addQueue adds a key with a run that has its place, two that wait, and a limit of an operator.
func (f *filler) addQueue(batch string) {
	queue, inQueue := olddata.Counter.Name(), client.InQueue(olddata.Counter, batch)
	f.waits(f.start(batch, "holder", olddata.Event, inQueue), "approval")
	for i, name := range []string{"next", "last"} {
		f.start(batch, name, olddata.Plain, inQueue)
		must(olddata.Until(f.ctx, func() (bool, error) {
			d, err := f.client.Queues().Get(f.ctx, history.QueueQuery{Queue: queue, Key: &batch})
			return len(d.Waiters) > i, err
		}))
	}
	get(f.client.Queues().Change(f.ctx, history.QueueChange{Queue: queue, Key: &batch, MaxWaiting: new(5)}))
}

// addLimiter adds a key whose only permit is spent, and one that an operator holds. An activity waits for each.
func (f *filler) addLimiter(batch string) {
	held := batch + "-held"
	f.reaches(f.run(batch+"-permitted", olddata.Limited, batch), history.Completed)
	get(f.client.Limiters().Change(f.ctx, history.LimiterChange{Limiter: olddata.Carrier.Name(), Key: &held, Hold: true, Reason: "strike"}))
	f.reaches(f.run(batch+"-limited", olddata.Limited, batch), history.Running)
	f.reaches(f.run(held, olddata.Limited, held), history.Running)
}

// addStream adds a stream with a published item, one of a finished activity, and one of an attempt that still runs.
func (f *filler) addStream(batch string) {
	for item, err := range client.Read(f.ctx, f.client, f.run(batch+"-tracked", olddata.Tracked, batch), olddata.Tracking) {
		if get(item, err).Value == "pack:old" {
			return
		}
	}
}

// addRepeatedPayload adds a history that has one payload three times.
func (f *filler) addRepeatedPayload(batch string) {
	before := get(f.client.TaskHub(f.ctx)).Bytes
	f.waits(f.run(batch+"-copied", olddata.Copied, olddata.Catalog), "approval")
	if stored := get(f.client.TaskHub(f.ctx)).Bytes - before; stored >= 3*int64(len(olddata.Catalog)) {
		must(fmt.Errorf("the catalog is not stored once: its order takes %d bytes", stored))
	}
}

// addSignals adds a failed signal, and the receipt of one that was delivered.
func (f *filler) addSignals(batch string) {
	account := olddata.Account.Key(batch + "-signaled")
	if f.facts.Delivered.IsZero() {
		f.facts.Delivered = time.Now().UTC()
	}
	must(client.Signal(f.ctx, f.client, account, olddata.Overdraw, 99))
	must(olddata.DeliverDeposit(f.ctx, f.client, account.Key(), f.facts.Delivered))
	f.entityHas(account.ID(), func(e client.Entity) bool { return string(e.State) == "5" })
}

func (f *filler) run(name string, o reprise.Orchestrator[string, string], input string) history.InstanceID {
	id := history.InstanceID(name)
	get(client.Run(f.ctx, f.client, o, input, client.WithID(id)))
	f.facts.Instances[id] = olddata.Instance{}
	return id
}
