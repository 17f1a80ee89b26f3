//go:build long

package outcomes

import (
	"crypto/sha256"
	"encoding/base64"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/internal/testing/valuewatch"
)

const (
	// valueBytes is the size from which a value goes to a file.
	valueBytes = 2 << 10
	// One attachment in longEvery is so long that it is staged ahead of its turn.
	longEvery = 24
	// maxAmbushes bounds the crashes between a value and its entry. Each comes after ambushAfter further values.
	maxAmbushes, ambushAfter = 3, 12
)

// attachmentOf returns the attachment of a step. No compression changes it much.
func attachmentOf(path string) string {
	seed := sha256.Sum256([]byte(path))
	size := valueBytes + 8*int(seed[0])
	if seed[1]%longEvery == 0 {
		size += decision.RowBytes * 3 / 4
	}
	noise := make([]byte, size)
	_, _ = rand.NewChaCha8(seed).Read(noise) // never fails
	return base64.StdEncoding.EncodeToString(noise)
}

// detach checks the attachment of a call, and returns the rest.
func (c code) detach(in call) call {
	if in.Attachment != "" && in.Attachment != attachmentOf(in.Path) {
		c.trial.t.Errorf("step %s has got a wrong attachment of %d bytes", in.Path, len(in.Attachment))
	}
	in.Attachment = ""
	return in
}

// ambushes crash nodes between the write of a value and its entry. It is safe for concurrent use.
type ambushes struct {
	armed  atomic.Bool
	values atomic.Int32 // since the last one
	done   atomic.Int32
}

// atValue is called on the way of each value. Few are staged, so an ambush takes such a chance at once.
func (w *world) atValue(node string, m valuewatch.Moment) {
	a := &w.ambushes
	done := a.done.Load()
	if !a.armed.Load() || w.ctx.Err() != nil || done == maxAmbushes || w.troublesSince(time.Now().Add(-downtime)) != nil {
		return
	}
	late := a.values.Add(1) > ambushAfter
	wanted := m == valuewatch.Staged || late && m == valuewatch.Moment(done%2)
	if !wanted || !a.done.CompareAndSwap(done, done+1) {
		return
	}
	a.values.Store(0)
	h := w.nodes[slices.IndexFunc(w.nodes, func(h *host) bool { return h.name == node })]
	if w.crash(w.processOf(h), Ambush) && done == 0 && slices.Contains(w.with, LostDisk) {
		w.mu.Lock()
		defer w.mu.Unlock()
		h.disk = vfs.NewCrashableMem()
	}
}
