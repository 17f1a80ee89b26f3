// Package quota counts "so many at a time" and "so many in each period" in memory.
//
// A [Limit] is what a user has set. A [Share] is the part of it that one counter may use: a node has a share of a limit
// of the cluster, and a connection has a share of a limit of its worker. A [Usage] is what that counter uses now.
// The limit holds as long as the shares add up to no more than it. So a counter lends only what it does not use.
//
// The package has no clock, no lock and no queue. Limiters do not use it, because their counts must outlast a
// failover; see docs/internals/decisions/0111-limits-share-one-counter.md.
package quota
