package leader

import (
	"context"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/background"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/suspicion"
	"github.com/reprise-run/reprise/internal/valuefiles"
	"github.com/reprise-run/reprise/partition"
)

// Config is everything that a leader needs.
type Config struct {
	Partition uint32
	Log       Log
	Executor  Executor
	// Entities runs operations of entities. Nil: no node binds any.
	Entities   EntityExecutor
	Dispatcher Dispatcher
	// LateSurvey may be nil if there never are Go workers.
	LateSurvey LateSurvey
	// TraceFunctions asks all nodes for which of the activities a function runs, or is about to. Of an ID, only the task
	// hub, the instance and the task count; [history.NoID] stands for all tasks. It does not block, and calls done once,
	// from any goroutine, with an element for each ID. A node that is alive and does not answer may run all of them.
	// So may the processes of which only a node that has just gone knew. It also tells of hosts that have gone silent.
	// It may be nil. Then each grace takes its full time.
	TraceFunctions func(activities []contract.AttemptID, done func([]FunctionTrace))
	// AskToEnd cancels the context of an attempt whose result is still wanted. It does not block. It may be nil; then
	// the function hears nothing before its grace is over.
	AskToEnd func(attempt contract.AttemptID, reason string)
	// Keeper returns the process of the Go worker that keeps an execution, and the mark of its copy. The process is empty
	// if there is none that runs early episodes. It does not block, and may be nil.
	Keeper func(contract.ExecutionKey) (process string, mark uint64)
	// NeedsCaller reports whether the dispatcher needs [history.TaskOptions].Caller for an activity. It does not block, and may be nil.
	NeedsCaller func(hub history.TaskHub, activity string) bool
	// RunsInGo reports whether a node or a Go worker runs an attempt. It does not block, and may be nil.
	RunsInGo func(contract.AttemptID) bool
	// TurnRunsOn makes TraceFunctions find an instance that has ended during a turn, until returned is called. It may be nil.
	TurnRunsOn func(api.InstanceRef) (returned func())
	// Warden finds activities that end their process. Nil: lost attempts are repeated without end.
	Warden suspicion.Warden
	// Dev is set if code may stand at a breakpoint. Then no instance is parked because code does not yield.
	Dev bool
	// Workers may be nil if there never are any.
	Workers Workers
	// StartEpisode starts an episode on a worker without blocking, and calls done once, possibly before it returns.
	// If it returns false, it has done nothing, and a goroutine asks the Executor. It may be nil.
	StartEpisode func(ctx context.Context, req contract.EpisodeRequest, done func(history.Episode, error)) bool
	// PartitionOf returns the partition of a slot, or 0 while that is not known. Nil: all slots
	// belong to this partition.
	PartitionOf func(history.Slot) uint32
	// Programs returns the programs that can run the orchestrator or entity ("@name") now, in the
	// order in which the executor asks them. Each has a name that changes with its code. A program
	// that could not continue an instance does not try that again. Nil: there is one program.
	Programs func(name string) []string
	// DeclaredQueue returns the queue that the code declares for an orchestrator, or "". present is false if no node or
	// Go worker runs it now. Nil: only first turns tell of declarations.
	DeclaredQueue func(history.Work) (queue string, present bool)
	// ActivityPrograms is like Programs for an activity. Nil: no new program ends a wait for a repair.
	ActivityPrograms func(history.Work) []string
	// Space returns how much the partition may still write. The loop calls it ten times a second, so it
	// must not block. Nil: there is always enough.
	Space func() Space
	// Paused reports whether the cluster is paused: then no code runs, no timer fires and nothing is purged. It
	// never becomes true again. Call [Leader.HubsChanged] when it has become false. Nil: it is not.
	Paused func() bool
	// Freeze returns what the node knows of the cluster's freeze. Call [Leader.HubsChanged] when it has changed. It may be nil.
	Freeze func() freeze.State
	// Transport brings messages to other partitions. It may be nil if there are none.
	Transport Transport
	// Permits brings calls to the owners of limiters. It may be nil if no activity uses one.
	Permits Permits
	// RoundTrip returns the time that the network takes to the nearest follower and back. If that is most of a commit,
	// more entries are in flight than [Limits].InFlight. It does not block, and may be nil.
	RoundTrip func() time.Duration
	// Clock reads the wall clock. The partition's clock follows it, but never runs backward.
	// Nil: time.Now.
	Clock func() time.Time
	// FormatLevel returns that of the cluster, for the code of orchestrators. It is never below the oldest level at
	// which nodes work. Nil: [history.NewestLevel].
	FormatLevel func() int
	// Secret returns that of the cluster. It does not block. Nil: there is none, and steps have the keys of their places.
	Secret func() history.Secret
	// RetryJitter lengthens the waits before retries as their [history.Jitter] allows. Without it, they are exact.
	RetryJitter bool
	// Hub returns the settings of a task hub. The loop calls it, so it must not block. Nil: everything
	// stays.
	Hub func(history.TaskHub) history.HubSettings
	// DeletedHubs returns the task hubs of which everything is to be deleted. The loop calls it, so it must
	// not block. Nil: none.
	DeletedHubs func() []history.TaskHub
	// ShortestEntityStay returns the shortest time after which idle entities expire in any task hub. 0 or nil: none do.
	ShortestEntityStay func() time.Duration
	// Archive writes ended instances to a directory before they are purged. They must be on the disk when
	// it returns nil. It runs outside of the loop. It may be nil if no task hub has an archive.
	Archive func(ctx context.Context, dir string, instances []api.InstanceRef) error
	// LastResults returns those of the runs that retention must spare, or about which it cannot find that out. It runs
	// outside of the loop, and may be nil.
	LastResults func(context.Context, history.TaskHub, []contract.CompletedRun) map[history.InstanceID]bool
	// Hold gets the state at each cut in which the partition takes part. The loop calls it, so it
	// must not block. Nil: nobody makes backups.
	Hold func(HeldState)
	// Spans gets each traced execution, activity and operation that has ended, once that is
	// committed. The loop calls it, so it must not block. It may be nil if nothing is traced.
	Spans func(history.Span)
	// Meter gets what [Stats] cannot say. It may be nil.
	Meter Meter
	// HubMeter may be nil, too.
	HubMeter HubMeter
	// Logger may be nil.
	Logger *slog.Logger
	Limits Limits
	// Scratch returns a store on this node, and the prefix of the keys that only this leadership uses there. Long
	// queues of activities go there. The leader calls it at most once. Nil: it makes a store in memory.
	Scratch func() (store *pebble.DB, prefix []byte)
	// Memory is the budget of the node, which all its leaders share. The zero value has no limits.
	Memory memory.Budget
	// Background paces the background work of the node. Nil: the leader has a share of its own.
	Background *background.Share
	// Values has the large values of the state of Log. It may be nil.
	Values *valuefiles.Files
	// Stage is [raftlog.Leadership.Stage]. It may be nil.
	Stage func(ctx context.Context, head []byte, rests [][]byte) (drop func())
	// MaxEntryBytes is the largest batch that Log accepts. 0: any size.
	MaxEntryBytes int
	// StreamBytes takes the place of [history.MaxStreamBytes] in tests, unless it is 0.
	StreamBytes int64
	// Oversized are the errors with which earlier leaderships ended; see [Oversized]. Their
	// instances are parked, once each.
	Oversized []*OversizedError
}

// Meter measures single events. The loop calls it, so it must not block.
type Meter interface {
	// Committed gets each entry that was applied: the time since it was proposed, and its size.
	Committed(took time.Duration, bytes int)
	// Fired gets how late a timer fired, by the partition's clock.
	Fired(late time.Duration)
	// Parked gets the reason whenever an instance is parked.
	Parked(why partition.ParkCause)
	// Began gets the name of each orchestration whose code has run for the first time.
	Began(name string)
	// Ended gets each orchestration that has ended. One that continues as new has not.
	Ended(e Ended)
}

// HubMeter measures committed events by task hub. The loop calls it, so it must not block.
type HubMeter interface {
	// Began and Ended are like those of [Meter].
	Began(hub history.TaskHub, name string)
	Ended(hub history.TaskHub, e Ended)
	// Granted gets the permits of a limiter, and Held each hold that an activity has asked of it.
	Granted(hub history.TaskHub, limiter string, permits int)
	Held(hub history.TaskHub, limiter string)
	// Streamed gets the number of new items in a stream; 0 stands for a retraction.
	Streamed(hub history.TaskHub, stream string, items int)
}

// Ended is the end of an orchestration.
type Ended struct {
	Name   string
	Status history.Status
	Took   time.Duration // since the start, or the time for which that was scheduled
	Ran    bool          // its code has run
}

// Limits bound what a leader holds and does at a time. A field that is 0 takes its default.
type Limits struct {
	// Requests is how many requests may wait for the loop. Another one fails with
	// [api.ErrOverloaded]. Default 8192.
	Requests int
	// Results is how many results of activities may wait for the loop. Default 65536.
	Results int
	// Lanes is how many deliveries from other partitions may wait for the loop. Default 256.
	Lanes int
	// Episodes is how many episodes run at a time. An episode that does not yield within a
	// second no longer counts, up to 16 times this number. One that does not yield within Stuck
	// does not count at all; but if so many of one orchestrator do not, no more of it run.
	// Orchestrators and task hubs that run few episodes have as many spare places again. Default 64.
	Episodes int
	// Instances is how many idle instances stay in memory. Default 16384.
	Instances int
	// Runnable is how many instances may wait in memory for a turn. One orchestrator or entity of a
	// task hub gets half of that at most; its other instances wait in the state. Default 8192.
	Runnable int
	// Backlog is how long a new instance may be expected to wait for its turn, behind others with its
	// name in its task hub. Beyond that, starts from clients fail with an [api.OverloadError]. Default 2 s.
	Backlog time.Duration
	// Events is how many external events may wait for an instance, and how many operations for
	// an entity. Another one from a client fails with [api.ErrFull]. Default 10,000.
	Events int
	// EventBytes is how much payload may wait for an entity before operations from clients fail
	// with [api.ErrFull]. Default 16 MiB.
	EventBytes int
	// UntakenBytes is how much payload may wait for an orchestration. An event or an update from a client that
	// exceeds it fails with [api.ErrFull], unless it is small. Default 64 MiB.
	UntakenBytes int
	// FullEvents is how many external events may wait for an instance if other instances sent
	// them, because these are never refused; another one ends it. It is also how many operations
	// make an entity full. A full entity refuses calls, and senders are held back until half of
	// the operations are gone. Default 10 times Events.
	FullEvents int
	// FullBytes is how much payload may wait for an entity before it is full. With so many bytes of events, an
	// orchestration ends as with FullEvents. Default 10 times EventBytes.
	FullBytes int
	// LaneMessages is how many messages may be on their way to one partition. Then the lane is
	// full: senders are held back until half of the messages have arrived. Default 100,000.
	LaneMessages int
	// LaneStarts is the same for messages that start detached orchestrations. Default a tenth of
	// LaneMessages.
	LaneStarts int
	// Waiters is how many calls of [Leader.Wait] may wait. Default 65536.
	Waiters int
	// Watchers is how many calls of [Leader.Watch] may wait, and how many of [Leader.ReadStream]. Default 16384.
	Watchers int
	// Attempts is how many attempts may wait in memory for a node with room. A queue that
	// does not fit moves to [Config.Scratch]. By default, their bytes decide, up to 32,768 attempts.
	// Without [Config].Memory, the default is 4096.
	Attempts int
	// Timers is how many timers are in memory, those due first. Default 4096.
	Timers int
	// InFlight is how many entries may be on their way to the log; the next one waits and grows.
	// An entry costs every replica much more than another turn in it, so the default is 1. A node
	// then allows up to 16 if the followers are far away.
	InFlight int
	// EntryBytes is the size at which an entry takes no more turns. Default 256 KiB.
	EntryBytes int
	// StoreAfter is how long a message waits in memory for a turn before it is stored in the
	// inbox and its sender is answered. Default 20 ms. It waits longer for an episode on a worker,
	// if it is large, and while commits and episodes usually take longer.
	StoreAfter time.Duration
	// Stuck is how long an episode may run before its instance is parked, because the code does
	// not yield. Default 1 minute.
	Stuck time.Duration
	// AnswerWindow is how long the leader remembers its answers to requests. Default 10 minutes.
	AnswerWindow time.Duration
	// OperationWait is how long an operation of an entity waits for a node that binds it. Default 10
	// minutes. With a negative value, it fails at once.
	OperationWait time.Duration
}

func (l Limits) withDefaults() Limits {
	number := func(n *int, def int) {
		if *n <= 0 {
			*n = def
		}
	}
	duration := func(d *time.Duration, def time.Duration) {
		if *d <= 0 {
			*d = def
		}
	}
	number(&l.Requests, 8192)
	number(&l.Results, 65536)
	number(&l.Lanes, 256)
	number(&l.Episodes, 64)
	number(&l.Instances, 16384)
	number(&l.Runnable, 8192)
	number(&l.Events, 10_000)
	number(&l.EventBytes, 16<<20)
	number(&l.UntakenBytes, 64<<20)
	number(&l.FullEvents, 10*l.Events)
	number(&l.FullBytes, 10*l.EventBytes)
	number(&l.LaneMessages, 100_000)
	number(&l.LaneStarts, max(l.LaneMessages/10, 1))
	number(&l.Waiters, 65536)
	number(&l.Watchers, 16384)
	number(&l.Attempts, 4096)
	number(&l.Timers, 4096)
	number(&l.InFlight, 1)
	number(&l.EntryBytes, 256<<10)
	duration(&l.StoreAfter, 20*time.Millisecond)
	duration(&l.Backlog, 2*time.Second)
	duration(&l.Stuck, time.Minute)
	duration(&l.AnswerWindow, 10*time.Minute)
	if l.OperationWait == 0 {
		l.OperationWait = 10 * time.Minute
	}
	return l
}

// payloadLimit returns the size of the largest payload that all nodes take.
func (c *Config) payloadLimit() int {
	if c.formatLevel() < history.LargePayloadsLevel {
		return history.OldPayloadBytes
	}
	return history.MaxPayloadBytes
}

// formatLevel is [Config].FormatLevel with its default.
func (c *Config) formatLevel() int {
	if c.FormatLevel == nil {
		return history.NewestLevel
	}
	return c.FormatLevel()
}
