package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/calls"
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/schedule"
)

// How many records of an index all partitions read together, and each one at least.
const (
	overviewRecords  = 1800
	codeRecords      = 4800
	minSampleRecords = 32
)

// Overview says what needs a person in a task hub. Its cost does not depend on the number of instances.
// Errors: as for [Runs.Instances].
func (dg *Diagnosis) Overview(ctx context.Context, hub history.TaskHub) (history.Overview, error) {
	answers, err := sampleAll(ctx, dg, route.Findings, hub, overviewRecords)
	if err != nil {
		return history.Overview{}, err
	}
	sum := partition.NewFindings()
	for _, found := range answers {
		sum.Add(found)
	}
	o := sum.Overview()
	o.LastHour = sumLastHour(answers, dg.clock())
	for i := range o.Troubles {
		dg.explainer.Trouble(hub, &o.Troubles[i])
	}
	err = route.InParallel(len(o.Troubles), func(i int) error {
		if err := dg.checkFilter(ctx, hub, &o.Troubles[i]); err != nil {
			return err
		}
		return dg.addHolder(ctx, hub, &o.Troubles[i])
	})
	if err != nil {
		return history.Overview{}, err
	}
	paused, err := dg.pausedQueues(ctx, hub, sum.Waits)
	if err != nil {
		return history.Overview{}, err
	}
	differing, err := dg.differingSchedules(ctx, hub)
	if err != nil {
		return history.Overview{}, err
	}
	d, told, err := dg.admin.describeWithInfo(ctx)
	o.Troubles, o.NodeProblems = slices.Concat(o.Troubles, paused, differing, preflightTroubles(d), dg.explainer.WithheldByGoWorkers(hub)), append(nodeProblems(d), overloadProblems(hub, told)...)
	var drops []local.Drop
	for _, info := range told {
		drops = append(drops, info.Drops...)
	}
	o.Troubles = append(o.Troubles, calls.Troubles(hub, drops)...)
	o.Troubles = append(o.Troubles, rollout.Troubles(dg.layouts.Hub(hub).Canary, dg.hosts.ConnectedReleases(hub))...)
	partition.SortTroubles(o.Troubles)
	return o, err
}

// checkFilter counts what the filter of a group of failures selects. It also matches wrapped errors and later lines,
// which the findings lack. The count is bounded: a group is only exact if the sample has all failures of its orchestrator.
func (dg *Diagnosis) checkFilter(ctx context.Context, hub history.TaskHub, t *history.Trouble) error {
	if !t.Exact || t.Filter.Failure == "" {
		return nil
	}
	counts, err := dg.runs.CountInstances(ctx, CountQuery{Hub: hub, Filter: t.Filter})
	var selected int64
	for _, count := range counts.Groups {
		selected += count
	}
	t.Exact = selected == t.Count && !counts.Incomplete
	return err
}

// overviewKeys is how many keys of all queues an overview reads, and maxOverviewKeys how many of one.
const overviewKeys, maxOverviewKeys = 10_000, 1000

// pausedQueues returns a group for each queue in which runs wait because it, or their key, is paused.
// It asks only those in waits, because a task hub may have too many queues to list.
func (dg *Diagnosis) pausedQueues(ctx context.Context, hub history.TaskHub, waits map[string]int64) ([]history.Trouble, error) {
	var all []history.Trouble
	for wait := range waits {
		if w, err := history.ParseWait(wait); err == nil && w.Kind == history.WaitsForQueue {
			all = append(all, history.Trouble{Kind: history.TroubleHeld, Name: w.Target, Filter: history.Filter{WaitsFor: wait}})
		}
	}
	err := route.InParallel(len(all), func(i int) error {
		t := &all[i]
		q, err := dg.flow.Queue(ctx, hub, history.QueueQuery{Queue: t.Name, Max: min(1+overviewKeys/len(all), maxOverviewKeys)})
		if q.Set.Paused {
			t.Count, t.Title, t.Detail = q.Waiting, fmt.Sprintf("queue %q is paused", q.Name), "These runs wait until you resume the queue."
			return nil
		}
		t.Title, t.AtLeast = fmt.Sprintf("queue %q has a paused key", q.Name), q.Next != ""
		for _, k := range q.KeyStates {
			if k.Set.Paused && k.Waiting > 0 {
				t.Count, t.Detail = t.Count+k.Waiting, fmt.Sprintf("The runs of key %q wait until you resume that key.", k.Key)
			}
		}
		return family.UnlessGone(err)
	})
	return slices.DeleteFunc(all, func(t history.Trouble) bool { return t.Count == 0 }), err
}

// addHolder says who holds the entity for which a group waits. Only the entity's partition knows that.
func (dg *Diagnosis) addHolder(ctx context.Context, hub history.TaskHub, t *history.Trouble) error {
	if t.Kind != history.TroubleLock {
		return nil
	}
	e, err := dg.runs.Entity(ctx, api.EntityStatusRequest{Entity: api.InstanceRef{Hub: hub, ID: history.InstanceID(t.Name)}})
	switch {
	case err != nil && !errors.Is(err, api.ErrNotFound):
		return fmt.Errorf("read entity %s: %w", t.Name, err)
	case e.LockedBy != "":
		t.Detail = fmt.Sprintf("%s is locked by %s.", t.Name, e.LockedBy)
	default:
		t.Kind, t.Detail = history.TroubleCapacity, fmt.Sprintf("%s is not locked. It has a backlog of %d.", t.Name, e.Backlog)
	}
	if len(e.Causes) > 0 && e.Causes[0].Kind == history.WaitsForCode {
		t.Detail += fmt.Sprintf(" It is parked: %s.", e.Causes[0].Reason)
	}
	return nil
}

// CodeInUse counts the open orchestrations and the schedules of a task hub by name and version, and sorts them so. Errors: as
// for [Runs.Instances].
func (dg *Diagnosis) CodeInUse(ctx context.Context, hub history.TaskHub) ([]history.CodeUse, error) {
	answers, err := sampleAll(ctx, dg, route.CodeInUse, hub, codeRecords)
	if err != nil {
		return nil, err
	}
	var parts []history.CodeUse
	for _, a := range answers {
		if a.Incomplete { // a name that is missing would look unused
			return nil, fmt.Errorf("%w to end: it still looks for the orchestrations of the older release; try again in a few minutes", local.ErrNeedsUpgrade)
		}
		parts = append(parts, a.Uses...)
	}
	starts, err := dg.flow.startingSchedules(ctx, hub)
	if err != nil {
		return nil, err
	}
	for _, s := range starts {
		parts = append(parts, history.CodeUse{Name: s.Orchestration, Version: s.Version, Schedules: 1})
	}
	uses := sumCodeUses(parts, slices.Concat(dg.members.Versions(), dg.code.Versions(), dg.hosts.GoWorkerVersions(hub)))
	for i, u := range uses {
		uses[i].Workers = dg.explainer.CountWorkers(hub, u)
	}
	return uses, nil
}

// sumCodeUses adds up the rows of all partitions. An instance that was not read can have any version. So
// each bound "name@version" of its name gets a row, and none looks unused.
func sumCodeUses(parts []history.CodeUse, bound []string) (sums []history.CodeUse) {
	unread := make(map[string]bool)
	for _, u := range parts {
		unread[u.Name] = unread[u.Name] || u.AtLeast
	}
	for _, b := range bound {
		if at := strings.LastIndex(b, "@"); at > 0 && unread[b[:at]] {
			parts = append(parts, history.CodeUse{Name: b[:at], Version: b[at+1:]})
		}
	}
	compare := func(a, b history.CodeUse) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version))
	}
	slices.SortFunc(parts, compare)
	for i, u := range parts {
		if i == 0 || compare(parts[i-1], u) != 0 {
			sums = append(sums, history.CodeUse{Name: u.Name, Version: u.Version, AtLeast: unread[u.Name]})
		}
		sum := &sums[len(sums)-1]
		sum.Open += u.Open
		sum.Parked += u.Parked
		sum.Schedules += u.Schedules
		sum.Edition2 += u.Edition2
		sum.NoEdition += u.NoEdition
	}
	return sums
}

// sampleAll asks all partitions at once. They share the number of records.
func sampleAll[A any](ctx context.Context, dg *Diagnosis, r *route.Reading[api.SampleRequest, A], hub history.TaskHub, records int) ([]A, error) {
	parts, err := dg.runs.partitions()
	if err != nil {
		return nil, err
	}
	answers := make([]A, len(parts))
	return answers, route.InParallel(len(parts), func(i int) (err error) {
		req := api.SampleRequest{Partition: parts[i].ID, Hub: hub, Records: max(records/len(parts), minSampleRecords)}
		if answers[i], err = r.Read(ctx, dg.router, req); err != nil {
			return fmt.Errorf("look at partition %d: %w", req.Partition, err)
		}
		return nil
	})
}

// sumLastHour adds up the minutes of all partitions. A leader sends only those that it has counted.
func sumLastHour(partitions []partition.Findings, now time.Time) []history.Minute {
	sums, full := make([]history.Minute, history.TrendMinutes), make([]int, history.TrendMinutes)
	first := now.UTC().Truncate(time.Minute).Add(-(history.TrendMinutes - 1) * time.Minute)
	for i := range sums {
		sums[i] = history.Minute{Start: first.Add(time.Duration(i) * time.Minute), Coverage: history.CoverageNone}
	}
	for _, p := range partitions {
		for _, m := range p.LastHour {
			i := int(m.Start.Sub(first) / time.Minute)
			if i < 0 || i >= len(sums) { // the clocks differ
				continue
			}
			sums[i].Add(m)
			if m.Coverage == history.CoverageFull {
				full[i]++
			}
			if sums[i].Coverage = history.CoveragePartial; full[i] == len(partitions) {
				sums[i].Coverage = history.CoverageFull
			}
		}
	}
	return sums
}

// differingSchedules returns the schedules of a task hub that do not do what their code declares.
func (dg *Diagnosis) differingSchedules(ctx context.Context, hub history.TaskHub) ([]history.Trouble, error) {
	return dg.differing.Troubles(hub, func(cursor string) (map[history.InstanceID]history.Payload, string, error) {
		list, err := dg.runs.Entities(ctx, EntitiesQuery{Hub: hub, Prefix: schedule.EntityID(""), State: true, Limit: maxEntitiesPage, Token: cursor})
		states := make(map[history.InstanceID]history.Payload)
		for _, e := range list.Entities {
			states[e.Ref.ID] = e.State
		}
		return states, list.Token, err
	})
}
