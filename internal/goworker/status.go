package goworker

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// welcomes is what a worker knows of the nodes that have taken it.
type welcomes struct {
	last  *workerconn.Conn // on which the last one came
	by    workerwire.Welcome
	count uint64
}

func (w *Worker) welcomed(by workerwire.Welcome) error {
	w.mu.Lock()
	w.welcomes = welcomes{w.conn, by, w.welcomes.count + 1}
	if w.dev.Store(by.Dev); by.Dev {
		w.conn.AllowSilence()
	}
	w.mu.Unlock()
	w.cuts.connected()
	chans.Signal(w.newMain)
	w.cfg.Log.Info("worker connected", "node", by.Node)
	return nil
}

// Connected reports whether a node has taken the present stream.
func (w *Worker) Connected() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.conn != nil && w.conn == w.welcomes.last
}

// Serving returns why the worker does not take work for all its code; nil if it does.
func (w *Worker) Serving() error {
	w.mu.Lock()
	stopping, blocked, unfit := w.offer.About.Stopping, w.offer.About.Blocked, w.unfit()
	w.mu.Unlock()
	switch {
	case blocked:
		return errors.New("the main loop of the program is blocked")
	case stopping:
		return errors.New("the worker is stopping")
	case !w.Connected():
		return errors.New("the worker is not connected to a node")
	}
	return unfit
}

// Log returns the logger, which names the worker.
func (w *Worker) Log() *slog.Logger { return w.cfg.Log }

// Release returns the name of the release of the worker's code, as nodes know it.
func (w *Worker) Release() string { return (&history.GoWorker{Program: w.cfg.Program}).ShortProgram() }

// LogStart says with which settings the worker runs.
func (w *Worker) LogStart(hub history.TaskHub) {
	limit := w.cfg.Memory.Limit
	w.cfg.Log.Info("worker started; program is the release of your code, and release that of Reprise", "taskhub", string(hub), "program", w.cfg.Program, "release", layout.Release,
		"activities", w.cfg.Limits[history.ActivityWork], "budget", fmt.Sprintf("%dMiB", limit.Bytes>>20), "source", limit.Source)
	if limit.Bytes < limit.Minimum() {
		w.cfg.Log.Warn("the memory budget is below the minimum; with large payloads the worker may use more, and be killed for it",
			"budgetBytes", limit.Bytes, "minimum", fmt.Sprintf("%dMiB", memory.Minimum>>20))
	}
}
