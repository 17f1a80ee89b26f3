package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// TestStories plays the stories in testdata. A story is a list of commands to a leader and
// its surroundings. Below each command stands what it caused: episodes, activities, messages
// to other partitions, and answers. After each command the invariants of the stored state are
// checked.
//
// A story prints only what it is about. These arguments of any command show what it wrote:
//
//	rows                    all entries, with their rows
//	rows=TABLE, rows=(A,B)  the rows of some tables
//	entries                 when entries are proposed and applied
//	no-episodes             not which episodes ran, where the order of goroutines decides that
//
// Commands:
//
//	start ID NAME [version=] [input=] [request=] [age=] [reuse=ended|replace|keep] [after=] [execution=] [trace=]
//	    [queue=QUEUE.KEY[.PLACES[.refuse|evict]]]
//	execute: like start, and waits for the end
//	terminate ID [reason=] [recurse] [request=] [age=]
//	suspend ID, resume ID [reason=] [request=] [age=]
//	cancel ID [reason=] [request=] [age=], rewind ID [from=STEP] [ignore=STEP] [reason=] [request=] [age=]
//	fork ID as=ID episodes=N [bytes=N] [request=] [age=]
//	raise ID NAME [data=] [request=] [age=] [strict]
//	signal ID OPERATION [after=] [request=] [age=] [trace=], entity ID, entities [prefix=] [limit=]
//	call ID OPERATION request= [age=] [for=], failed-signals
//	query ID NAME [for=]
//	update ID NAME [data=] request= [age=] [for=]
//	complete ID#TASK [result= | failure= [type=] [code=] [final]] [fence=]
//	pending ID#TASK [ran=DURATION] [fence=], token ID#TASK [result= | failure= [final]] [request=] [fence=]
//	retry ID TASK [request=], resolve ID TASK [result= | failure=] [request=]
//	heartbeat ID#TASK [data=] [fence=], beat ID#TASK [data=] [fence=] (by token)
//	wait ID [started], status ID [payloads], history ID [execution=]
//	watch ID [answers=N]: prints every change since the last watch
//	All commands from terminate to watch take run=EXECUTION, as a client with a handle does.
//	advance DURATION, clock DURATION (the wall clock jumps)
//	hold, release, commit N: the log stops applying entries, applies all, applies N
//	unconfirmed, confirmed: whether the log confirms that this node leads
//	bind NAME[@VERSION], unbind NAME[@VERSION], match older|strict, lack ID (a local activity),
//	    break NAME, fail NAME, mend NAME, block NAME, unblock NAME
//	changed [program=P]: the bindings changed, or also the program behind them
//	functions run|ended: what the nodes say of lost attempts
//	room N: the nodes take N more activities
//	space enough|little|none: on the disks
//	retain [completed=] [failed=] [canceled=] [terminated=] [archive=DIR]: for how long ended instances
//	    stay; retain deleted: everything in the task hub is to be deleted; retain executions=N: earlier ones
//	lost ID#TASK, refused ID#TASK
//	limits NAME=N…: for the next leader
//	crash, lead [survey=given|ID#TASK] [slow-survey], surveyed [given]
//	restore: the next leader is in a new cluster, which begins from a backup of this moment
//	far ID: the instance belongs to partition 8
//	deliver first=N [from=P] [cut=N]: messages from another partition, one a line:
//	    "start|rewind ID NAME [PARENT TASK [DEPTH]]", "completed ID TASK CHILD RESULT",
//	    "failed ID TASK CHILD MESSAGE", "terminate ID [recurse]", "cancel ID REASON",
//	    "event ID NAME DATA", "grant ID QUEUE.KEY TICKET", and those to and from entities, see farEntityMessage
//	cut N: the partition takes part in a cut; 0: it says which one was the newest
//	ask ID…: another partition asks whether these entities are full
//	answer [received=N] [cut=N] [full=ID waiting=N] | failed: what partition 8 answers to the oldest run
//	    of messages
//	write, return, read, streams: see [story.streamCommand]
//	state [TABLE…]: the stored rows
//	stats FIELD…
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if slices.Contains(largeStories, filepath.Base(path)) {
			dose.FullOnly(t, "it moves so much data that the race detector takes half a minute")
		}
		synctest.Test(t, func(t *testing.T) {
			s := newStory(t)
			defer s.close()
			datadriven.RunTest(t, path, s.play)
		})
	})
}

var largeStories = []string{"entity-large-results.txt", "large-payloads.txt", "too-many-activities.txt", "updates-large.txt"}

type story struct {
	workers   Workers
	t         *testing.T
	db        *pebble.DB
	log       *fakeLog
	executor  *fakeExecutor
	entities  *fakeEntities
	nodes     *fakeDispatcher
	transport *fakeTransport
	far       map[history.Slot]bool
	leader    *Leader
	stop      context.CancelFunc
	ended     chan struct{}
	epoch     uint64
	begin     time.Time
	skew      atomic.Int64 // of the wall clock, in nanoseconds
	program   atomic.Pointer[string]
	space     atomic.Uint32
	quiet     atomic.Bool // no function runs on any node
	hub       atomic.Pointer[history.HubSettings]
	mounted   chan struct{} // closed when the archive "remote" answers
	limits    Limits
	maxEntry  int   // bytes; 0: any
	level     int   // of the formats; 0: the newest
	streamMax int64 // bytes; 0: the default
	shown     shown
	// oversized are instances whose turns were too large for the log. The next leader needs
	// them.
	oversized []*OversizedError
	seen      map[string]api.Seen

	mu      sync.Mutex
	pages   map[string]api.StreamPage // the last one of each reader
	trace   []string
	ran     []string // episodes, which run concurrently to the loop
	answers []string // to callers, which run concurrently
}

// storyInFlight allows a second uncommitted entry, so that the stories show what builds on
// entries that are not applied.
const storyInFlight = 2

func newStory(t *testing.T) *story {
	s := &story{
		t: t, db: openState(t), begin: time.Now(), limits: Limits{Episodes: 1, InFlight: storyInFlight},
		executor: newFakeExecutor(), entities: newFakeEntities(), nodes: newFakeDispatcher(), transport: &fakeTransport{},
		far: map[history.Slot]bool{}, seen: map[string]api.Seen{}, pages: map[string]api.StreamPage{},
	}
	first := "v1"
	s.program.Store(&first)
	s.hub.Store(&history.HubSettings{})
	s.mounted = make(chan struct{})
	s.executor.note, s.nodes.note, s.transport.note, s.entities.note = s.note, s.note, s.note, s.note
	return s
}

func (s *story) close() {
	if s.leader != nil {
		s.crash()
	}
	for _, gate := range s.executor.slow {
		close(gate)
	}
	for _, gate := range s.entities.slow {
		close(gate)
	}
	synctest.Wait()
	if err := s.db.Close(); err != nil {
		s.t.Error(err)
	}
}

func (s *story) note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := sprintf(format, args...)
	if strings.HasPrefix(text, "episode ") || strings.HasPrefix(text, "query of ") {
		if !s.shown.noEpisodes {
			s.ran = append(s.ran, text)
		}
		return
	}
	s.trace = append(s.trace, text)
}

// sprintf leaves out an error at the end if it is nil.
func sprintf(format string, args ...any) string {
	text, ok := strings.CutSuffix(fmt.Sprintf(format, args...), " <nil>")
	if !ok {
		return text
	}
	return strings.TrimRight(text, ": ")
}

// heard notes the answer that a caller got.
func (s *story) heard(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answers = append(s.answers, sprintf(format, args...))
}

func (s *story) take() string {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	sort.Strings(s.ran)
	sort.Strings(s.answers)
	lines := slices.Concat(s.ran, s.trace, s.answers)
	s.ran, s.trace, s.answers = nil, nil, nil
	if len(lines) == 0 {
		return "ok\n"
	}
	return strings.Join(lines, "\n") + "\n"
}

func (s *story) lead() {
	s.epoch++
	s.log = newFakeLog(s.db, s.epoch)
	s.log.proposing, s.log.applying = s.proposing, s.applying
	s.leader = New(Config{
		Partition: 7, Log: s.log, Workers: s.workers, Executor: s.executor, Entities: s.entities, Dispatcher: s.nodes, Transport: s.transport,
		Programs: func(string) []string { return []string{*s.program.Load()} },
		PartitionOf: func(slot history.Slot) uint32 {
			if s.far[slot] {
				return 8
			}
			return 7
		},
		Clock: func() time.Time { return time.Now().Add(time.Duration(s.skew.Load())) }, Limits: s.limits,
		Space: func() Space { return Space(s.space.Load()) },
		Hub:   s.settings, DeletedHubs: s.deletedHubs, Archive: s.archive, ShortestEntityStay: func() time.Duration { return s.hub.Load().Retain.Entities },
		AskToEnd: s.askToEnd, TraceFunctions: s.traceFunctions,
		Hold: s.holdState, Spans: s.span, MaxEntryBytes: s.maxEntry, Oversized: s.oversized, StreamBytes: s.streamMax,
		FormatLevel: func() int { return cmp.Or(s.level, history.NewestLevel) },
	})
	ctx, cancel := context.WithCancel(context.Background())
	s.stop, s.ended = cancel, make(chan struct{})
	go func() {
		defer close(s.ended)
		if err := s.leader.Run(ctx); !errors.Is(err, context.Canceled) {
			s.note("the leader ended: %v", err)
			s.oversized = Oversized(s.oversized, err) // read once ended is closed
		}
	}()
}

func (s *story) crash() {
	s.log.mu.Lock()
	s.log.over = true
	s.log.mu.Unlock()
	s.stop()
	<-s.ended
	synctest.Wait()
	s.leader = nil
}

// restore replaces the state by what a new cluster has of it.
func (s *story) restore(t *testing.T) {
	if s.leader != nil {
		s.crash()
	}
	b := s.db.NewBatch()
	defer b.Close()
	err := partition.Scan(state.Applied{Reader: s.db}, []byte{0, 0, 0, 7}, []byte{0, 0, 0, 8}, func(key, value []byte) (bool, error) {
		restored, keep, err := partition.RestoreRow(key, value)
		if keep {
			return true, errors.Join(err, b.Set(key, restored, nil))
		}
		return true, errors.Join(err, b.Delete(key, nil))
	})
	key, value := partition.RestoredRow(7, time.Now())
	if err := errors.Join(err, b.Set(key, value, nil), b.Commit(pebble.NoSync)); err != nil {
		t.Fatal(err)
	}
	s.epoch += 100
}

func ref(id string) api.InstanceRef {
	if hub, id, other := strings.Cut(id, "/"); other {
		return api.InstanceRef{Hub: history.TaskHub(hub), ID: history.InstanceID(id)}
	}
	return api.InstanceRef{Hub: history.DefaultTaskHub, ID: history.InstanceID(id)}
}

// newestAttempt returns the newest attempt of "ID#TASK", or the one with a fence.
func (s *story) newestAttempt(name, fence string) contract.AttemptID {
	s.nodes.mu.Lock()
	defer s.nodes.mu.Unlock()
	for i := len(s.nodes.given) - 1; i >= 0; i-- {
		id := s.nodes.given[i].Attempt
		if fmt.Sprintf("%s#%d", id.Instance, id.TaskID) != name {
			continue
		}
		if fence == "" || fence == fmt.Sprintf("%d.%d", id.Fence.Epoch, id.Fence.N) {
			return id
		}
	}
	s.t.Fatalf("no attempt %s %s was given out", name, fence)
	return contract.AttemptID{}
}

func duration(t *testing.T, text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// play runs a command and checks the state that it leaves behind.
func (s *story) play(t *testing.T, d *datadriven.TestData) string {
	s.show(d)
	out := s.run(t, d)
	s.show(nil)
	if violations := s.check(t); violations != "" {
		d.Fatalf(t, "the state is inconsistent:\n%s", violations)
	}
	return printable(out)
}

// run runs a command and returns what it caused.
func (s *story) run(t *testing.T, d *datadriven.TestData) string {
	c := storyCommand{d, t}
	switch d.Cmd {
	case "limits":
		s.setLimits(c)
	case "lead":
		s.takeOver(c)
	case "surveyed":
		if d.HasArg("given") {
			s.nodes.surveyGiven()
		}
		close(s.nodes.hold)
	case "crash":
		s.crash()
	case "restore":
		s.restore(t)
	case "start":
		s.start(t, c.arg(0), c.arg(1), c.opt)
	case "execute":
		s.execute(t, c.arg(0), c.arg(1), c.opt)
	case "terminate":
		s.terminate(c)
	case "cancel":
		s.cancel(c)
	case "suspend":
		s.suspend(c)
	case "resume":
		s.resume(c)
	case "purge":
		s.purge(c)
	case "rewind":
		s.rewind(c)
	case "fork":
		s.fork(c)
	case "raise":
		s.raise(c)
	case "update":
		s.update(c)
	case "signal":
		s.signal(t, c.arg(0), c.arg(1), c.opt)
	case "call":
		s.callEntity(c)
	case "failed-signals":
		return s.failedSignals(c)
	case "entity":
		return s.readEntity(c.arg(0))
	case "entities":
		return s.list(c.opt, d.HasArg("transient"))
	case "instances":
		return s.instances(t, c.opt)
	case "count":
		return s.count(t, c.opt)
	case "query":
		s.query(c)
	case "complete":
		s.complete(c)
	case "pending", "token", "heartbeat", "beat":
		s.outside(t, d.Cmd, c.arg(0), d.HasArg("final"), c.opt)
	case "write", "return", "read", "streams":
		s.streamCommand(c)
	case "retry", "resolve":
		s.repair(c)
	case "refused":
		s.leader.AttemptsRefused([]contract.AttemptID{s.newestAttempt(c.arg(0), c.opt("fence"))})
	case "lost":
		s.leader.AttemptsLost("n", []contract.AttemptID{s.newestAttempt(c.arg(0), c.opt("fence"))})
	case "wait":
		s.wait(c)
	case "watch":
		s.watch(c.arg(0), c.run(), c.number("answers"))
	case "status":
		return s.status(c.arg(0), c.run(), d.HasArg("payloads"))
	case "history":
		return s.history(c)
	case "advance":
		time.Sleep(duration(t, c.arg(0)))
	case "clock":
		s.skew.Add(int64(duration(t, c.arg(0))))
	case "hold":
		s.log.hold(true)
	case "release":
		s.log.hold(false)
	case "commit":
		s.log.commit(number(c.arg(0)))
	case "unconfirmed":
		s.log.confirms = api.ErrNotLeading
	case "confirmed":
		s.log.confirms = nil
	case "bind", "unbind", "match", "lack", "break", "mend", "fail", "block", "unblock":
		s.code(d.Cmd, c.arg(0))
	case "changed":
		if p := c.opt("program"); p != "" {
			s.program.Store(&p)
		}
		s.leader.BindingsChanged()
	case "space":
		s.space.Store(uint32(slices.Index([]string{"enough", "little", "none"}, c.arg(0))))
		time.Sleep(spacePause)
	case "retain":
		s.retain(c)
	case "mount":
		close(s.mounted)
	case "functions":
		s.quiet.Store(c.arg(0) == "ended")
	case "room":
		s.nodes.setRoom(number(c.arg(0)))
		s.leader.CapacityFreed()
	case "far":
		s.far[history.SlotOf(history.DefaultTaskHub, history.InstanceID(c.arg(0)))] = true
	case "deliver":
		s.deliver(c)
	case "cut":
		s.cut(uint64(number(c.arg(0))))
	case "ask":
		s.ask(c)
	case "answer":
		s.answerRun(c)
	case "state":
		return s.state(t, d.CmdArgs)
	case "stats":
		return s.stats(t, d)
	default:
		d.Fatalf(t, "unknown command %q", d.Cmd)
	}
	return s.take()
}
