package partition

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// NextEndedHub returns the task hub after another one that has ended instances; "" if there is none.
// The empty name comes before all.
func NextEndedHub(r Reader, partition uint32, after history.TaskHub) (next history.TaskHub, err error) {
	// The list of ended instances begins with the traces of all that were purged. Its counts have none.
	from, to := TallyRange(partition)
	if after != "" {
		from = rows.PrefixEnd(tallyPrefix(partition, TableListed, after))
	}
	err = Scan(r, from, to, func(key, _ []byte) (bool, error) {
		l, err := ParseTallyKey(key)
		if l.Listing.Status().Ended() {
			next = l.Hub
		}
		return next == "", err
	})
	return next, err
}

// NextEntityHub is like [NextEndedHub] for entities.
func NextEntityHub(r Reader, partition uint32, after history.TaskHub) (history.TaskHub, error) {
	return nextHub(r, partition, TableEntities, after)
}

// nextHub returns the task hub after another one that has rows in a table whose keys begin with the task hub.
func nextHub(r Reader, partition uint32, table Table, after history.TaskHub) (next history.TaskHub, err error) {
	from, to := TableRange(partition, table)
	if after != "" {
		from = rows.PrefixEnd(append(append(from, after...), 0))
	}
	err = Scan(r, from, to, func(key, _ []byte) (bool, error) {
		hub, _, err := rows.CutText(key[rows.TableHeader:])
		next = history.TaskHub(hub)
		return false, err
	})
	return next, err
}
