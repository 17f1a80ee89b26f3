package rewind

import (
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// keyedRequest is a request that has its idempotency key in its input, as those of package durablehttp do. Each attempt is
// an activity of its own, and follows a record of the key. The operator names, and redoes, only the whole request.
type keyedRequest struct {
	key      history.StepKey
	row      int64 // in which the code has got the key
	attempts step
}

// addAttempt sets [Decision].keyed.
func (p *Past) addAttempt(d *Decision) {
	for id := d.ID - 1; p.Decisions[id] != nil; id-- {
		b, ok := p.Decisions[id].Body.(*history.PatchApplied)
		if !ok {
			return
		}
		if key, ok := strings.CutPrefix(b.Patch, patches.RequestKey); ok {
			if d.keyed = p.requests[key]; d.keyed == nil {
				d.keyed = &keyedRequest{key: history.ParseStepKey(key), row: p.Decisions[id].Row}
			}
			p.requests[key], d.keyed.attempts = d.keyed, append(d.keyed.attempts, d)
			return
		}
	}
}

// whole returns all attempts of the request to which a step belongs, or else that step.
func (s step) whole() step {
	if r := s[0].keyed; r != nil {
		return r.attempts
	}
	return s
}
