//go:build long

package sim

import (
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// forgettingWindows hides the keys of limiters from a leader until it has written one itself.
func forgettingWindows() Bug {
	return inLog(func(l leader.Log) leader.Log {
		written := map[string]bool{} // only the leader's loop reads and writes these rows
		noting := forgetfulLog{Log: l, loses: func(_ pebble.InternalKeyKind, key []byte) bool {
			if tableOf(key) == partition.TableLimiterKeys {
				written[string(key)] = true
			}
			return false
		}}
		return changedLog{noting, func(key, value []byte) []byte {
			if tableOf(key) == partition.TableLimiterKeys && !written[string(key)] {
				return nil
			}
			return value
		}}
	})
}

// doubledPermits lets a leader find each permit twice in an answer, after [permitWatch] has seen that answer.
type doubledPermits struct{ leader.Permits }

func (p doubledPermits) Ask(call leader.PermitCall, done func(leader.PermitAnswer, error)) {
	p.Permits.Ask(call, func(a leader.PermitAnswer, err error) {
		a.Permits = slices.Repeat(a.Permits, 2)
		done(a, err)
	})
}
