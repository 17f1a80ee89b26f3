//go:build long

package olddata

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/preflight"
)

// tasks has each input of [Task], and says whether the old release and this one run it.
var tasks = map[string]struct{ old, new bool }{
	"tolerant/0/reserve": {true, false}, "tolerant/1/charge": {true, true}, "tolerant/2/ship": {true, false},
	"broken/0/reserve": {true, false}, "broken/1/charge": {true, true}, "broken/2/charge": {true, true}, "broken/3/ship": {false, true},
	"importing/0/reserve": {true, false}, "importing/1/charge": {true, false}, "importing/2/pack": {true, true}, "importing/3/ship": {false, true},
	"running-job/pack": {true, true}, "failed-job/charge": {true, true}, "purged-job/ship": {true, true},
}

// checkValueFiles makes sure that the first node has values beside its log. The large orders and the blobs read them.
func (c *oldCluster) checkValueFiles(disk vfs.FS) {
	names, err := disk.List(path.Join("/", Nodes[0], "raft/values"))
	if err != nil || !slices.ContainsFunc(names, func(name string) bool { return path.Ext(name) == ".values" }) {
		c.t.Errorf("the files of values are %v, %v", names, err)
	}
}

// checkBulk looks at what came with format level 8, before anything has gone on.
func (c *oldCluster) checkBulk(batch string) {
	ctx := c.ctx()
	c.checkImport(id(batch, "tolerant"), history.Failed, 2, "1/charge")
	c.checkImport(id(batch, "broken"), history.Failed, 1, "1/charge", "2/charge")
	c.checkImport(id(batch, "importing"), history.Running, 1, "1/charge")

	d, err := c.Queues().Get(ctx, history.QueueQuery{Queue: Lanes.Name(), Key: &batch})
	var runs []string
	for _, r := range slices.Concat(d.Holders, d.Waiters) {
		runs = append(runs, fmt.Sprint(r.Instance, ":", r.Priority))
	}
	if want := []string{batch + "-busy:0", batch + "-high:5", batch + "-low:-5"}; err != nil || !slices.Equal(runs, want) || d.Limits != Lanes.Limits() {
		c.t.Errorf("the declared queue is %+v, %v; want the runs %v", d, err, want)
	}

	in, err := c.Status(ctx, id(batch, "restarted"))
	if err != nil || len(in.Earlier) != 1 || c.results(c.Client, in.ID, in.Earlier[0].ID) != "reserve:old ship:old" {
		c.t.Errorf("the restart has left the executions %+v, %v; want one with two steps", in.Earlier, err)
	}
	c.checkUnhandled(batch)
	c.checkKeptFields()
}

// checkImport compares the progress of a batch, and its failed items.
func (c *oldCluster) checkImport(id history.InstanceID, status history.Status, done int64, failed ...string) {
	c.t.Helper()
	all, err := c.Batches(c.ctx(), id)
	if err != nil || len(all) != 1 || all[0].Status != status || all[0].Done != done || all[0].Failed != int64(len(failed)) {
		c.t.Errorf("the batches of %s are %+v, %v; want one that is %v, with %d done and %d failed", id, all, err, status, done, len(failed))
	}
	var items []string
	for f, err := range client.FailedItems[string](c.ctx(), c.Client, id) {
		check(c.t, err)
		if items = append(items, strings.TrimPrefix(f.Item, string(id)+"/")); !strings.Contains(f.Err.Error(), "the card was declined") {
			c.t.Errorf("%s has failed with %v", f.Item, f.Err)
		}
	}
	if slices.Sort(items); !slices.Equal(items, failed) {
		c.t.Errorf("%s has the failed items %q; want %q", id, items, failed)
	}
}

// checkUnhandled finds an item of each kind in the list for a person.
func (c *oldCluster) checkUnhandled(batch string) {
	for id, want := range map[history.InstanceID]string{
		id(batch, "unknown"):                  `check activity "slow-step"`,
		id(batch, "left"):                     "unread note",
		id(batch, "sender-nobody"):            "event note",
		Account.Key(batch + "-signaled").ID(): "signal overdraw",
	} {
		items, _, err := c.UnhandledPage(c.ctx(), history.UnhandledFilter{ID: id}, "")
		if err != nil || len(items) != 1 || string(items[0].Kind)+" "+items[0].Operation != want {
			c.t.Errorf("%s has the unhandled items %+v, %v; want %q", id, items, err, want)
		}
	}
}

// checkKeptFields: only the history says that a run has read the coupon. Otherwise, code may drop an extra field.
func (c *oldCluster) checkKeptFields() {
	report, err := preflight.Run(c.ctx(), c.Client, WithoutCoupons())
	if !errors.Is(err, preflight.ErrMismatch) || report.WouldPark != 2*len(batches) || !strings.Contains(report.String(), "Coupon") {
		c.t.Errorf("code without coupons gets %v, %v; want all runs of %s parked", report, err, Discounted.Name())
	}
}

// finishBulk repairs what has failed, and repeats what must happen only once.
func (c *oldCluster) finishBulk(batch string) {
	ctx := c.ctx()
	for _, name := range []string{"tolerant", "broken"} {
		retry, err := c.RetryBatch(ctx, id(batch, name), "")
		check(c.t, err)
		if got, err := c.WaitForBatchRetry(ctx, retry); err != nil || !got.Repaired {
			c.t.Errorf("the retry of %s ends with %+v, %v", id(batch, name), got, err)
		}
	}
	check(c.t, c.Rewind(ctx, id(batch, "failed-job"), "the card works again"))
	_, err := client.Run(ctx, c.Client, Task.Job(), batch+"-purged-job/ship", client.WithID(id(batch, "purged-job")))
	check(c.t, err)
	check(c.t, c.Resume(ctx, id(batch, "family"), ""))
	c.output(id(batch, "low")) // "freed" would get its place back before that

	if got, err := client.CallEntity(ctx, c.WithMessageID("call"), Account.Key(batch+"-called"), Add, 7); err != nil || got != 7 {
		c.t.Errorf("the repeated call of an entity got %d, %v; want 7", got, err)
	}
	if _, err := client.Run(ctx, c.InTaskHub(BriefHub), Order, Input{Kind: Plain}, client.WithID("once")); !errors.Is(err, client.ErrAlreadyRan) {
		c.t.Errorf("start an ID that retention has deleted: %v; want %v", err, client.ErrAlreadyRan)
	}
}

// checkKeys: a repeated task has its old key, except in a new run with the ID of a purged one.
func (c *oldCluster) checkKeys(batch string) {
	for name, want := range tasks {
		task := batch + "-" + name
		before, old := c.facts.TaskKeys[task]
		after, again := c.shop.Keys.Load(task)
		if old != want.old || again != want.new || old && again && (before == after) == (name == "purged-job/ship") {
			c.t.Errorf("%s had the key %q, and now has %v; want %+v", task, before, after, want)
		}
	}
}
