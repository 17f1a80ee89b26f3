package gateway

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
	"github.com/reprise-run/reprise/partition"
)

// Lease is an attempt of an activity that a worker has. Only notes on that worker's link count for it. It lasts
// until it is forgotten and its function has returned, or until the grace after its link is over. The gateway's mu guards it.
type Lease struct {
	gateway  *Gateway
	link     *link
	id       contract.AttemptID
	activity string
	hooks    Hooks
	began    time.Time
	slot     slots.Slot
	// input counts until the function returns, and result until it is forgotten.
	input, result int
	received      int64 // what the result counts in the node's memory
	// named is the task while the worker has not said whether it has its input.
	named    *contract.ActivityTask
	canceled *workerwire.Cancel // the last one that was sent; nil: none
	invited  bool               // to an early episode

	ended, forgotten bool
	returned         chan struct{} // not nil while its function runs on
}

// Hooks say what becomes of an attempt. They are called without the gateway's mutex, and must not block.
type Hooks struct {
	Beat func(progress history.Payload)
	// Ended is called once. If the function runs on, returned is closed when it has returned; otherwise it is nil.
	Ended func(result contract.ActivityResult, returned <-chan struct{})
}

// lease counts an attempt that a worker has. Call with mu held.
func (g *Gateway) lease(l *link, task *contract.ActivityTask, hooks Hooks) *Lease {
	le := &Lease{gateway: g, link: l, id: task.Attempt, activity: task.Name, hooks: hooks, began: time.Now()}
	if l.leases == nil {
		l.leases = make(map[contract.AttemptID]*Lease)
	}
	l.leases[le.id] = le
	le.slot = l.room.begin(task.Name, l.slots())
	le.hold(len(task.Input)+len(task.Progress), 0)
	return le
}

// hold changes how many bytes an attempt takes in its worker.
func (le *Lease) hold(input, result int) {
	le.link.room.hold(le.activity, le.input+le.result, input+result)
	le.input, le.result = input, result
}

// countResult makes a large result keep further large messages of workers out. Call with mu held.
func (le *Lease) countResult(bytes int) {
	pool := le.gateway.memory.Receiving
	pool.Give(le.received)
	if le.received = 0; bytes > smallBytes {
		le.received = int64(bytes)
		pool.Add(le.received)
	}
}

// Cancel tells the worker that the result is not wanted, and why. The attempt ends when the worker answers.
func (le *Lease) Cancel(reason string) { le.cancel(reason, false) }

// AskToEnd is like Cancel, but the result is still wanted.
func (le *Lease) AskToEnd(reason string) { le.cancel(reason, true) }

func (le *Lease) cancel(reason string, awaited bool) {
	le.gateway.mu.Lock()
	defer le.gateway.mu.Unlock()
	if !le.ended {
		note := &workerwire.Cancel{Attempt: le.id, Reason: reason, Awaited: awaited}
		if le.link.tell(workerwire.NoteCancel, note); le.canceled == nil || !awaited {
			le.canceled = note
		}
	}
}

// tell sends a note that must not get lost. If there is no room for it, the connection ends.
func (l *link) tell(method workerconn.Method, note any) {
	if err := workerwire.Send(l.conn, method, note); err != nil {
		l.conn.Close(err)
	}
}

// Forget tells workers that the results of these attempts are recorded, or not wanted.
func (g *Gateway) Forget(leases []*Lease) {
	byLink := make(map[*link][]contract.AttemptID)
	var room []func()
	g.mu.Lock()
	for _, le := range leases {
		byLink[le.link] = append(byLink[le.link], le.id)
		le.forgotten = true
		le.countResult(0)
		if le.hold(le.input, 0); le.returned == nil {
			delete(le.link.leases, le.id)
		}
	}
	for l, ids := range byLink {
		l.tell(workerwire.NoteForget, ids)
		room = append(room, g.roomAt(l)...)
	}
	g.mu.Unlock()
	callAll(room)
}

func (g *Gateway) takeBeat(l *link, beat contract.Heartbeat) error {
	if len(beat.Progress) > history.MaxProgressBytes {
		return fmt.Errorf("%w: a heartbeat has %d bytes of progress; at most %d are allowed", api.ErrInvalid, len(beat.Progress), history.MaxProgressBytes)
	}
	g.mu.Lock()
	le := l.leases[beat.Attempt]
	runs := le != nil && !le.ended
	g.mu.Unlock()
	if runs {
		le.hooks.Beat(beat.Progress)
	} else {
		l.tell(workerwire.NoteCancel, workerwire.Cancel{Attempt: beat.Attempt, Reason: "the cluster has given this attempt up"})
	}
	return nil
}

var errEmptyFailure = errors.New("a failure wraps an empty one")

func (g *Gateway) takeResult(l *link, note workerwire.Ended) error {
	said := &note.Result
	if said.Failure != nil && hasEmpty(said.Failure) {
		return fmt.Errorf("%w: %w", api.ErrInvalid, errEmptyFailure)
	}
	if err := partition.ValidateWritten(said.Written); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if said.Lacks != nil {
		if err := said.Lacks.Limiter.Validate(); err != nil {
			return fmt.Errorf("%w: %w", api.ErrInvalid, err)
		}
	}
	workerwire.BoundResult(said)
	g.mu.Lock()
	le := l.leases[said.Attempt]
	if le == nil || le.ended {
		if le == nil || le.forgotten {
			l.tell(workerwire.NoteForget, []contract.AttemptID{said.Attempt})
		}
		g.mu.Unlock()
		return nil
	}
	result := le.end(note.RunsOn)
	result.Result, result.Failure, result.Progress, result.Pending, result.Lost = said.Result, said.Failure, said.Progress, said.Pending, said.Lost
	result.Spent, result.Written, result.Idle, result.KeyRead = said.Spent, said.Written, said.Idle && said.Lost, said.KeyRead
	result.Lacks = said.Lacks
	result.Ran = max(min(said.Ran, result.Ran), 0)
	if le.invited {
		result.Early = said.Early
	}
	if len(said.Result) >= contract.NamedBytes {
		result.Process = l.worker.Go.Process
	}
	l.tellIfDone()
	g.lend(l)
	le.hold(le.input, len(said.Result)+said.Failure.Bytes()+said.Written.Bytes()+result.Early.Bytes())
	if !le.forgotten {
		le.countResult(le.result)
	}
	returned, room := le.returned, g.roomAt(l)
	g.mu.Unlock()
	le.hooks.Ended(result, returned)
	callAll(room)
	return nil
}

func hasEmpty(f *history.Failure) bool { return f == nil || slices.ContainsFunc(f.Inner, hasEmpty) }

// end gives the slot of an attempt back, and returns what the node knows of its result. Call with mu held.
func (le *Lease) end(runsOn bool) contract.ActivityResult {
	le.ended = true
	le.holdTask(nil)
	le.link.room.slots.Give(le.slot)
	le.link.room.attempts--
	if runsOn {
		le.returned = make(chan struct{})
		le.gateway.countOverdue(le, 1)
	} else {
		le.noteReturn()
	}
	return contract.ActivityResult{Node: le.link.worker.Name, Release: history.ReleaseName(le.link.worker.Go.Program), OnWorker: true, Ran: time.Since(le.began)}
}

// noteReturn notes that the function of an attempt has returned, or that nobody will say so. Call with mu held.
func (le *Lease) noteReturn() {
	le.link.room.countFunction(le.activity, -1)
	le.hold(0, le.result)
	if le.returned != nil {
		close(le.returned)
		le.returned = nil
		le.gateway.countOverdue(le, -1)
	}
	if le.forgotten {
		delete(le.link.leases, le.id)
	}
}

func (g *Gateway) takeReturn(l *link, id contract.AttemptID) error {
	var room []func()
	g.mu.Lock()
	if le := l.leases[id]; le != nil && le.returned != nil {
		le.noteReturn()
		room = g.roomAt(l)
	}
	g.mu.Unlock()
	callAll(room)
	return nil
}

// loseLeases ends the attempts of a link that has ended. died says that its worker seems dead.
func (g *Gateway) loseLeases(l *link, died bool) {
	var ended []func()
	g.mu.Lock()
	for _, le := range l.leases {
		if le.returned != nil {
			le.noteReturn()
		} else if !le.ended {
			result := le.end(false)
			result.Lost, result.Unclaimed, result.WorkerDied = true, true, died
			ended = append(ended, func() { le.hooks.Ended(result, nil) })
		}
	}
	g.mu.Unlock()
	callAll(ended)
}

// Runs reports whether a worker that is still connected runs the function of an attempt.
func (g *Gateway) Runs(id contract.AttemptID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	hub := g.rooms.hubs[id.Hub]
	return hub != nil && slices.ContainsFunc(hub.links, func(l *link) bool {
		le := l.leases[id]
		return le != nil && (!le.ended || le.returned != nil)
	})
}

func callAll(all []func()) {
	for _, f := range all {
		f()
	}
}
