//go:build long

package olddata

import (
	"errors"
	"io"
	"path"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// checkEntryFiles makes sure that the first node has a large entry of the last batch in a file.
func (c *oldCluster) checkEntryFiles(disk vfs.FS) {
	dir := path.Join("/", Nodes[0], "raft/log")
	names, err := disk.List(dir)
	check(c.t, err)
	for _, name := range names {
		if path.Ext(name) != ".entries" {
			continue
		}
		file, err := disk.Open(path.Join(dir, name))
		check(c.t, err)
		data, err := io.ReadAll(file)
		check(c.t, errors.Join(err, file.Close()))
		if strings.Contains(string(data), LargeText(Logged)) {
			return
		}
	}
	c.t.Errorf("none of %v has the large entry", names)
}

// checkEffects looks at what came with format level 6, before anything has gone on.
func (c *oldCluster) checkEffects(batch string) {
	ctx := c.ctx()
	for _, name := range []string{"untaken", "left"} {
		if in, err := c.Status(ctx, id(batch, name)); err != nil || len(in.Untaken) != 1 || in.Untaken[0].Name != Note.Name() {
			c.t.Errorf("%s has the untaken events %+v, %v; want the note", id(batch, name), in.Untaken, err)
		}
	}
	if revoked, err := c.Revocations(ctx); err != nil || len(revoked) != 1 || revoked[0].Key != RevokedKey {
		c.t.Errorf("the revocations are %+v, %v", revoked, err)
	}
	page, err := c.ListPage(ctx, client.Filter{IDPrefix: history.InstanceID(batch), Where: []client.TagCondition{client.TagIn(Tenant, "initech", "hooli")}})
	if err != nil || len(page.Instances) != 1 || page.Instances[0].ID != id(batch, "basket") {
		c.t.Errorf("the list by a tag is %+v, %v; want the basket", page, err)
	}
	c.checkKeptExecution(c.InTaskHub(history.TaskHub(batch + "-kept")))
}

func (c *oldCluster) checkKeptExecution(hub *client.Client) {
	ctx := c.ctx()
	d, err := hub.TaskHub(ctx)
	check(c.t, err)
	canary := d.Settings.Canary
	if d.Settings.Canary = (history.Canary{}); d.Settings != KeptSettings || canary.Release != "next" || canary.Percent != 5 {
		c.t.Errorf("the task hub has the settings %+v and the canary %+v", d.Settings, canary)
	}
	in, err := hub.Status(ctx, "continued")
	if err != nil || len(in.Earlier) != 1 {
		c.t.Fatalf("the earlier executions are %+v, %v; want one", in.Earlier, err)
	}
	if got := c.results(hub, in.ID, in.Earlier[0].ID); got != "reserve:old" {
		c.t.Errorf("the earlier execution has the results %q", got)
	}
}

// finishEffects ends the runs that need more than an approval, or prepares them for it.
func (c *oldCluster) finishEffects(batch string) {
	ctx := c.ctx()
	if got, want := c.output(id(batch, "keyed")), c.facts.Keys[id(batch, "keyed")]; got != want || want == "" {
		c.t.Errorf("the key of the local activity is %q, and was %q", got, want)
	}

	check(c.t, client.Cancel(ctx, c.Client, id(batch, "booked")))
	c.checkSaga(id(batch, "booked"), history.Canceled, "reserve:old ship:old -ship:new -reserve:new")
	c.checkSaga(id(batch, "undoing"), history.Failed, "reserve:old wrap:old ship:old -ship:old -wrap:new -reserve:new")
	if batch == Logged {
		c.checkSaga(id(batch, "stubborn"), history.Canceled, "reserve:old -stubborn:new -reserve:new")
	}
	if err := c.Rewind(ctx, id(batch, "undone"), ""); !errors.Is(err, client.ErrRefused) {
		c.t.Errorf("a rewind that relies on an undone step: %v; want %v", err, client.ErrRefused)
	}
	redo := client.RewindOptions{Undone: history.RedoUndone}
	if err := c.RewindWith(ctx, id(batch, "undone"), redo); !errors.Is(err, client.ErrRefused) {
		c.t.Errorf("the redo of a step that may not have read its key: %v; want %v", err, client.ErrRefused)
	}
	redo.Guard = redo.Guard.With(history.Decision{Choice: history.Redo, Step: bookStep.Name()})
	check(c.t, c.RewindWith(ctx, id(batch, "undone"), redo))

	basket := id(batch, "basket")
	check(c.t, SendNote(ctx, c.Client, basket, "note:new"))
	for _, put := range []struct {
		id   string
		want int
	}{{"another", 3}, {"put", 2}} {
		if got, err := client.Update(ctx, c.WithMessageID(put.id), basket, Put, 1); err != nil || got != put.want {
			c.t.Errorf("the update %q got the reply %d, %v; want %d", put.id, got, err, put.want)
		}
	}

	_, err := client.Run(ctx, c.Client, Order, Input{Kind: Plain}, client.WithID(id(batch, "newest")), client.InQueue(Newest, batch))
	check(c.t, err)
	c.checkSaga(id(batch, "away"), history.Canceled, "")
}

// checkSaga waits for the end of an instance, and compares the results of its steps and undo steps.
func (c *oldCluster) checkSaga(id history.InstanceID, status history.Status, want string) {
	c.t.Helper()
	in, err := c.Wait(c.ctx(), id)
	check(c.t, err)
	if got := c.results(c.Client, id, in.Execution); in.Status != status || got != want {
		c.t.Errorf("%s is %v, with the results %q; want %v and %q", id, in.Status, got, status, want)
	}
}

// results returns the outputs of the activities in a history.
func (c *oldCluster) results(hub *client.Client, id history.InstanceID, execution history.ExecutionID) string {
	var outputs []string
	for e, err := range hub.History(c.ctx(), id, execution) {
		check(c.t, err)
		if done, ok := e.Body.(*history.TaskCompleted); ok {
			output, err := reprise.DecodePayload[string](reprise.JSON, "result", done.Result)
			check(c.t, err)
			outputs = append(outputs, output)
		}
	}
	return strings.Join(outputs, " ")
}
