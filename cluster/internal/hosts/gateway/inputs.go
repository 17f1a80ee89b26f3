package gateway

import (
	"errors"
	"slices"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/quickpack"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// The worker that keeps an execution has just made the inputs of its activities. So it gets a large one by name, and
// says whether it still has it. Until then the lease holds the whole task.

// sendTask sends an attempt to the worker, and reports whether it has named the input. Call with mu held.
func (l *link) sendTask(task contract.ActivityTask) (named bool, _ error) {
	if task.Keeper != l.worker.Go.Process {
		task.Invitation = contract.Invitation{}
	} else if named = len(task.Input) >= contract.NamedBytes; named {
		task.Input, task.KeptInput = nil, contract.ChecksumOf(task.Input)
	}
	return named, l.queueRun(task)
}

// queueRun queues the note for an attempt, if the connection has room. Call with mu held.
func (l *link) queueRun(task contract.ActivityTask) error {
	task.Keeper = ""
	body, err := quickpack.Marshal(&task)
	if err != nil {
		return err
	}
	return l.conn.Work(workerwire.NoteRun, body)
}

// holdTask replaces the task that a lease holds; nil: none. Its input counts as if it waited to be sent. Call with mu held.
func (le *Lease) holdTask(task *contract.ActivityTask) {
	pool := le.gateway.memory.Sending
	if le.named != nil {
		pool.Give(int64(len(le.named.Input)))
	}
	if le.named = task; task != nil {
		pool.Add(int64(len(task.Input)))
	}
}

// takeInputNote hears whether the worker has the input of an attempt.
func (g *Gateway) takeInputNote(l *link, note workerwire.Input) error {
	g.mu.Lock()
	if le := l.leases[note.Attempt]; le != nil && note.Kept {
		le.holdTask(nil)
	} else if le != nil && le.named != nil && !slices.Contains(l.lacking, le) {
		l.lacking = append(l.lacking, le)
	}
	l.resend()
	waiters := g.roomAt(l)
	g.mu.Unlock()
	callAll(waiters)
	return nil
}

// resendInputs is called when a connection has room again.
func (g *Gateway) resendInputs(l *link) {
	g.mu.Lock()
	defer g.mu.Unlock()
	l.resend()
}

// resend sends the attempts whose inputs the worker lacks, as far as the connection has room. Call with mu held.
func (l *link) resend() {
	for ; len(l.lacking) > 0; l.lacking = slices.Delete(l.lacking, 0, 1) {
		le := l.lacking[0]
		task := le.named
		if task == nil { // its lease has ended
			continue
		}
		le.holdTask(nil)
		err := l.queueRun(*task)
		if err != nil {
			if le.holdTask(task); !errors.Is(err, workerconn.ErrBusy) {
				l.conn.Close(err)
			}
			return
		}
		if le.canceled != nil { // the worker had nothing to cancel
			l.tell(workerwire.NoteCancel, le.canceled)
		}
	}
}

// owesInputs reports whether the worker may still need the input of an attempt that it has got.
func (g *Gateway) owesInputs(l *link) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, le := range l.leases {
		if le.named != nil {
			return true
		}
	}
	return false
}
