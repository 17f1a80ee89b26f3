//go:build long

package sim

import (
	"regexp"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

var attemptToken = regexp.MustCompile(`at1-[\w-]+`)

// withEndedWriter gives the record of a blob the token of an activity that is not pending.
func withEndedWriter(key, value []byte) []byte {
	if tableOf(key).String() != "blobs" {
		return value
	}
	return attemptToken.ReplaceAllFunc(value, func(text []byte) []byte {
		token, err := history.ParseAttemptToken(string(text))
		if err != nil {
			panic(err) // as a problem, it would count as the detection of the bug
		}
		token.TaskID++
		return []byte(token.String())
	})
}

// searchingOnePartition lets the other partitions seem empty at the cuts of the collector. Their numbers are round.
func searchingOnePartition(c *leader.Config) {
	hold := c.Hold
	c.Hold = func(s leader.HeldState) {
		if s.Cut%(1<<16) == 0 && s.Partition != 1 {
			none, err := s.Rows.Clone(&pebble.IterOptions{LowerBound: partition.MetaKey(s.Partition), UpperBound: partition.MetaKey(s.Partition)})
			if err != nil {
				panic(err)
			}
			defer s.Rows.Close()
			s.Rows = none
		}
		hold(s)
	}
}
