package leader

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// A grace is a timer that fires early when no function of its step runs any more. The leader has forgotten the
// attempts of that step, so it asks the nodes. If it cannot, the timer fires when it is due.
//
// A rewind can give a step another ID while its old function runs on. So all functions of a rewound run count, until the
// old ones have had their time.
//
// A host that has gone silent may run whatever had begun by then. The graces of such steps go on until it is back.

// FunctionTrace is what the nodes know of the functions of an activity.
type FunctionTrace struct {
	// Runs is true if one runs, or may run for all that the nodes can say now.
	Runs bool
	// Silent is when a host was last given up that may have had one, by the clock of this process. Zero: none was.
	Silent time.Time
}

const (
	// maxGraceBytes bounds the graces that a leader watches. The others take their full time.
	maxGraceBytes = 4 << 20
	// gracesPerRound bounds one question to the nodes.
	gracesPerRound = 1024
	// The pause between two rounds doubles while nothing changes.
	minGracePause, maxGracePause = 10 * time.Millisecond, 500 * time.Millisecond
)

// graces are those that the leader watches.
type graces struct {
	line   []grace
	bytes  int
	asking bool
	pause  time.Duration
	next   time.Duration // by the loop's uptime
	// lastRewind is the uptime at which any run was last rewound. It begins at 0, because the previous leader may just
	// have rewound one.
	lastRewind time.Duration
}

type grace struct {
	partition.Timer
	// quiet is set if the last round has found no function. One round can miss an attempt that moves between nodes.
	quiet bool
	// before is a moment of this process before which the step is known to have begun, or zero.
	before time.Time
}

func (g grace) bytes() int { return 256 + 2*len(g.Address.ID) + len(g.Step.Name) + len(g.Step.Child) }

func (g grace) activity() contract.AttemptID {
	if g.Step.Child != "" {
		return contract.AttemptID{Hub: g.Address.Hub, Instance: g.Step.Child, TaskID: history.NoID}
	}
	return contract.AttemptID{Hub: g.Address.Hub, Instance: g.Address.ID, TaskID: g.Step.TaskID}
}

// watch watches a timer if it is a grace. It does no harm to watch one twice.
func (ts *timers) watch(t partition.Timer) {
	gs := &ts.graces
	if t.Step == nil || t.Step.Local || ts.cfg.TraceFunctions == nil || gs.bytes >= maxGraceBytes {
		return
	}
	gs.add(grace{Timer: t})
	gs.pause, gs.next = 0, min(gs.next, ts.uptime+minGracePause)
}

// addQueueGraces takes the graces of a run. If it has ended shortly before this leadership, they take their full time:
// all nodes that knew its functions may be gone.
func (ts *timers) addQueueGraces(armed []partition.Timer, ended time.Time) {
	for _, t := range armed {
		if ts.uptime < history.QueueGrace && ts.now.Sub(ended) > ts.uptime {
			t.Step = nil // so it is not watched
		}
		ts.add(t)
	}
}

func (gs *graces) add(g grace) {
	gs.line = append(gs.line, g)
	gs.bytes += g.bytes()
}

func (ts *timers) gracesDue() time.Duration {
	if gs := &ts.graces; len(gs.line) > 0 && !gs.asking {
		return gs.next
	}
	return never
}

// askForFunctions begins a round for the graces at the front of the line.
func (ts *timers) askForFunctions() error {
	gs := &ts.graces
	ids := make([]contract.AttemptID, min(len(gs.line), gracesPerRound))
	afterRewind := ts.uptime-gs.lastRewind < history.QueueGrace
	for i, g := range gs.line[:len(ids)] {
		if ids[i] = g.activity(); !afterRewind || g.Kind != partition.UserTimer {
			continue
		}
		r, err := partition.ReadRecord(&ts.state, g.Address)
		if err != nil {
			return err
		}
		if r != nil && r.HistoryOf != "" {
			ids[i].TaskID = history.NoID
		}
	}
	gs.asking = true
	ts.cfg.TraceFunctions(ids, func(traces []FunctionTrace) {
		_ = ts.inputs.push(foundFunctions(traces), internalInputs) // or the loop has ended
	})
	return nil
}

// foundFunctions is an input: the answer for the graces at the front of the line.
type foundFunctions []FunctionTrace

func (foundFunctions) fail() {}

func (traces foundFunctions) handle(l *loop) error {
	gs := &l.timers.graces
	asked := slices.Clone(gs.line[:len(traces)])
	gs.line, gs.asking = slices.Delete(gs.line, 0, len(traces)), false
	gs.pause = min(max(2*gs.pause, minGracePause), maxGracePause)
	decided := make(map[silence]int32)
	for i, g := range asked {
		gs.bytes -= g.bytes()
		armed, err := l.state.Get(g.Key())
		if err != nil {
			return err
		}
		runs, err := l.timers.mayRun(&g, traces[i], decided)
		if err != nil {
			return err
		}
		switch quiet := !runs && !l.activities.recovery.surveys(g.Address.Hub) && !l.holdsAttempts(); {
		case armed == nil || !g.Due.After(l.now): // then it may have fired already
		case quiet && g.quiet && !l.logBusy():
			if err := l.timers.fireEarly(g.Timer); err != nil {
				return err
			}
		default:
			if g.quiet = quiet; quiet {
				gs.pause = minGracePause
			}
			gs.add(g)
		}
	}
	gs.next = l.uptime + gs.pause
	return nil
}

// silence is the moment at which an instance may have lost a host.
type silence struct {
	of partition.Address
	at time.Time
}

// silenceSlack allows for nodes that give a host up at different times, and for the time that their answers take.
const silenceSlack = 5 * time.Second

// mayRun reports whether a function of a grace may run. decided keeps the first decision after each silence, so
// that the steps of a fan-out share one search.
func (ts *timers) mayRun(g *grace, trace FunctionTrace, decided map[silence]int32) (bool, error) {
	if trace.Runs || trace.Silent.IsZero() {
		return trace.Runs, nil
	}
	if recent := time.Since(trace.Silent) < history.QueueGrace; recent || g.Kind == partition.QueueTimer {
		return recent, nil // after that, the function has had all the time that a queue gives it
	}
	if !g.before.IsZero() && g.before.Sub(trace.Silent) < silenceSlack {
		return true, nil
	}
	s := silence{g.Address, trace.Silent}
	first, known := decided[s]
	if !known {
		var err error
		if first, err = partition.DecidedAfter(&ts.state, s.of, ts.now.Add(silenceSlack-time.Since(s.at))); err != nil {
			return true, err
		}
		decided[s] = first
	}
	if g.Step.TaskID >= first {
		return false, nil
	}
	g.before = s.at
	return true, nil
}

// fireEarly fires a timer that is not due. It stores the message at once, which disarms the timer.
func (ts *timers) fireEarly(t partition.Timer) error {
	if t.Kind == partition.QueueTimer {
		if err := ts.instances.delivery.queueOwners.endGrace(t); err != nil {
			return err
		}
		return ts.proposeIfFull()
	}
	in, err := ts.instances.load(api.InstanceRef{Hub: t.Address.Hub, ID: t.Address.ID})
	if err != nil {
		return err
	}
	if t.Kind == partition.CloseByTimer {
		return ts.activities.endGraceEarly(in, t.ID)
	}
	if err := ts.instances.post(in, newMessage(ts.now, &history.TimerFired{TimerID: t.ID, FireAt: ts.now})); err != nil {
		return err
	}
	if err := ts.instances.store(in); err != nil {
		return err
	}
	return ts.proposeIfFull()
}

// describeGraces adds their steps to the causes of timers.
func (cs *causes) describeGraces() {
	for i := range cs.all {
		c := &cs.all[i]
		if c.Kind != history.WaitsForTimer || c.Task == nil || cs.err != nil {
			continue
		}
		var step *history.AwaitedStep
		value, err := cs.state.Get(partition.Timer{Due: c.Until, Address: cs.addr, Kind: partition.UserTimer, ID: *c.Task}.Key())
		if err == nil {
			step, err = partition.DecodeAwaited(value)
		}
		if cs.err = err; step != nil {
			c.State, c.Name, c.Reason = history.StepRunsOn, step.Name, step.String()
		}
	}
}
