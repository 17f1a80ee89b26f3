package goworker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/streambuf"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

const (
	// beatPause is the shortest time between two heartbeats of an attempt that the node gets.
	beatPause = 500 * time.Millisecond
	// busyPause is how long notes wait after the connection had no room for one.
	busyPause = 50 * time.Millisecond
	// shortConnection is the age below which a connection may have ended because of its first notes.
	shortConnection = 5 * time.Second
)

// attempts are the attempts of activities that a worker has. They belong to its process, and run on without a
// connection. The node counts the worker's room, so there is no limit here. It is safe for concurrent use.
type attempts struct {
	code     *executor.Activities
	ctx      context.Context    // of all attempts
	abort    context.CancelFunc // cancels them
	stopping chan struct{}      // see [reprise.Stopping]
	buffers  *streambuf.Table   // what they write to streams
	cuts     *cuts
	inputs   *inputs
	steps    *stepHost // runs early episodes

	mu   sync.Mutex // guards the fields below, and the attempts
	byID map[contract.AttemptID]*attempt
	main *workerconn.Conn // nil between two main connections
	busy bool             // a timer will send what found no room
	// attached is when attempts last came to the main connection.
	attached time.Time
	// writing has the batches whose verdict a connection owes.
	writing map[contract.AttemptID]sentBatch
}

// attempt stays in the table until the node has said to forget it, and its function has returned.
type attempt struct {
	task      contract.ActivityTask // without its input and its progress
	conn      *workerconn.Conn      // whose node has its lease; nil: it waits for a claim
	began     time.Time
	cancel    context.CancelCauseFunc
	progress  history.Payload          // the newest; nil: none
	pausing   bool                     // a heartbeat was sent less than beatPause ago
	result    *contract.ActivityResult // nil while it runs
	runsOn    bool                     // it has a result, but its function has not returned
	forgotten bool
	unwanted  bool // the node has canceled it
	asked     bool // it was asked to end; from then on, cancel gives it up
	unsent    struct{ beat, progress, result, returned bool }
}

func newAttempts(code *executor.Activities, cuts *cuts) *attempts {
	as := &attempts{code: code, cuts: cuts, stopping: make(chan struct{}), byID: make(map[contract.AttemptID]*attempt)}
	as.buffers, as.writing = streambuf.New(), make(map[contract.AttemptID]sentBatch)
	as.ctx, as.abort = context.WithCancel(streambuf.NewContext(reprise.ContextWithStopping(context.Background(), as.stopping), as.buffers))
	return as
}

// activityLimits returns the limits of those activities that have any.
func activityLimits(r *reprise.Registry) map[string]history.ActivityLimits {
	all := make(map[string]history.ActivityLimits)
	for _, name := range r.Activities() {
		if l := r.Limits(name); l != (reprise.ActivityLimits{}) {
			all[name] = history.ActivityLimits{
				PerWorker:  history.ActivityLimit{AtOnce: l.AtOnce, Count: l.Rate.Count, Per: l.Rate.Per},
				PerCluster: history.ActivityLimit{AtOnce: l.AtOncePerCluster, Count: l.RatePerCluster.Count, Per: l.RatePerCluster.Per},
			}
		}
	}
	return all
}

// run begins an attempt, unless the worker has it already.
func (as *attempts) run(conn *workerconn.Conn, task contract.ActivityTask) error {
	named := task.KeptInput.Bytes > 0
	if named {
		task.Input = as.inputs.take(task.Attempt, task.KeptInput)
	}
	as.mu.Lock()
	defer as.mu.Unlock()
	if named {
		if answerInput(conn, workerwire.Input{Attempt: task.Attempt, Kept: task.Input != nil}); task.Input == nil {
			return nil
		}
	}
	if a := as.byID[task.Attempt]; a != nil {
		if a.forgotten { // its function runs on; the node has a new lease, which only a result ends
			a.conn, a.forgotten, a.result.Lost, a.unsent.result = conn, false, true, true
			as.send(a)
		}
		return nil
	}
	ctx, cancel := context.WithCancelCause(as.ctx)
	a := &attempt{task: task, conn: conn, began: time.Now(), cancel: cancel}
	a.task.Input, a.task.Progress = nil, nil
	as.byID[task.Attempt] = a
	as.code.Start(ctx, task, func(progress history.Payload) { as.beat(a, progress) },
		func(result contract.ActivityResult, returned <-chan struct{}) { as.ended(a, result, returned) })
	return nil
}

func (as *attempts) cancel(c workerwire.Cancel) error {
	as.mu.Lock()
	defer as.mu.Unlock()
	switch a := as.byID[c.Attempt]; {
	case a == nil:
	case !c.Awaited:
		a.unwanted = true
		a.cancel(&reprise.CanceledError{Reason: c.Reason})
	case !a.asked && a.result == nil:
		a.asked, a.cancel = true, contract.AskToEnd(as.ctx, a.cancel, &reprise.CanceledError{Reason: c.Reason})
	}
	return nil
}

func (as *attempts) forget(ids []contract.AttemptID) error {
	as.mu.Lock()
	defer as.mu.Unlock()
	for _, id := range ids {
		if a := as.byID[id]; a != nil && a.result != nil {
			a.forgotten, a.unsent.result = true, false
			as.dropResult(a) // its function may run on for long
			as.send(a)
		}
	}
	return nil
}

// dropResult frees the payloads of a result. Call with mu held.
func (as *attempts) dropResult(a *attempt) {
	a.result.Result, a.result.Failure, a.result.Progress, a.result.Written = nil, nil, nil, history.Written{}
	a.result.Early = contract.EarlyEpisode{}
	as.cuts.drop(cargo{resultCargo, a.task.Attempt}, false)
	as.cuts.drop(cargo{itemsCargo, a.task.Attempt}, false)
}

func (as *attempts) beat(a *attempt, progress history.Payload) {
	as.mu.Lock()
	defer as.mu.Unlock()
	if a.unsent.beat = true; progress != nil {
		a.progress, a.unsent.progress = progress, true
	}
	as.send(a)
}

// ended takes the outcome of an attempt. If its function runs on, it waits for that.
func (as *attempts) ended(a *attempt, result contract.ActivityResult, returned <-chan struct{}) {
	givenBack := result.Failure != nil && result.Failure.Code == reprise.ErrStopping.ErrorCode() && chans.IsClosed(as.stopping)
	cutOff := as.ctx.Err() != nil && (returned != nil || result.Failure != nil && result.Failure.Type == history.FailureCanceled)
	if givenBack || cutOff { // neither is the activity's fault
		result.Failure, result.Lost = nil, true
	}
	result.Node = "" // the node knows the worker's name
	workerwire.BoundResult(&result)
	runsOn := returned != nil && !chans.IsClosed(returned)
	if !runsOn && as.invited(a, &result) {
		as.settleWithEpisode(a, result)
		return
	}
	if as.settle(a, result, runsOn); !runsOn {
		return
	}
	<-returned
	as.mu.Lock()
	defer as.mu.Unlock()
	a.runsOn, a.unsent.returned = false, true
	as.send(a)
}

// settle gives an attempt its result, and sends it.
func (as *attempts) settle(a *attempt, result contract.ActivityResult, runsOn bool) {
	as.mu.Lock()
	defer as.mu.Unlock()
	a.cancel(nil)
	a.result, a.runsOn, a.progress, a.unsent.result = &result, runsOn, nil, true
	as.send(a)
}

// send tells the node what is new about an attempt, and drops the attempt if that was the last. It returns false if
// the connection takes nothing now. Call with mu held.
func (as *attempts) send(a *attempt) bool {
	id := a.task.Attempt
	if a.unsent.beat && a.result == nil && !a.pausing && !as.sendBeat(a) {
		return false
	}
	if a.unsent.result && a.conn != nil && a.conn == as.main && !as.maySendResult(a) {
		as.sendLater()
		return a.pausing || as.sendBeat(a) // or its heartbeat timeout would pass
	}
	if a.unsent.result && !as.note(a.conn, workerwire.NoteEnded, &workerwire.Ended{Result: *a.result, RunsOn: a.runsOn}) {
		return false
	}
	a.unsent.result = false
	if a.unsent.returned && a.conn != nil && !as.note(a.conn, workerwire.NoteReturned, id) {
		return false
	}
	a.unsent.returned = false
	if a.forgotten && !a.runsOn {
		delete(as.byID, id)
	}
	return true
}

// maySendResult reports whether a result need not wait; see [cuts]. One that does not get through and is not wanted
// becomes a lost one. Call with mu held.
func (as *attempts) maySendResult(a *attempt) bool {
	r, what := a.result, cargo{resultCargo, a.task.Attempt}
	bytes := len(r.Result) + len(r.Progress) + r.Failure.Bytes() + r.Written.Bytes() + r.Early.Bytes()
	if bytes < notedBytes {
		return true
	}
	switch suspect, err := as.cuts.held(what); {
	case suspect && a.unwanted:
		as.cuts.log.Warn("dropped a result that did not get through and is not wanted any more", "instance", string(what.id.Instance), "activity", a.task.Name, "bytes", bytes)
		as.dropResult(a)
		r.Lost = true
	case err != nil:
		return false
	default:
		as.cuts.begin(what, a.task.Name, bytes, 0)
	}
	return true
}

// sendBeat sends a heartbeat, and holds the next one back. Call with mu held.
func (as *attempts) sendBeat(a *attempt) bool {
	beat := contract.Heartbeat{Attempt: a.task.Attempt}
	if a.unsent.progress {
		beat.Progress = a.progress
	}
	if !as.note(a.conn, workerwire.NoteBeat, &beat) {
		return false
	}
	a.unsent.beat, a.unsent.progress, a.pausing = false, false, true
	time.AfterFunc(beatPause, func() {
		as.mu.Lock()
		defer as.mu.Unlock()
		if a.pausing = false; a.result == nil {
			as.send(a)
		}
	})
	return true
}

// sendAll sends what waits, as far as there is room. Call with mu held.
func (as *attempts) sendAll() {
	var full []*workerconn.Conn
	for _, a := range as.byID {
		if !slices.Contains(full, a.conn) && !as.send(a) {
			full = append(full, a.conn)
		}
	}
}

// note sends a note. If it returns false, a timer or the next connection calls sendAll. Call with mu held.
func (as *attempts) note(conn *workerconn.Conn, method workerconn.Method, note any) bool {
	if conn == nil {
		return false
	}
	err := workerwire.Send(conn, method, note)
	switch {
	case err == nil:
	case !errors.Is(err, workerconn.ErrBusy):
		conn.Close(err)
	default:
		as.sendLater()
	}
	return err == nil
}

// sendLater calls sendAll after a pause. Call with mu held.
func (as *attempts) sendLater() {
	if !as.busy {
		as.busy = true
		time.AfterFunc(busyPause, func() {
			as.mu.Lock()
			defer as.mu.Unlock()
			as.busy = false
			as.sendAll()
		})
	}
}
