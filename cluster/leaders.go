package cluster

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/archive"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// hubSettings returns the settings of a task hub for the leaders on this node. If the clock of the node is
// wrong, it purges nothing.
func (n *Node) hubSettings(name history.TaskHub) history.HubSettings {
	s := n.layouts.Hub(name)
	if n.control.Clocks.State().Wrong {
		s.Retain = history.Retention{}
	}
	return s
}

// newLeader returns the leader of a partition.
func (n *Node) newLeader(partition uint32, log *raftlog.Leadership, oversized []*leader.OversizedError) (l *leader.Leader) {
	cfg := leader.Config{
		Partition: partition, Log: log, Executor: n.hosts.Executor, Entities: n.hosts.EntityExecutor(), Dispatcher: n.warden, Warden: n.warden, Programs: n.hosts.ProgramsFor, ActivityPrograms: n.hosts.ProgramsForActivity,
		Workers: n.hosts.Directory, StartEpisode: n.hosts.Executor.StartEpisode, LateSurvey: n.hosts.Dispatcher.LateSurvey,
		TraceFunctions: n.hosts.Dispatcher.Functions.TraceFunctions,
		AskToEnd:       n.hosts.Dispatcher.AskToEnd,
		Keeper:         n.hosts.GoCode.Keeper,
		DeclaredQueue:  n.hosts.GoIndex.DeclaredQueue,
		NeedsCaller:    n.hosts.Calls.NeedsCaller,
		RunsInGo:       n.hosts.Dispatcher.RunsInGo,
		TurnRunsOn:     n.hosts.Dispatcher.Functions.TurnRunsOn,
		PartitionOf:    n.layouts.PartitionOf, Transport: n.messages, Permits: n.permits, Hold: n.held.Hold, Hub: n.hubSettings, DeletedHubs: n.layouts.DeletedHubs, ShortestEntityStay: n.layouts.ShortestEntityStay, Spans: n.spanTaker(),
		Meter: n.feed.Meter(n.metrics.Meter(partition)),
		Space: func() leader.Space { return n.space.Of(log.Group()) }, Scratch: log.Scratch,
		Clock: n.cfg.Clock, Logger: n.log, Limits: n.cfg.Limits, Memory: n.leaderBudget(), RetryJitter: true,
		Values: n.host.Values(), Stage: log.Stage, MaxEntryBytes: raftlog.MaxEntryBytes, Oversized: oversized,
		Secret: n.layouts.Secret, Paused: n.layouts.Paused, Freeze: n.layouts.Freeze,
		FormatLevel: n.layouts.FormatLevel, HubMeter: n.metrics.Hubs, LastResults: n.rooms.Flow.ScheduledRuns().LastResults, Background: &n.share,
	}
	if n.cfg.Dev {
		cfg.Dev, cfg.Warden = true, nil
	}
	if n.cfg.Limits.InFlight <= 0 {
		cfg.RoundTrip = log.RoundTrip
	}
	if n.cfg.TuneLeader != nil {
		n.cfg.TuneLeader(&cfg)
	}
	cfg.Archive = func(ctx context.Context, dir string, instances []api.InstanceRef) error {
		return archive.Writer{Leader: l, Partition: partition, Epoch: log.Epoch(), Stores: &n.archives}.Write(ctx, dir, cfg.Hub(instances[0].Hub), instances)
	}
	l = leader.New(cfg)
	return l
}
