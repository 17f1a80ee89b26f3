package workers

import (
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/tasktags"
	"github.com/reprise-run/reprise/internal/wire"
)

const (
	// timeoutMargin lets the timeout of an attempt come before the end of its lease.
	timeoutMargin = time.Second
	// longestPause bounds how long a worker does not get an activity that it has given back.
	longestPause = 5 * time.Second
)

// activityLoad is what a worker has done with activities lately.
type activityLoad struct {
	bytes  int         // of the inputs of its leases
	slots  slots.Table // who has its places
	chosen time.Time   // when it last got one
	// paused are the activities that it has given back. For a while, other workers get them.
	paused map[history.Work]bool
	pause  time.Duration // the last one; it grows until the worker completes an activity
}

// TakeActivity gives an attempt to a worker of this node. It returns nil if none has room. Otherwise done is called
// once, when the attempt has ended: by another goroutine, or by cancel. done must not block. If the worker still
// runs the activity then, returned is not nil, and is closed when the worker answers or is given up.
func (p *Pool) TakeActivity(task contract.ActivityTask, done func(result contract.ActivityResult, returned <-chan struct{})) (cancel func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.bestFor(task.Work(), task.Timeout > 0 && !p.cfg.Dev)
	if l == nil || p.draining {
		p.noteStarved(task.Work())
		return nil
	}
	l.places[history.ActivityWork] <- struct{}{} // has room, and nothing else fills it
	var heartbeatTimeout time.Duration
	if p.cfg.Dev {
		task.Timeout = 0
	} else if task.Options != nil {
		heartbeatTimeout = task.Options.HeartbeatTimeout
	}
	began := time.Now()
	l.activities.bytes, l.activities.chosen = l.activities.bytes+len(task.Input), began
	it := &item{Work: task.Work(), Position: position{Instance: task.Attempt.Instance}, TaskID: l.taskID(task.Attempt), activity: &task}
	le := p.lend(p.cfg.Ctx, l, it, max(p.cfg.ActivityTimeout, max(task.Timeout, heartbeatTimeout)+timeoutMargin), func(r reply) {
		result := activityResult(&task, r, time.Since(began))
		if r.Gone {
			p.noteDeath(l, &result)
		}
		if lacksEnvelope(result.Failure, task.Name) && p.cfg.BoundInGo(task.Work()) {
			result.Failure = awaitPortedWorker(l)
		}
		p.activityEnded(l, task.Work(), result.Lost)
		done(result, r.returned)
	})
	le.inputBytes, le.slot = len(task.Input), l.activities.slots.Take(userOf(task.Work()), l.Limits[history.ActivityWork])
	le.depth, le.heartbeatTimeout = len(l.places[history.ActivityWork]), heartbeatTimeout
	p.awaitSilence(l)
	if l.threads() == 0 {
		p.startTimeout(le)
	} else if task.Timeout > 0 {
		l.window.deferred = true
		p.startTimeouts(l)
	}
	return func() { p.withdraw(le) }
}

// bestFor returns the worker for an activity; nil if none has room. Call with mu held.
func (p *Pool) bestFor(activity history.Work, timed bool) (best *link) {
	for _, l := range p.links[activity.Hub] {
		if l.hasRoomFor(activity) && (!timed || l.takesTimed()) && p.cfg.wants(&l.Worker, activity) && (best == nil || l.isBetterThan(best)) {
			best = l
		}
	}
	return best
}

func (l *link) hasRoomFor(activity history.Work) bool {
	return !l.isFull() && (l.lost == nil || l.sendsTokens) && l.activities.bytes < maxLoadBytes && !l.activities.paused[activity] && l.takesItems() &&
		(!keepsReserve(&l.Worker) || l.activities.slots.Admits(userOf(activity), l.Limits[history.ActivityWork]))
}

// userOf leaves the task hub out. A worker serves one, so it keeps no places for others.
func userOf(activity history.Work) slots.User { return slots.User{Activity: activity.Name} }

// keepsReserve reports whether a worker keeps its last places for activities that have few. One that asks for a
// single activity does not.
func keepsReserve(w *history.Worker) bool {
	return w.Filter == nil || len(w.Filter[history.ActivityWork]) > 1
}

// isBetterThan reports whether a worker should get an activity before another one. One that has just timed out
// may be frozen, however few activities it has.
func (l *link) isBetterThan(other *link) bool {
	if late := l.timedOutLately(); late != other.timedOutLately() {
		return !late
	}
	if free := l.hasFreeThread(); free != other.hasFreeThread() {
		return free
	}
	a, b := len(l.places[history.ActivityWork]), len(other.places[history.ActivityWork])
	return a < b || a == b && l.activities.chosen.Before(other.activities.chosen)
}

func (l *link) timedOutLately() bool {
	return l.timedOut.After(l.answered) && time.Since(l.timedOut) < failurePause
}

// taskID returns the number under which a worker gets an attempt. An answer without a token names only the instance
// and this number, but each execution counts its tasks from 0. So a worker without tokens gets a number that depends
// on the execution. Otherwise a late result could be recorded for a task of the next execution.
func (l *link) taskID(a contract.AttemptID) int32 {
	if l.sendsTokens || !l.omitsTokens {
		return a.TaskID
	}
	return uniqueTaskID(a.Execution, a.TaskID)
}

func uniqueTaskID(execution history.ExecutionID, id int32) int32 {
	const first = 1 << 30 // above the numbers of real tasks
	return first + int32((crc32.ChecksumIEEE([]byte(execution))+uint32(id))%first)
}

// activityResult returns what the reply to an item means for its attempt.
func activityResult(task *contract.ActivityTask, r reply, ran time.Duration) contract.ActivityResult {
	result := contract.ActivityResult{OnWorker: true, Ran: ran}
	switch m, _ := r.answer.(*durabletask.ActivityResponse); {
	case m != nil:
		result.Result, result.Failure = outcomeIn(m)
	case r.Refusal != "":
		result.Lost = true
	case r.failure != nil:
		result.Failure = r.failure
	default:
		result.Failure = &history.Failure{Type: history.FailureCanceled, Code: reprise.ErrCanceled.ErrorCode(),
			Message: fmt.Sprintf("attempt %d of activity %q was canceled", task.Number, task.Name)}
	}
	return result
}

func outcomeIn(m *durabletask.ActivityResponse) (history.Payload, *history.Failure) {
	if f := m.GetFailureDetails(); f != nil {
		return nil, tasktags.Marked(failureOf(f)).Bounded()
	}
	return wire.Payload(m.GetResult()), nil
}

func (p *Pool) activityEnded(l *link, work history.Work, lost bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := &l.activities
	if !lost {
		a.pause = 0
		return
	}
	if a.paused[work] {
		return
	}
	a.paused[work], a.pause = true, min(max(2*a.pause, firstPause), longestPause)
	time.AfterFunc(a.pause, func() {
		p.mu.Lock()
		delete(a.paused, work)
		p.mu.Unlock()
		p.offerRoom()
	})
}

// maxStarved bounds the activities of which the pool checks whether they have room again.
const maxStarved = 16

// noteStarved notes that an activity has found no room. Call with mu held.
func (p *Pool) noteStarved(activity history.Work) {
	if len(p.starvedWork) < maxStarved && !slices.Contains(p.starvedWork, activity) {
		p.starvedWork = append(p.starvedWork, activity)
	}
	p.starved.Store(true)
}

// offerRoom tells the node if an activity that has found no room may find some now. A place that is kept for
// other activities is no news for it.
func (p *Pool) offerRoom() {
	if !p.starved.Load() {
		return
	}
	p.mu.Lock()
	room := len(p.starvedWork) == maxStarved || slices.ContainsFunc(p.starvedWork, p.mayFindRoom)
	if room {
		p.starvedWork = nil
		p.starved.Store(false)
	}
	p.mu.Unlock()
	if room && p.cfg.Ctx.Err() == nil {
		p.cfg.Room()
	}
}

// mayFindRoom returns false if an activity has workers here, and none would take it. Call with mu held.
func (p *Pool) mayFindRoom(activity history.Work) bool {
	return len(p.links[activity.Hub]) == 0 || p.bestFor(activity, false) != nil
}

// RefuseActivities gives the workers of this node no more activities. It returns how many they still have.
func (p *Pool) RefuseActivities() (running int) {
	p.mu.Lock()
	p.draining = true
	p.mu.Unlock()
	return p.countActivities()
}

// countActivities counts the attempts for whose answer somebody waits.
func (p *Pool) countActivities() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.allLinks() {
		for le := range l.leases {
			if le.activity != nil && le.wanted() {
				n++
			}
		}
	}
	return n
}
