package suspects

import (
	"encoding/json"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/lastwords"
)

const (
	// notesFor is how long a node takes notes after it has seen a process die. They cost two system calls for each turn.
	notesFor = 15 * time.Minute
	// The notes of the last maxRecent turns stay for recentFor, because a goroutine that a turn has started may
	// panic before its result is recorded.
	maxRecent = 32
	recentFor = 200 * time.Millisecond
)

// note says that a process runs a turn, or was running it when it died.
type note struct {
	Run
	Process string
	Where   string // the node or worker
	Level   int    `json:",omitempty"` // of its trial; 0: it has none
}

func processID(process uint64) string { return strconv.FormatUint(process, 16) }

// notes writes down which turns this process runs, for the next process. It is safe for concurrent use.
type notes struct {
	file           *lastwords.File // nil: it could not be made
	process, where string
	log            *slog.Logger
	wanted         atomic.Bool
	failed         atomic.Bool // a failure was logged

	mu     sync.Mutex        // guards the fields below
	until  *time.Timer       // ends wanted; nil: it was never set
	recent [maxRecent]func() // erase the notes of turns that have ended
	next   int               // in recent
}

// open begins the file, and returns the notes of the previous process.
func (ns *notes) open(cfg Config) (previous []note) {
	ns.process, ns.where, ns.log = processID(cfg.Process), "node "+string(cfg.Self), cfg.Log
	file, left, err := lastwords.Open(cfg.FS, cfg.FS.PathJoin(cfg.Dir, notesFile))
	ns.file = file
	ns.report(err)
	for _, b := range left {
		var n note
		if err := json.Unmarshal(b, &n); err != nil {
			cfg.Log.Warn("could not read a note of the previous process", "error", err)
			continue
		}
		previous = append(previous, n)
	}
	return previous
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

// write notes a turn, if notes are wanted or it is on trial. It returns nil if there is no note; the code runs all
// the same.
func (ns *notes) write(r Run, level int) (erase func()) {
	if ns.file == nil || level == 0 && !ns.wanted.Load() {
		return nil
	}
	b, err := json.Marshal(note{r, ns.process, ns.where, level})
	var written lastwords.Note
	if err == nil {
		written, err = ns.file.Write(b)
	}
	if ns.report(err); err != nil {
		return nil
	}
	return sync.OnceFunc(func() { ns.report(ns.file.Erase(written)) })
}

// eraseSoon keeps the note of a turn that has ended for a moment.
func (ns *notes) eraseSoon(erase func()) {
	time.AfterFunc(recentFor, erase)
	ns.mu.Lock()
	oldest := ns.recent[ns.next]
	ns.recent[ns.next], ns.next = erase, (ns.next+1)%maxRecent
	ns.mu.Unlock()
	if oldest != nil {
		oldest()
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
