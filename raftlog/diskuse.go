package raftlog

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2"
)

// DiskUse returns how much disk space the files of the log store and of the state store take. These
// are also files that Pebble keeps for later use or has not deleted yet, which its own figures lack. The state includes
// the files of values.
func (h *Host) DiskUse() (log, state int64, err error) {
	log, err = h.diskUseOf("log")
	if err != nil {
		return 0, 0, err
	}
	state, err = h.diskUseOf("state")
	for _, bytes := range h.values.Bytes() {
		state += bytes
	}
	return log, state, err
}

func (h *Host) diskUseOf(store string) (total int64, err error) {
	dir := h.fs.PathJoin(h.cfg.Dir, store)
	names, err := h.fs.List(dir)
	if err != nil {
		return 0, fmt.Errorf("list the files of a store: %w", err)
	}
	for _, name := range names {
		info, err := h.fs.Stat(h.fs.PathJoin(dir, name))
		switch {
		case errors.Is(err, fs.ErrNotExist): // Pebble has deleted it meanwhile
		case err != nil:
			return 0, fmt.Errorf("read the size of a file of a store: %w", err)
		default:
			total += allocated(info)
		}
	}
	return total, nil
}

// ProbeDisk causes one fsync of the log store, for [Config].TimeFsync. A failure is fatal. After Close it does nothing.
func (h *Host) ProbeDisk() {
	h.whileOpen(func() {
		if err := h.log.db.LogData([]byte{0}, pebble.Sync); err != nil {
			h.fatal(fmt.Errorf("write to the log store: %w", err))
		}
	})
}

// whileOpen calls f, unless the host has failed or closes. Close waits for f.
func (h *Host) whileOpen(f func()) {
	h.mu.Lock()
	if h.closed || h.failed() {
		h.mu.Unlock()
		return
	}
	h.tasks.Add(1)
	h.mu.Unlock()
	defer h.tasks.Done()
	f()
}
