package goworker

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

const (
	// recordOvertime is how long a stop waits beyond its grace, until the cluster knows what it has cut off.
	recordOvertime = 2 * time.Second
	// stopPoll is how often a stop checks what it waits for.
	stopPoll = 5 * time.Millisecond
)

// work keeps the worker connected until ctx is done and its work has ended. It stops in the same way if no node
// will take it, and then returns the reason.
func (w *Worker) work(ctx context.Context) (err error) {
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	var writing sync.WaitGroup
	writing.Go(func() { w.attempts.buffers.Run(life, w.attempts.sendWrites) })
	defer writing.Wait()
	defer end()
	hopeless := make(chan struct{})
	go func() {
		defer close(hopeless)
		err = w.stayConnected(life)
	}()
	select {
	case <-ctx.Done():
	case <-hopeless:
	}
	w.stop(hopeless)
	end()
	<-hopeless
	return err
}

// stop takes no new work, and waits until the cluster has the outcome of the rest. It cuts off what still runs
// after the grace. hopeless is closed if there will be no further connection.
func (w *Worker) stop(hopeless <-chan struct{}) {
	w.changeOffer(func(o *workerwire.Offer) { o.About.Stopping, o.About.Blocked, w.stopping = true, false, true })
	close(w.attempts.stopping)
	finished := func() bool {
		running, results := w.attempts.unrecorded()
		w.mu.Lock()
		defer w.mu.Unlock()
		// Until its node says otherwise, work may be on its way to the worker.
		return len(running) == 0 && (results == 0 || chans.IsClosed(hopeless)) && (w.done || w.conn == nil) && w.sidesAreDone()
	}
	if running, _ := w.attempts.unrecorded(); len(running) > 0 {
		w.cfg.Log.Info("waiting for activities before the stop", "activities", len(running), "stop-grace", max(w.cfg.StopGrace, 0))
	}
	await(w.cfg.StopGrace, func() bool {
		return finished() && !w.attempts.anyRunsOn() && w.orchestrators.AbandonedLocals() == 0
	})
	running, _ := w.attempts.unrecorded()
	w.attempts.abort()
	if len(running) > 0 {
		w.cfg.Log.Warn("cut off activities; they run again, or fail if they run at most once", "activities", len(running),
			"names", slices.Compact(slices.Sorted(slices.Values(running))), "stop-grace", max(w.cfg.StopGrace, 0))
	}
	if left := w.orchestrators.AbandonedLocals(); left > 0 {
		w.cfg.Log.Warn("stopped while functions of local activities still ran", "activities", left, "stop-grace", max(w.cfg.StopGrace, 0))
	}
	await(recordOvertime, finished)
	if _, results := w.attempts.unrecorded(); results > 0 {
		w.cfg.Log.Warn("stopped before the cluster confirmed the results of activities; they may run again", "activities", results)
	}
}

// await returns when done returns true, or after the timeout.
func await(timeout time.Duration, done func() bool) {
	for began := time.Now(); !done() && time.Since(began) < timeout; {
		time.Sleep(stopPoll) // many things can end the wait, and a stop is rare
	}
}

func (w *Worker) takeDone([]byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.done = w.offer.About.Stopping // otherwise it is about a pause that has ended
	return nil
}

type calls = map[workerconn.Method]func(context.Context, []byte) ([]byte, error)

// withFlush adds [workerwire.CallFlush]. It has nothing to do: a connection handles a call after all earlier notes.
func withFlush(all calls) calls {
	all[workerwire.CallFlush] = func(context.Context, []byte) ([]byte, error) { return nil, nil }
	return all
}

// anyRunsOn reports whether a function runs on after its attempt. Queues and sagas stop waiting for it when this
// worker has left.
func (as *attempts) anyRunsOn() bool {
	as.mu.Lock()
	defer as.mu.Unlock()
	for _, a := range as.byID {
		if a.runsOn {
			return true
		}
	}
	return false
}

// unrecorded returns the activity of each attempt that runs, and how many outcomes wait to be recorded.
func (as *attempts) unrecorded() (running []string, results int) {
	as.mu.Lock()
	defer as.mu.Unlock()
	for _, a := range as.byID {
		if a.result == nil {
			running = append(running, a.task.Name)
		} else if !a.forgotten {
			results++
		}
	}
	return running, results
}
