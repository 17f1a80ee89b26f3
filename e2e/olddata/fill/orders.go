package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/e2e/olddata"
	"github.com/reprise-run/reprise/history"
)

// addOrders adds what all releases have.
func (f *filler) addOrders(batch string) {
	f.shop.Declines.Store(true)
	f.reaches(f.start(batch, "completed", olddata.Plain), history.Completed)
	f.reaches(f.start(batch, "failed", olddata.Charge), history.Failed)
	f.waits(f.start(batch, "retry", olddata.Retry), "step")
	f.waits(f.start(batch, "timer", olddata.Timer), "timer")
	f.waits(f.start(batch, "event", olddata.Event), "approval")
	f.waits(f.start(batch, "activity", olddata.Activity), "step")
	f.waits(f.start(batch, "continued", olddata.Continued), "approval")
	f.reaches(f.start(batch, "delayed", olddata.Plain, client.WithStartAt(time.Now().Add(olddata.Delay))), history.Pending)

	parent := f.start(batch, "parent", olddata.Child)
	f.waits(parent+"-child", "approval")

	terminated := f.start(batch, "terminated", olddata.Event)
	f.waits(terminated, "approval")
	must(f.client.Terminate(f.ctx, terminated, history.Payload(`"not needed"`)))
	f.reaches(terminated, history.Terminated)

	// One account is locked, and a call waits for it. Another one expects a signal.
	locked, free := olddata.Account.Key(batch), olddata.Account.Key(batch+"-free")
	f.waits(f.start(batch, "lock", olddata.Lock), "approval")
	f.start(batch, "caller", olddata.Caller)
	f.entityHas(locked.ID(), func(e client.Entity) bool { return e.Backlog == 1 })
	must(client.Signal(f.ctx, f.client, free, olddata.Add, 20, client.WithSignalAt(time.Now().Add(olddata.Delay))))
	must(client.Signal(f.ctx, f.client, free, olddata.Add, 3))
	f.entityHas(free.ID(), func(e client.Entity) bool { return e.Exists })
}

func (f *filler) start(batch, name string, kind olddata.Kind, opts ...client.StartOption) history.InstanceID {
	id := history.InstanceID(batch + "-" + name)
	opts = append(opts, client.WithID(id), client.WithTags(map[string]string{"batch": batch}))
	get(client.Run(f.ctx, f.client, olddata.Order, olddata.Input{Kind: kind, Account: batch}, opts...))
	f.facts.Instances[id] = olddata.Instance{}
	return id
}

func (f *filler) reaches(id history.InstanceID, status history.Status) {
	f.until(id, func(in client.Instance) bool { return in.Status == status })
}

// waits returns when an order has done its first step, and waits for something whose description has the word.
func (f *filler) waits(id history.InstanceID, word string) {
	f.until(id, func(in client.Instance) bool {
		return in.CustomStatus != nil && slices.ContainsFunc(in.Waiting, func(w string) bool { return strings.Contains(w, word) })
	})
}

func (f *filler) until(id history.InstanceID, done func(client.Instance) bool) {
	var in client.Instance
	err := olddata.Until(f.ctx, func() (ok bool, err error) {
		if in, err = f.client.Status(f.ctx, id); errors.Is(err, client.ErrNotFound) {
			return false, nil
		}
		return err == nil && done(in), err
	})
	if err != nil {
		must(fmt.Errorf("wait for %s, which is %+v: %w", id, in, err))
	}
	f.facts.Instances[id] = olddata.Instance{}
}

func (f *filler) entityHas(id history.InstanceID, done func(client.Entity) bool) {
	must(olddata.Until(f.ctx, func() (bool, error) {
		e, err := f.client.Entity(f.ctx, id)
		return done(e), err
	}))
}
