//go:build long

package olddata

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// stories has the output of each [Story] that completes, and its steps to check in the end.
var stories = []struct{ name, output, toCheck string }{
	{"late", "winner:1 late:old", ""},
	{"unknown", "winner:1 canceled+unknown", "#1 outcome-unknown"},
	{"grace", "winner:1 canceled+unknown", "#1 outcome-unknown"},
	{"racing", "winner:0 pack:new", ""},
	{"earlier", "ship:old", ""}, // the test dismisses its step
	{"drained", "background:canceled done:true wrap:old", ""},
	{"draining", "background:canceled done:false canceled+unknown", "#3 outcome-unknown"}, // its limit cancels both
	{"carried", "note:1 put:1 note:2 put:2", ""},
	{"carrying", "note:1 put:1 note:2 put:2", ""},
	{"expired", "inner:canceled outer:timeout", ""},
	{"expiring", "inner:canceled outer:timeout", ""},
	{"guarded", "charge:new", ""},
	{"sender", "sent", ""},
}

// checkEditions looks at what came with format level 7, before anything has gone on.
func (c *oldCluster) checkEditions(batch string) {
	ctx := c.ctx()
	c.checkSteps(id(batch, "unknown"), "#1 outcome-unknown")
	c.checkSteps(id(batch, "stopped"), "#1 not-undone, #2 not-undone")
	if in := c.checkSteps(id(batch, "earlier"), "#1 outcome-unknown"); len(in.Earlier) != 1 || len(in.ToCheck) != 1 || in.ToCheck[0].Execution != in.Earlier[0].ID {
		c.t.Errorf("the earlier executions are %+v; want that of %+v", in.Earlier, in.ToCheck)
	}
	c.checkListed(id(batch, "stopped"), client.Filter{WaitsFor: "check"})
	c.checkListed(id(batch, "guarded"), client.Filter{WaitsFor: "decision"})
	c.checkListed(id(batch, "late"), client.Filter{Release: "old"})

	dropped, _, err := c.DroppedEventsPage(ctx, history.InstanceID(batch), "")
	if err != nil || len(dropped) != 1 || dropped[0].Entity != id(batch, "sender-nobody") || dropped[0].Operation != Note.Name() || string(dropped[0].Input) != `"note"` {
		c.t.Errorf("the dropped events are %+v, %v; want the note", dropped, err)
	}
	hub := c.InTaskHub(history.TaskHub(batch + "-edition"))
	if d, err := hub.Releases(ctx); err != nil || len(d.All) != 2 || !d.All[0].Withdrawn || !d.All[1].Withdrawn {
		c.t.Errorf("the releases are %+v, %v; want two that are withdrawn", d, err)
	}
	c.checkLastResult(batch)

	// The step must not get the chance to succeed before that.
	c.until("the scope has canceled its call", func() (bool, error) {
		in, err := Describe(ctx, c.Client, id(batch, "draining"))
		return slices.ContainsFunc(in.Events, func(e HistoryEvent) bool { return e.Kind == int(history.KindTaskCancelRequested) }), err
	})
}

// finishEditions gives the stories what they need before their approval, except for time.
func (c *oldCluster) finishEditions(batch string) {
	ctx := c.ctx()
	_, err := client.Run(ctx, c.Client, Story, "late", client.StartOnce(id(batch, "late")))
	check(c.t, err)
	if _, err := client.Run(ctx, c.Client, Order, Input{}, client.StartOnce(id(batch, "late"))); !errors.Is(err, client.ErrOtherOrchestrator) {
		c.t.Errorf("start an order with the ID of a story: %v; want %v", err, client.ErrOtherOrchestrator)
	}
	for _, name := range []string{"carried", "carrying", "carrying"} {
		check(c.t, client.Raise(ctx, c.Client, id(batch, name), Cue, ""))
	}
	if got, err := client.Update(ctx, c.WithMessageID("put-2"), id(batch, "carried"), Put, 2); err != nil || got != 4 {
		c.t.Errorf("the repeated update got the reply %d, %v; want 4", got, err)
	}
	check(c.t, client.Cancel(ctx, c.Client, id(batch, "fallback")))
	c.checkSaga(id(batch, "fallback"), history.Canceled, "reserve:old late:old -late:old ship:old -ship:new -reserve:new")

	ignore := &history.Guard{Decisions: []history.Decision{{Choice: history.Ignore, Step: bookStep.Name()}}}
	check(c.t, c.RewindWith(ctx, id(batch, "guarded"), client.RewindOptions{Guard: ignore}))

	in := c.checkSteps(id(batch, "earlier"), "#1 outcome-unknown")
	check(c.t, c.DismissChecks(ctx, in.ID, history.LastListed(in.ToCheck)))
	if in = c.checkSteps(in.ID, ""); len(in.Earlier) > 0 {
		c.t.Errorf("%s keeps the executions %+v for a dismissed step", in.ID, in.Earlier)
	}
}

// checkStories approves the stories, and compares what their code has seen.
func (c *oldCluster) checkStories(batch string) {
	for _, want := range stories {
		if want.name == "grace" && batch != Logged {
			continue
		}
		id := id(batch, want.name)
		if want.name == "guarded" && c.level > storyLevel { // release 0.6 has parked it before the charge, and later ones after the approval
			want.output = "charge:old"
		} else {
			check(c.t, client.Raise(c.ctx(), c.Client, id, Approval, ""))
		}
		if got := c.output(id); got != want.output {
			c.t.Errorf("%s returned %q; want %q", id, got, want.output)
		}
		c.checkSteps(id, want.toCheck)
	}
	var items []client.Item[string]
	for item, err := range client.Read(c.ctx(), c.Client, id(batch, "guarded"), Tracking) {
		check(c.t, err)
		items = item.Apply(items)
	}
	if len(items) != 2 {
		c.t.Errorf("the rewound run has published %+v; want an item for each result of its charge", items)
	}
}

// checkKeptRuns looks for the completed runs that retention must leave.
func (c *oldCluster) checkKeptRuns(batch string) {
	c.checkSteps(id(batch, "unknown"), "#1 outcome-unknown")
	c.checkLastResult(batch)
	if _, err := c.Status(c.ctx(), id(batch, "earlier")); !errors.Is(err, client.ErrNotFound) {
		c.t.Errorf("read the run with a dismissed step after eight days: %v; want %v", err, client.ErrNotFound)
	}
}

// checkSteps compares the steps to check of an instance, and returns its status.
func (c *oldCluster) checkSteps(id history.InstanceID, want string) client.Instance {
	c.t.Helper()
	in, err := c.Status(c.ctx(), id)
	check(c.t, err)
	var steps []string
	for _, s := range in.ToCheck {
		steps = append(steps, fmt.Sprintf("#%d %s", s.TaskID, s.Cause))
	}
	slices.Sort(steps)
	if got := strings.Join(steps, ", "); got != want {
		c.t.Errorf("%s has the steps to check %q; want %q", id, got, want)
	}
	return in
}

func (c *oldCluster) checkListed(id history.InstanceID, f client.Filter) {
	c.t.Helper()
	f.IDPrefix = id
	if page, err := c.ListPage(c.ctx(), f); err != nil || len(page.Instances) != 1 {
		c.t.Errorf("the list for %+v is %+v, %v; want one run", f, page, err)
	}
}

func (c *oldCluster) checkLastResult(batch string) {
	c.t.Helper()
	if got, _, err := client.LastResult(c.ctx(), c.Client, batch+"-result", Order); err != nil || got != "reserve:old ship:old" {
		c.t.Errorf("the last result of the schedule is %q, %v", got, err)
	}
}
