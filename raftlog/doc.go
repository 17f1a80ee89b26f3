// Package raftlog runs many Raft groups on one node. It replicates batches of writes and
// applies them to a Pebble store. It does not know what the writes mean.
//
// This package is not for users, and promises nothing: run a node with package embedded.
//
// # Parts
//
// A [Host] owns the disk of a node:
//   - the log store for all groups, a Pebble with a WAL; one fsync commits the entries of
//     many groups
//   - the state store for all groups, a Pebble without a WAL, because the Raft log is its WAL
//   - files with the large values of both, which take no other way: see values.go
//   - a small file of marks, which shows whether the log store has lost its end
//
// A [Group] is this node's replica of one group, with the hashicorp/raft that drives it. A
// [Leadership] is the time during which a replica leads under one epoch.
//
// # Epochs
//
// Raft orders entries. But it may refuse one proposal of a leader and accept the next, which
// would leave a hole. So a new leader first proposes an Open entry. The log index of the
// Open becomes the epoch of the group. Every write carries its epoch and a sequence number.
// A replica applies a write only if the epoch is the current one and the sequence number is
// the next one. Otherwise it skips the write, and so does every other replica. A skipped
// write ends the leadership. If the replica still leads, it opens a new epoch.
//
// A leader may act on a write when it is applied ([Leadership.Applied]), never when a future
// of Raft returns. Futures can hang, and they can fail for a write that is applied later.
//
// # Disk
//
// The record of a group (epoch, sequence number, applied index, rolling hash) is written in
// the same batch as the state that it describes. After a crash the state store holds an
// exact prefix of the log, and the replica skips entries up to the applied index. Entries
// are deleted from the log only after a flush has made their effects durable in the state
// store. docs/internals/storage.md has the formats and the rules.
//
// A leader sends entries while its own fsync still runs: see unsynced.go. A busy follower
// applies entries late, and many together: see applypause.go.
//
// # Damage
//
// A replica whose disk has lost something, or is an old copy, may have forgotten votes. It does
// not run until its group has a leader that asks for a replica: see successor.go and ages.go.
// Nothing is deleted before that, because it may be the last replica of its group.
//
// A file that fails a checksum is reported, and stops the replicas only when they need it: see
// damagedfiles.go. scrub.go looks for such files.
//
// # Failure
//
// Any other error of a store, a failed fsync or a stalled disk ends the node through
// [Config.OnFatal]. From that moment the host is mute: it neither sends nor answers
// anything. So nothing leaves the node that its disk may not hold.
package raftlog
