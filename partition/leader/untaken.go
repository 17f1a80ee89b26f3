package leader

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// addUntaken adds the events and updates that have arrived and that the code has not taken. Some are
// in its history, others are stored until it runs. Those that it has skipped follow, also after its end.
func addUntaken(s partition.Reader, addr partition.Address, rec *partition.Record, in *Instance) error {
	if rec.Status.Ended() || rec.Buffered+rec.Stored == 0 {
		in.Untaken = rec.Skipped
		return nil
	}
	in.Untaken = rec.Untaken
	more := rec.Buffered - int64(len(rec.Untaken)) + rec.Stored
	var err error
	if rec.Stored > 0 && len(in.Untaken) < history.MaxUntaken {
		read := 0
		err = partition.ScanInbox(s, addr, func(m *partition.InboxMessage) bool {
			read++
			more--
			if u, ok := history.UntakenOf(m.Event); ok {
				in.Untaken = append(in.Untaken, u)
			}
			return len(in.Untaken) < history.MaxUntaken && read < maxInboxRead
		})
	}
	in.Untaken = slices.Concat(in.Untaken, rec.Skipped)
	if more > 0 {
		in.Untaken = append(in.Untaken, history.Untaken{More: more})
	}
	return err
}

// maxInboxRead is how many stored messages a status reads at most.
const maxInboxRead = 100
