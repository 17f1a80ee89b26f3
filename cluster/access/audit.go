package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
)

// Record is a line of the audit log. Programs read it, so names never change.
type Record struct {
	Time     time.Time `json:"time"`               // when the call came
	Caller   string    `json:"caller,omitempty"`   // empty: not known
	CallerID string    `json:"callerId,omitempty"` // the claim sub of a JWT: people can often change their names
	Address  string    `json:"address"`
	Call     string    `json:"call"`
	TaskHub  string    `json:"taskHub,omitempty"`
	api.Subject
	Result  string  `json:"result"` // "ok", the reason, or "began" for a call that takes long
	Seconds float64 `json:"seconds"`
	// More is how many other calls were refused without a record, since the last one: of unknown
	// callers, or of this one.
	More int `json:"more,omitempty"`
}

const (
	// auditBytes is the size at which a file of the audit log is full.
	auditBytes = 64 << 20
	// auditFiles is how many full files are kept, as audit.log.1 (the newest) and so on.
	auditFiles = 7
	// maxAuditText limits the texts of callers in a record.
	maxAuditText = 256
	// maxAuditChange has room for all decisions of a rewind, even if each byte is escaped.
	maxAuditChange = 9 << 10
)

// auditLog writes records. It is safe for concurrent use. A nil auditLog drops them.
type auditLog struct {
	log   *slog.Logger
	path  string // empty: records go to log
	limit int64  // size of a full file

	failed   atomic.Uint64
	reported pace // of errors

	mu    sync.Mutex // guards the fields below
	file  *os.File   // nil: it could not be opened
	size  int64
	plain bool // the file is a regular one, so it can be renamed
}

// openAudit opens the audit log at a path; "-" is the logger, and "" none.
func openAudit(path string, log *slog.Logger) (*auditLog, error) {
	switch path {
	case "":
		return nil, nil
	case "-":
		return &auditLog{log: log}, nil
	}
	a := &auditLog{log: log, path: path, limit: auditBytes}
	return a, a.open()
}

func (a *auditLog) open() error {
	file, err := os.OpenFile(a.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("open the audit log: %w", err)
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(fmt.Errorf("open the audit log: %w", err), file.Close())
	}
	a.file, a.size, a.plain = file, info.Size(), info.Mode().IsRegular()
	return nil
}

func (a *auditLog) close() error {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.file == nil {
		return nil
	}
	err := a.file.Close()
	a.file = nil
	return err
}

// add writes a record. When it returns, the record survives the end of the process, but perhaps not
// a power cut. If it cannot be written, the call still counts.
func (a *auditLog) add(r Record) {
	if a == nil {
		return
	}
	for _, text := range []*string{&r.Call, &r.TaskHub, &r.Instance, &r.Node, &r.Job, &r.Schedule, &r.Queue, &r.Limiter} {
		*text = strings.ToValidUTF8((*text)[:min(len(*text), maxAuditText)], "")
	}
	r.Change = strings.ToValidUTF8(r.Change[:min(len(r.Change), maxAuditChange)], "")
	if a.path == "" {
		a.log.Info("audit", "caller", r.Caller, "address", r.Address, "call", r.Call, "task-hub", r.TaskHub,
			"instance", r.Instance, "node", r.Node, "job", r.Job, "queue", r.Queue, "limiter", r.Limiter, "change", r.Change,
			"result", r.Result, "seconds", r.Seconds, "more", r.More, "caller-id", r.CallerID)
		return
	}
	line, err := json.Marshal(r)
	if err == nil {
		err = a.write(append(line, '\n'))
	}
	if err != nil {
		a.failed.Add(1)
		if more, ok := a.reported.next(1); ok {
			a.log.Error("a call has no audit record", "error", err, "more", more)
		}
	}
}

func (a *auditLog) write(line []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.plain && a.size+int64(len(line)) > a.limit {
		if err := a.rotate(); err != nil {
			return err
		}
	}
	if a.file == nil {
		if err := a.open(); err != nil {
			return err
		}
	}
	n, err := a.file.Write(line)
	a.size += int64(n)
	return err
}

// rotate renames audit.log to audit.log.1, that one to audit.log.2, and so on. The oldest file is
// replaced.
func (a *auditLog) rotate() error {
	if a.file != nil {
		_ = a.file.Close() // everything is written
		a.file = nil
	}
	name := func(i int) string { return fmt.Sprintf("%s.%d", a.path, i) }
	for i := auditFiles - 1; i > 0; i-- {
		if err := os.Rename(name(i), name(i+1)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	if err := os.Rename(a.path, name(1)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return a.open()
}

func (a *auditLog) failures() uint64 {
	if a == nil {
		return 0
	}
	return a.failed.Load()
}
