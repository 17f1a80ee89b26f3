//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
	"github.com/reprise-run/reprise/schedule"
)

// newForms use what nodes store or send only from a format level on. The cluster must refuse them
// below that level. Add a line for each new form.
var newForms = []struct {
	name  string
	level int
	use   func(context.Context, *client.Client) error
}{
	{"a backup", 2, func(ctx context.Context, api *client.Client) error {
		cut, err := api.BeginBackup(ctx)
		if err != nil {
			return err
		}
		return api.EndBackup(ctx, cut)
	}},
	{"a list", 3, func(ctx context.Context, api *client.Client) error {
		_, err := api.ListPage(ctx, client.Filter{}, client.WithPageSize(1))
		return err
	}},
	{"a filter by release", 7, func(ctx context.Context, api *client.Client) error {
		_, err := api.Count(ctx, client.Filter{Release: "v2"})
		return err
	}},
	{"StartOnce", 7, func(ctx context.Context, api *client.Client) error {
		id, err := api.Start(ctx, "nobody", nil, client.StartOnce("started-once"))
		if err != nil {
			return err
		}
		return api.Terminate(ctx, id, nil)
	}},
	{"keeping the last result", 7, func(ctx context.Context, api *client.Client) error {
		err := api.Schedules().Replace(ctx, schedule.Spec{Name: "keeps", Cron: "@yearly", KeepLastResult: true, Target: schedule.Target{Orchestration: "nobody"}})
		if gone := api.Schedules().Delete(ctx, "keeps"); gone != nil && !errors.Is(gone, client.ErrNotFound) {
			return gone
		}
		if errors.Is(err, client.ErrNotSupported) { // an older node does not know the field
			return client.ErrRefused
		}
		return err
	}},
	{"letting a parked instance fail", 6, func(ctx context.Context, api *client.Client) error {
		if err := api.LetFail(ctx, "nobody"); !errors.Is(err, client.ErrNotFound) {
			return err
		}
		return nil
	}},
	{"the expiry of entities", 6, func(ctx context.Context, api *client.Client) error {
		err := api.SetTaskHub(ctx, "sessions", &history.HubSettings{Retain: history.Retention{Entities: time.Hour}})
		if errors.Is(err, client.ErrInvalid) { // an older node does not know the field
			return client.ErrRefused
		}
		return err
	}},
	{"a canary", 6, func(ctx context.Context, api *client.Client) error {
		err := api.SetCanary(ctx, history.Canary{Release: "next", Percent: 1})
		if errors.Is(err, client.ErrNotSupported) { // an older node does not know the call
			return client.ErrRefused
		} else if err != nil {
			return err
		}
		return api.EndCanary(ctx)
	}},
	{"a withdrawal", 7, func(ctx context.Context, api *client.Client) error {
		err := api.WithdrawRelease(ctx, "bad")
		if errors.Is(err, client.ErrNotSupported) { // an older node does not know the call
			return client.ErrRefused
		}
		return err
	}},
	{"moving the runs of a release", 7, func(ctx context.Context, api *client.Client) error { return api.MoveRuns(ctx, "moved") }},
	{"the end of a withdrawal", 7, func(ctx context.Context, api *client.Client) error { return api.ReadmitRelease(ctx, "moved") }},
	{"the edition of a task hub", 7, func(ctx context.Context, api *client.Client) error {
		return api.SetTaskHub(ctx, "edition", &history.HubSettings{Edition: 2})
	}},
	{"a guarded rewind", 7, func(ctx context.Context, api *client.Client) error {
		if err := api.RewindWith(ctx, "missing", client.RewindOptions{Guard: &history.Guard{}}); !errors.Is(err, client.ErrNotFound) {
			return err
		}
		return nil
	}},
	{"a list of dropped events", 7, onFirstNode(func(ctx context.Context, api *client.Client) error {
		_, _, err := api.DroppedEventsPage(ctx, "", "")
		return err
	})},
	{"dismissing steps to check", 7, onFirstNode(func(ctx context.Context, api *client.Client) error {
		if err := api.DismissChecks(ctx, "missing", time.Now()); !errors.Is(err, client.ErrNotFound) {
			return err
		}
		return nil
	})},
	{"replacing replicas", 7, onFirstNode(useReplace)},
	{"a start with an event", 6, func(ctx context.Context, api *client.Client) error {
		id, _, err := api.StartAndRaise(ctx, "nobody-binds-this", nil, "event", nil)
		if err != nil {
			return err
		}
		return api.Terminate(ctx, id, nil)
	}},
	{"an update with a message ID", 6, func(ctx context.Context, api *client.Client) error {
		if _, err := api.WithMessageID("m").AskUpdate(ctx, "nobody", "update", nil); !errors.Is(err, client.ErrNotFound) {
			return err
		}
		return nil
	}},
	{"an event with tags", 6, useMessageTags},
	{"a revocation", 6, func(ctx context.Context, api *client.Client) error {
		_, err := api.RevokeCertificate(ctx, "sha256:"+strings.Repeat("0", 64))
		return err
	}},
	{"CancelWithoutPlace", 6, useQueue(client.InQueue(strictQueue, ""))},
	{"an overview", 4, func(ctx context.Context, api *client.Client) error {
		_, err := api.Overview(ctx)
		return err
	}},
	{"a filter for top-level orchestrations", 4, func(ctx context.Context, api *client.Client) error {
		_, err := api.ListPage(ctx, client.Filter{TopLevel: true}, client.WithPageSize(1))
		return err
	}},
	{"a condition on a tag", 6, func(ctx context.Context, api *client.Client) error {
		_, err := api.ListPage(ctx, client.Filter{Where: []client.TagCondition{client.TagAtLeast("total", 1)}}, client.WithPageSize(1))
		return err
	}},
	{"a suspended instance", 3, func(ctx context.Context, api *client.Client) error {
		id, err := api.Start(ctx, "nobody-binds-this", nil)
		if err != nil {
			return err
		}
		err = api.Suspend(ctx, id, "a test")
		return errors.Join(err, api.Terminate(ctx, id, nil))
	}},
	{"settings of a task hub", 3, func(ctx context.Context, api *client.Client) error {
		return api.SetTaskHub(ctx, "other", &history.HubSettings{})
	}},
	{"a purge", 3, func(ctx context.Context, api *client.Client) error {
		if _, err := api.Purge(ctx, "no-such-instance"); !errors.Is(err, client.ErrNotFound) {
			return err
		}
		return nil
	}},
	{"a rewind", 3, func(ctx context.Context, api *client.Client) error {
		err := api.Rewind(ctx, "missing", "")
		if errors.Is(err, client.ErrNotFound) {
			return nil
		}
		return err
	}},
	{"a fork", 3, func(ctx context.Context, api *client.Client) error {
		_, err := api.Fork(ctx, "missing", 1, "")
		if errors.Is(err, client.ErrNotFound) {
			return nil
		}
		return err
	}},
	{"an entity that follows an orchestration", 4, useFollower},
	{"a worker", 4, useWorker},
	{"a Go worker", 5, useGoWorker},
	{"the declaration of a queue", 5, declareQueue},
	{"a start in a queue", 5, useQueue(client.InQueue(upgradeQueue, "acme"))},
	{"a start with the tag of a queue", 5, useQueue(client.WithTags(upgradeTags))},
	{"a schedule with a queue", 5, useQueuedSchedule},
	{"a list of limiters", limiterLevel, listLimiters},
	{"the rates of a limiter", limiterLevel, setLimiter},
	{"a call of an entity", 5, useEntityCall},
	{"a list of streams", 5, listStreams},
	{"an event that nobody receives", 1, useUntakenEvent},
	{"a look for an event", 6, useLook},
	{"a run of edition 2", 7, useEdition},
	{"a payload that is stored once", 5, usePayloadTwice},
	{"a drain", 5, func(ctx context.Context, api *client.Client) error {
		if err := api.BeginDrain(ctx, "no-such-node"); !errors.Is(err, client.ErrNoNode) {
			return err
		}
		return nil
	}},
	{"an encrypted archive", 5, func(ctx context.Context, api *client.Client) error {
		return api.SetTaskHub(ctx, "other", &history.HubSettings{EncryptTo: "age1gg5s7m84pk4m3ms9yrpl6r4a92auz6mwp4a902jd6h98pvendvesqrp8vs"})
	}},
	// Only a restore pauses, and that raises the level. Old nodes must not be asked to end a pause.
	{"the end of a pause that has not begun", 1, func(ctx context.Context, api *client.Client) error { return api.ResumeCluster(ctx) }},
	{"a list of failed signals", 5, func(ctx context.Context, api *client.Client) error {
		_, _, err := api.FailedSignalsPage(ctx, "", "")
		return err
	}},
	{"a schedule", 4, func(ctx context.Context, api *client.Client) error {
		spec := schedule.Spec{Name: "upgrade", Cron: "@yearly", Target: schedule.Target{Orchestration: "nobody-binds-this"}}
		if err := api.Schedules().Create(ctx, spec); err != nil {
			return err
		}
		id, err := api.Schedules().Trigger(ctx, spec.Name)
		if err != nil {
			return err
		}
		for { // the start is on its way to another partition
			if err := api.Terminate(ctx, id, nil); !errors.Is(err, client.ErrNotFound) {
				return errors.Join(err, api.Schedules().Delete(ctx, spec.Name))
			}
		}
	}},
}

// onFirstNode sends the calls of use only to the node that is upgraded first. An older one would ignore new fields.
func onFirstNode(use func(context.Context, *client.Client) error) func(context.Context, *client.Client) error {
	return func(ctx context.Context, api *client.Client) error {
		d, err := api.Cluster(ctx)
		if err != nil {
			return err
		}
		first, err := client.Dial([]string{d.Nodes[0].APIAddress}, client.WithGivenAddressesOnly())
		if err != nil {
			return err
		}
		return errors.Join(use(ctx, first.InTaskHub(api.TaskHubName())), first.Close())
	}
}

// useReplace asks only where it expects a refusal, because an accepted order ends the node.
func useReplace(ctx context.Context, api *client.Client) error {
	d, err := api.Cluster(ctx)
	if err != nil || d.FormatLevel >= history.EditionLevel {
		return err
	}
	return api.ReplaceReplicas(ctx, d.Nodes[0].Name)
}

// useUntakenEvent raises an event that stays in its execution. No level refuses it; from level 5 on, the record has its size.
func useUntakenEvent(ctx context.Context, api *client.Client) error {
	id, err := api.Start(ctx, fill.Name(), fmt.Appendf(nil, `{"id":"untaken","slow":%d}`, time.Hour))
	if err != nil {
		return err
	}
	if _, err = api.WaitStart(ctx, id); err == nil {
		err = api.RaiseEvent(ctx, id, "nobody-receives-this", history.Payload(`"data"`))
	}
	return errors.Join(err, api.Terminate(ctx, id, nil))
}

func useMessageTags(ctx context.Context, api *client.Client) error {
	err := api.RaiseEvent(ctx, "nobody", "event", nil, func(call *client.Call) { call.MessageTags = map[string]string{"tenant": "acme"} })
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	return err
}

// useEntityCall calls the operation that every entity has.
func useEntityCall(ctx context.Context, api *client.Client) error {
	_, err := api.AskEntity(ctx, "@e2e.follower@upgrade", "delete", nil)
	return err
}

// useWorker connects a worker to the first node, which is the first to be upgraded, and waits for a work item.
func useWorker(ctx context.Context, api *client.Client) (err error) {
	d, err := api.Cluster(ctx)
	if err != nil {
		return err
	}
	conn, err := grpc.NewClient(d.Nodes[0].APIAddress, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	id, err := api.Start(ctx, "on-a-worker", nil)
	if err != nil {
		return err
	}
	only := &durabletask.WorkItemFilters{Orchestrations: []*durabletask.OrchestrationFilter{{Name: "on-a-worker"}}}
	inHub := metadata.AppendToOutgoingContext(ctx, "taskhub", string(api.TaskHubName()))
	items, err := durabletask.NewTaskHubSidecarServiceClient(conn).GetWorkItems(inHub, &durabletask.GetWorkItemsRequest{WorkItemFilters: only})
	var item *durabletask.WorkItem
	for err == nil && item.GetOrchestratorRequest() == nil {
		item, err = items.Recv()
	}
	switch status.Code(err) {
	case codes.OK:
		answer := &durabletask.OrchestratorResponse{InstanceId: string(id), CompletionToken: item.GetCompletionToken()}
		_, err = durabletask.NewTaskHubSidecarServiceClient(conn).CompleteOrchestratorTask(inHub, answer)
	case codes.FailedPrecondition, codes.Unimplemented:
		err = errors.Join(client.ErrRefused, err)
	}
	return errors.Join(err, api.Terminate(ctx, id, nil))
}

// TestUpgrade changes a cluster from the previous release to this one, back, and forward again. It
// does so by killing one node after the other, under load. Then it raises the format level.
func TestUpgrade(t *testing.T) {
	dose.FullOnly(t, "builds another release and starts three nodes")
	old := previousRelease(t)
	program := previousProgram(t)
	c, api, ledger := clusterOf(t, "node", program)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	u := upgrade{c, begin(t.Context(), api, *rateFlag, 0, "upgrade")}

	const this = "" // the program of this test
	u.roll(ctx, t, this, c.Nodes[0])
	newest, err := client.Dial([]string{c.Nodes[0].APIAddr()})
	if err != nil {
		t.Fatal(err)
	}
	defer newest.Close()
	checkReleases(ctx, t, newest, old)
	if _, err := newest.UpgradeCluster(ctx); !errors.Is(err, client.ErrRefused) {
		t.Errorf("raise the format level while two nodes have the old release: %v, want %v", err, client.ErrRefused)
	}
	limited := startLimitedRuns(ctx, t, newest)
	checkGreetings := startGreeters(ctx, t, newest)
	checkEditions := startEditionTellers(ctx, t, newest, old.FormatLevel)
	tryNewForms(ctx, t, newest, old.FormatLevel)

	u.roll(ctx, t, this, c.Nodes[1:]...)
	tryNewForms(ctx, t, newest, old.FormatLevel)
	u.roll(ctx, t, program, c.Nodes...)
	u.roll(ctx, t, this, c.Nodes...)

	eventually(t, "all nodes support the new format level", func() bool {
		d, err := newest.Cluster(ctx)
		return err == nil && len(d.UpgradeWaitsFor) == 0
	})
	limited.checkHeld(t, old.FormatLevel)
	if level, err := newest.UpgradeCluster(ctx); level != layout.FormatLevel || err != nil {
		t.Fatalf("raise the format level: %d, %v; want %d", level, err, layout.FormatLevel)
	}
	awaitCompleted(ctx, t, newest, limited.ids)
	checkGreetings()
	checkEditions()
	tryNewForms(ctx, t, newest, layout.FormatLevel)
	refuses(ctx, t, program, c.Nodes[2])
	u.roll(ctx, t, this, c.Nodes...)

	starts := u.load.end()
	v := judge(ctx, t, api, ledger, starts)
	report(t, v, ledger, starts)
}

// upgrade is a cluster under load whose nodes get other programs.
type upgrade struct {
	cluster *testcluster.Cluster
	load    *load
}

// answersBetween is how many starts the cluster answers before the next node gets another program.
const answersBetween = 100

// roll kills nodes, one after the other, and starts each again with another program.
func (u upgrade) roll(ctx context.Context, t *testing.T, program string, nodes ...*testcluster.Node) {
	t.Helper()
	for _, n := range nodes {
		enough := u.load.answered() + answersBetween
		eventually(t, "the cluster has answered more starts", func() bool { return u.load.answered() >= enough })
		if err := n.Kill(); err != nil {
			t.Fatal(err)
		}
		n.Use(program)
		if err := n.Start(ctx); err != nil {
			t.Fatal(err)
		}
		if err := u.cluster.Ready(ctx); err != nil {
			t.Fatal(err)
		}
	}
}

// checkReleases checks what a new node says about a cluster whose other nodes are old.
func checkReleases(ctx context.Context, t *testing.T, api *client.Client, old releases.Release) {
	t.Helper()
	d, err := api.Cluster(ctx)
	if err != nil {
		t.Fatal(err)
	}
	var releases []string
	for _, n := range d.Nodes {
		releases = append(releases, n.Release)
	}
	if want := []string{layout.Release, old.Name, old.Name}; !slices.Equal(releases, want) || d.FormatLevel != old.FormatLevel {
		t.Errorf("the nodes have releases %q and format level %d, want %q and %d", releases, d.FormatLevel, want, old.FormatLevel)
	}
}

// tryNewForms checks which new forms a cluster of a format level uses.
func tryNewForms(ctx context.Context, t *testing.T, api *client.Client, level int) {
	t.Helper()
	for _, f := range newForms {
		err := f.use(ctx, api)
		if f.level <= level && err != nil || f.level > level && !errors.Is(err, client.ErrRefused) {
			t.Errorf("%s at format level %d: %v; it belongs to level %d", f.name, level, err, f.level)
		}
	}
}

// refuses checks that an old program does not start with the data of a node after the upgrade, and
// changes nothing: this program continues.
func refuses(ctx context.Context, t *testing.T, program string, n *testcluster.Node) {
	t.Helper()
	if err := n.Kill(); err != nil {
		t.Fatal(err)
	}
	n.Use(program)
	if err := n.Start(ctx); err == nil || !strings.Contains(err.Error(), "newer format") {
		t.Errorf("the old program starts after the upgrade: %v", err)
	}
	_ = n.Kill() // it has ended
	n.Use("")
	if err := n.Start(ctx); err != nil {
		t.Fatal(err)
	}
}
