// Package queues is the owner of a queue: it decides which runs have a place, and in which order the others wait.
// It is pure, and reads no row of a run. Its rows are in the partition of [history.QueueOwner].
//
// A run asks for a place and releases it with a [history.QueueMessage]. [Apply] records one, and returns the grants,
// refusals and evictions that follow as [Effects]. Each run has a ticket in one line of its key, and the keys take turns.
// A step touches a bounded number of rows. If a [Change] frees more places than one step grants, [Serve] goes on.
//
// Start with owner.go. rows.go has the stored form, and rules.go the limits. priorities.go chooses among lines.
// ages.go decides which runs newer ones displace, bookings.go orders runs with a start time, and
// ends.go handles runs that have ended but still have a place. arrivals.go keeps the order while keys are not known.
package queues
