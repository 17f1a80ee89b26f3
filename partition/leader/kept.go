package leader

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// keptOf returns [contract.EpisodeRequest].Kept for an instance as it is now. The function reads the applied rows, and takes
// the changes that are not applied yet from memory. Nothing else changes these rows while the episode runs.
func (ep *episodes) keptOf(in *loadedInstance) func(context.Context) ([]history.KeptDecision, error) {
	if !in.record.MayRepeat() {
		return nil
	}
	addr, guard := in.addr, in.record.Guard()
	changes := ep.state.Changes(addr.KeptRange())
	return func(context.Context) (all []history.KeptDecision, err error) {
		err = ep.readers.state.readSnapshot(func(s partition.Reader) error {
			all, err = partition.ReadKept(changed{s, changes}, addr, guard)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("load what the rewind of %s has kept: %w", addr, err)
		}
		return all, nil
	}
}

// changed scans a state together with the unapplied rows of a view.
type changed struct {
	partition.Reader
	by *state.Changes
}

// Scan implements partition.Reader.
func (c changed) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	return c.by.ScanOver(c.Reader, from, to, fn)
}
