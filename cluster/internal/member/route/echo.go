package route

import (
	"errors"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

const (
	// echoTime is for how long a node repeats a refusal at most, and maxEchoes how many it keeps.
	echoTime  = 100 * time.Millisecond
	maxEchoes = 4096
)

// echoes lets a node repeat the refusal of a leader for a moment, without asking again. So callers that never
// back off cost the leader little. That is safe only for a request without an identity. Another one may be a copy
// of one that was executed, and must get its answer.
//
// The zero value is ready. It is safe for concurrent use.
type echoes struct {
	mu    sync.Mutex // guards byKey
	byKey map[echoKey]echo
}

// echoKey is the work that a leader refuses together.
type echoKey struct {
	partition uint32
	hub       history.TaskHub
	name      string
}

type echo struct {
	refusal *api.OverloadError
	until   time.Time
}

// note remembers an error if it is a refusal under load.
func (es *echoes) note(key echoKey, err error) {
	refusal, ok := errors.AsType[*api.OverloadError](err)
	if !ok {
		return
	}
	es.mu.Lock()
	defer es.mu.Unlock()
	if es.byKey == nil || len(es.byKey) >= maxEchoes {
		es.byKey = map[echoKey]echo{}
	}
	es.byKey[key] = echo{refusal, time.Now().Add(min(refusal.RetryAfter, echoTime))}
}

// repeat returns the refusal that still holds for some work; nil if there is none.
func (es *echoes) repeat(key echoKey) error {
	es.mu.Lock()
	defer es.mu.Unlock()
	e, ok := es.byKey[key]
	if ok && time.Now().Before(e.until) {
		return e.refusal
	}
	delete(es.byKey, key)
	return nil
}
