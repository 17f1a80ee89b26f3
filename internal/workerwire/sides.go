package workerwire

import "github.com/reprise-run/reprise/internal/workerconn"

// A worker has one main connection, by which the cluster knows it. It may have a side connection to each other node,
// so that the steps of that node's leaders pass through no second one.
//
// A side connection begins with [NoteSide]. Then the worker sends its offers on all connections. It lists a side
// connection in them from its welcome until the main connection has claimed its attempts. So a node that knows an offer
// knows all nodes at which the worker may have attempts.
//
// The main connection begins with all slots for activities, and its node lends free ones to the others. So all
// together keep the worker's limit.
const (
	// NoteSide has no body.
	NoteSide = workerconn.Method("side")
	// NoteLent has a [Lent]. The slots come back with the first offer that does not list the connection.
	NoteLent = workerconn.Method("side/lent")
	// NoteClaimMore is a [NoteClaim] on the main connection, for the attempts of a side connection that has ended.
	NoteClaimMore = workerconn.Method("attempt/claim-more")
)

// Lent says that the main connection has given up slots, which the worker may offer on a side connection.
type Lent struct {
	Side  string
	Slots int
}
