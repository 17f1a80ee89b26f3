// Package state is how a leader reads and writes the rows of its partition. It knows nothing of the loop.
//
//   - [Applied] reads what the replica has applied, and [Snapshot] reads that as of one moment.
//   - [View] adds the [Writes] of entries that are not applied yet. It caches rows, and keeps their counts.
//   - [Scratch] holds rows that end with the leadership.
package state
