package leader

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// An attempt that waits for a node keeps only a small input in memory. Any other is read from the
// history again when a node has room.

const (
	// maxKeptInputBytes is the largest input that a waiting attempt keeps.
	maxKeptInputBytes = 4 << 10
	// waitingShare: waiting attempts take bytes only while less than this part of the node's pool is used.
	// They wait for running attempts, so they must never use up what those need.
	waitingShare = 16
	// smallHistoryBytes is the size of a history whose inputs are cheap to read.
	smallHistoryBytes = 16 << 10
	// pausePerByte is about ten times as long as reading takes.
	pausePerByte = 20 * time.Nanosecond
)

// inputBytes returns about how much memory the event of an activity takes.
func inputBytes(s *history.TaskScheduled) int64 {
	n := 256 + cap(s.Input) + cap(s.Progress)
	for k, v := range s.Tags {
		n += len(k) + len(v) + 48
	}
	return int64(n)
}

// keepInput counts the input of an attempt that begins to wait, or drops it.
func (wa *waitingAttempts) keepInput(a *attempt) {
	if a.scheduled == nil {
		return
	}
	if n := inputBytes(a.scheduled); n > maxKeptInputBytes || !wa.takeBytes(a, n) {
		a.scheduled = nil
	}
}

// takeBytes counts memory for as long as an attempt waits. It returns false if there is none to spare.
func (wa *waitingAttempts) takeBytes(a *attempt, n int64) bool {
	pool := wa.cfg.Memory.Attempts
	if pool.Used()+n > pool.Size()/waitingShare {
		return false
	}
	pool.Add(n)
	a.waitingBytes += n
	wa.bytes += n
	return true
}

// giveBytes gives back what an attempt has taken while it waited.
func (wa *waitingAttempts) giveBytes(a *attempt) {
	wa.cfg.Memory.Attempts.Give(a.waitingBytes)
	wa.bytes -= a.waitingBytes
	a.waitingBytes = 0
}

// worthReading reports whether the input of an attempt is cheap to get, or a node has room for the attempt.
func (wa *waitingAttempts) worthReading(a *attempt) bool {
	size := a.instance.record.WholeBytes() // 0: older versions did not count it
	if (a.scheduled != nil || size > 0 && size <= smallHistoryBytes) && !a.row.Progress {
		return true
	}
	return wa.cfg.Dispatcher.HasRoom(activityWork(a.id.Hub, a.row), a.row.Options, 1)
}

// readInVain pauses the queue of a large attempt that was refused although a node seemed to have room: the node may
// lack the memory. Otherwise each freed slot would make the loop read it again.
func (wa *waitingAttempts) readInVain(a *attempt, task *contract.ActivityTask) {
	if n := len(task.Input) + len(task.Progress); n > smallHistoryBytes && a.scheduled == nil {
		wa.queueOf(a.id.Hub, a.row).pausedUntil = wa.uptime + time.Duration(n)*pausePerByte
	}
}

// end gives back what the waiting attempts hold, because the leadership has ended.
func (wa *waitingAttempts) end() {
	wa.cfg.Memory.Attempts.Give(wa.bytes)
	wa.bytes = 0
	if err := wa.queues.disk.rows.End(); err != nil {
		wa.logger.Warn("could not delete the queues of activities; the node does so at its next start", "error", err)
	}
}
