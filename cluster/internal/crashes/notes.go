package crashes

import (
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/lastwords"
)

const (
	// notesFor is how long a node takes notes after it has seen a process end. They cost two system calls for each run.
	notesFor = 15 * time.Minute
	// The notes of the last maxRecent runs stay for recentFor, because a goroutine that a run has started may
	// panic before its result is recorded.
	maxRecent = 32
	recentFor = 200 * time.Millisecond
)

// note says what a process runs.
type note struct {
	Run
	Process string
	Alone   bool `json:",omitempty"`
	// Try and NameTry are set if the instance or its name has been held.
	Try     bool `json:",omitempty"`
	NameTry bool `json:",omitempty"`
}

// noted is a note in the file. The zero value is none.
type noted struct {
	lastwords.Note
	ended time.Time
}

// notes writes down what this process runs. It is safe for concurrent use.
type notes struct {
	file    *lastwords.File // nil: it could not be made
	process string
	log     *slog.Logger
	wanted  atomic.Bool
	failed  atomic.Bool // a failure was logged

	mu      sync.Mutex  // guards the fields below
	until   *time.Timer // ends wanted; nil: it was never set
	recent  []noted     // of runs that have ended, oldest first
	sweeper *time.Timer // runs while there are such
}

// want turns the notes on for a while.
func (ns *notes) want() {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if ns.until != nil {
		ns.until.Stop()
	}
	ns.until = time.AfterFunc(notesFor, func() { ns.wanted.Store(false) })
	ns.wanted.Store(true)
}

// write notes a run, if notes are wanted or it is a suspect. If that fails, the code runs all the same.
func (ns *notes) write(n note) noted {
	if ns.file == nil || !n.Alone && !ns.wanted.Load() {
		return noted{}
	}
	n.Process = ns.process
	b, err := json.Marshal(n)
	var written lastwords.Note
	if err == nil {
		written, err = ns.file.Write(b)
	}
	ns.report(err)
	return noted{Note: written}
}

func (ns *notes) erase(n noted) {
	if ns.file != nil {
		ns.report(ns.file.Erase(n.Note))
	}
}

// eraseSoon keeps the note of a run that has ended for a moment.
func (ns *notes) eraseSoon(n noted) {
	if n == (noted{}) {
		return
	}
	n.ended = time.Now()
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if ns.recent = append(ns.recent, n); len(ns.recent) > maxRecent {
		ns.erase(ns.recent[0])
		ns.recent = ns.recent[1:]
	}
	if ns.sweeper == nil {
		ns.sweeper = time.AfterFunc(recentFor, ns.sweep)
	}
}

func (ns *notes) sweep() {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	for len(ns.recent) > 0 && time.Since(ns.recent[0].ended) >= recentFor {
		ns.erase(ns.recent[0])
		ns.recent = ns.recent[1:]
	}
	if ns.sweeper = nil; len(ns.recent) > 0 {
		ns.sweeper = time.AfterFunc(recentFor/2, ns.sweep)
	}
}

// report logs the first failure.
func (ns *notes) report(err error) {
	if err != nil && !ns.failed.Swap(true) {
		ns.log.Warn("could not note what this process runs; code that ends it may not be found", "error", err)
	}
}

func (ns *notes) close() error {
	ns.failed.Store(true) // code that does not yield may begin a run even now
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if ns.until != nil {
		ns.until.Stop()
	}
	if ns.file == nil {
		return nil
	}
	return ns.file.Close()
}
