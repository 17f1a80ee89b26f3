//go:build long

package olddata

import (
	"slices"
	"strings"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// checkFlow looks at what came with format level 5, before anything has gone on.
func (c *oldCluster) checkFlow(batch string) {
	c.checkQueue(batch, id(batch, "holder"), id(batch, "next"), id(batch, "last"))
	if key := c.limiterKey(batch); key.Calls != 1 || key.Hold != nil {
		c.t.Errorf("the limiter has %+v; want one spent permit", key)
	}
	if key := c.limiterKey(batch + "-held"); key.Hold == nil || key.Hold.Reason != "strike" {
		c.t.Errorf("the limiter has %+v; want a hold", key)
	}
	c.checkStream(batch, "reserve:old", client.FinalOnly(), client.NoWait())
	c.checkSignals(batch + "-signaled")
	if hub, err := c.InTaskHub(history.TaskHub(batch + "-encrypted")).TaskHub(c.ctx()); err != nil || hub.Settings.EncryptTo != ArchiveKey {
		c.t.Errorf("the task hub with an encrypted archive is %+v, %v", hub, err)
	}
}

// checkQueue compares the key of a batch with its holder and its waiting runs, in their order.
func (c *oldCluster) checkQueue(batch string, want ...history.InstanceID) {
	d, err := c.Queues().Get(c.ctx(), history.QueueQuery{Queue: Counter.Name(), Key: &batch})
	check(c.t, err)
	same := slices.EqualFunc(slices.Concat(d.Holders, d.Waiters), want, func(r history.QueuedRun, id history.InstanceID) bool { return r.Instance == id })
	if !same || len(d.Holders) != 1 || d.Limits != Counter.Limits() || len(d.KeyStates) != 1 {
		c.t.Fatalf("the queue is %+v; want the runs %v", d, want)
	}
	if set := d.KeyStates[0].Set; set.MaxWaiting == nil || *set.MaxWaiting != 5 {
		c.t.Errorf("the key %s has lost the limit of the operator: %+v", batch, set)
	}
}

func (c *oldCluster) limiterKey(key string) history.LimiterKeyState {
	d, err := c.Limiters().Get(c.ctx(), history.LimiterQuery{Limiter: Carrier.Name(), Key: &key})
	if err != nil || d.Declared != Carrier.Rates() || len(d.KeyStates) != 1 {
		c.t.Fatalf("the limiter with the key %s is %+v, %v", key, d, err)
	}
	return d.KeyStates[0]
}

// checkStream compares the items that are left after retractions.
func (c *oldCluster) checkStream(batch, steps string, opts ...client.ReadOption) {
	var items []client.Item[string]
	for item, err := range client.Read(c.ctx(), c.Client, id(batch, "tracked"), Tracking, opts...) {
		check(c.t, err)
		items = item.Apply(items)
	}
	want := strings.Fields(batch + " " + steps)
	if !slices.EqualFunc(items, want, func(item client.Item[string], value string) bool { return item.Value == value }) {
		c.t.Errorf("the stream has %+v; want %q", items, want)
	}
}

// checkSignals finds the failed signal of an account, and repeats the delivered one, which must have no effect.
func (c *oldCluster) checkSignals(key string) {
	ctx, account := c.ctx(), Account.Key(key)
	failed, _, err := c.FailedSignalsPage(ctx, account.ID(), "")
	if err != nil || len(failed) != 1 || failed[0].Operation != Overdraw.Name() || string(failed[0].Input) != "99" || failed[0].Failure.Message != "no credit" {
		c.t.Errorf("the failed signals of %s are %+v, %v", key, failed, err)
	}
	check(c.t, DeliverDeposit(ctx, c.Client, key, c.facts.Delivered))
	if balance, err := client.CallEntity(ctx, c.Client, account, Add, 0); err != nil || balance != 5 {
		c.t.Errorf("after a repeated delivery, %s has %d, %v; want 5", key, balance, err)
	}
}

// finishFlow ends the hold of the limiter, and reads the whole stream.
func (c *oldCluster) finishFlow(batch string) {
	_, err := c.Limiters().Change(c.ctx(), history.LimiterChange{Limiter: Carrier.Name(), Key: new(batch + "-held"), Open: true})
	check(c.t, err)
	c.output(id(batch, "held"))
	c.checkStream(batch, "reserve:old pack:new ship:new")
}
