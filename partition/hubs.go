package partition

import "github.com/reprise-run/reprise/history"

// NextEndedHub returns the task hub after another one that has ended instances; "" if there is none.
// The empty name comes before all.
func NextEndedHub(r Reader, partition uint32, after history.TaskHub) (history.TaskHub, error) {
	return nextHub(r, partition, TableEnded, after)
}

// nextHub returns the task hub after another one that has rows in a table whose keys begin with the task hub.
func nextHub(r Reader, partition uint32, table Table, after history.TaskHub) (next history.TaskHub, err error) {
	from, to := TableRange(partition, table)
	if after != "" {
		from = prefixEnd(append(append(from, after...), 0))
	}
	err = Scan(r, from, to, func(key, _ []byte) (bool, error) {
		hub, _, err := cutText(key[tableHeader:])
		next = history.TaskHub(hub)
		return false, err
	})
	return next, err
}
