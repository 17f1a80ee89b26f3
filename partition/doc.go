// Package partition is the state of one partition: its keys, its records, and the functions that
// change them. They turn an instance, its messages and an episode into rows to write and effects to
// carry out.
//
// This package is not for users, and promises nothing: read and change instances with
// package client.
//
// The package is pure: it has no clock, no I/O and no goroutines. Times are parameters, and rows are
// read and written through [Store]. In a running partition, only the leader (package leader) changes rows
// with it; replicas apply the resulting bytes. Package cluster and its parts also call it, for example to
// restore a backup, and so does the simulation.
//
// # State
//
// Package internal/rows makes the keys. In tables that are sorted by time or by cause, that comes before the instance, so that
// "due next" is one scan. The tables:
//
//	meta        the partition's clock and counts
//	instances   one small record for each instance, without input and output
//	history     one row for each episode: OrchestratorStarted, what arrived, what was decided
//	inbox       messages that wait for a later turn
//	activities  pending activities: attempt, next attempt, where the input is
//	kept        what was published, or decided and has an outcome, since the instance was rewound; and what its guard holds back
//	progress    what attempts of pending activities have saved
//	timers-of   armed timers by instance
//	children    sub-orchestrations whose end is awaited
//	former      those that were asked to end before a continue-as-new, and have not ended
//	custom      custom status
//	calls       operations of entities whose outcome is awaited
//	locks       critical sections that were not left
//	entities    the entities of a task hub by ID, for lists
//	states      the states of entities
//	signals     operations of entities that are not due yet
//	failed      signals to entities whose operation has failed, and dropped events
//	ready       instances with stored messages whose turn can run
//	timers      everything that becomes due, by time
//	parked      instances that cannot run on until something changes, by cause and name
//	answers     answers to requests, by the time when the request was first sent
//	updates     updates and their replies, likewise
//	purged      for each slot, when the newest request was first sent whose answer was purged without a hash
//	purged-hashes  the same for each purged instance, by minute and hash
//	generations  the last generation of each purged ID that somebody chose, by a keyed hash; the mark of retention
//	blobs       the record of each blob, by task hub; the IDs of other blobs in its content
//	blob-pieces  their content
//	blob-marks  the blobs whose names were stored, until the collector has seen that
//	unfinished  long rows whose first piece is not written yet; what forks and rewinds write ahead of their record
//	outbox      messages to other instances, by lane and number
//	lanes       how far the lanes to and from other partitions are
//	listed      instances by name and status, newest first
//	waits       instances that stand still, by what they wait for
//	ended       instances that have ended, by that time
//	tallies     how many rows each list in "listed" and "waits" has
//	index       instances by tag and by parent, newest first
//	queues      the queues that the partition owns, with their limits and counts
//	queue-keys  the keys of those queues
//	tickets     the runs that have a place or wait for one
//	queue-order the order of each key's runs
//	queue-turns the order of the keys that can be served
//	queue-floors for a key, the age below which runs are displaced
//	queue-bookings the start times of runs that have not asked yet
//	queue-arrivals the runs whose keys are not known, and those behind them, by age
//	declared-queues the queue of each orchestrator that is known to declare one
//	limiters    the limiters that the partition owns
//	limiter-keys  what each of their keys has used
//	receipts    answers to requests that may be repeated for days, by day
//	replies     replies to updates with a message ID, by day and instance
//	streams     the streams of instances, with their counts
//	stream-items    their rows: items of one writer, or a retraction
//	stream-writers  the attempts that have written, and how many of their items are final
//	dropped     for each name of an entity, how often a release up to 0.6 has dropped fields
//	restored    when the partition was restored from a backup, if it was
//
// The input of an execution is in its ExecutionStarted event: in the first row of the history, or in
// the inbox while the instance is Pending. The output is in the ExecutionCompleted event at the end of
// the last row.
//
// # Turns
//
// [ApplyTurn] records a turn. Usually its messages are never stored by themselves. The turn deletes the
// row that each message comes from, for example the pending activity. After a crash before the turn
// that row is still there, so the activity runs again. [StoreMessages] stores messages in the inbox if
// their turn does not come soon.
//
// A turn in a sequence of activities often writes only its episode; see steps.go. So read records with [ReadRecord],
// and pending activities with [ReadActivity], [ReadActivities] or [ActivityOfRow].
//
// # Lanes
//
// A turn may concern other instances: it starts a child, or sends a parent the outcome. These messages
// are written to the outbox in the same entry. A lane is the ordered sequence of messages from one
// partition to another. The receiver takes them in order, and the entry that records them also records
// how far it is ([InLane]). So each message is recorded exactly once. Then the sender deletes it
// ([TrimOutbox]). The lane of a partition to itself needs no [InLane]: the entry that records a
// message deletes its row.
//
// # Entities
//
// An entity has a record and an inbox like an orchestration, but a state instead of a history.
// [ApplyEntityTurn] records a run of operations. An entity has rows as long as it has a state, is locked,
// or has waiting messages or scheduled operations. The entry that removes the last of these deletes
// the rows.
//
// An execution in a critical section, or waiting for one, has a row that says which entities are
// locked. The partition asks the entities for their locks one after the other, in the order of the
// bytes of their IDs, without running user code ([LockNext]). When the execution ends for any reason,
// [ApplyTurn] releases all of them. Request and release use the same lane, so the release never
// arrives first.
//
// # Queues
//
// A run in a queue has a [Place] in its record, and asks the queue's owner by lane ([AskForPlace]). The entry that
// ends the run sends the release. While the run waits to begin, a [PlaceTimer] stands for its deadline.
// setup.go has the first turn of a run whose start lacks the queue that its orchestrator declares. placecheck.go gives
// that queue to a run that has no such turn ahead.
//
// # Streams
//
// A turn adds what its episode has published. [WriteStreams] adds items of an attempt, which are open. The row of the
// activity says so ([Writing]), and whatever deletes it retracts them, unless it records the success of that attempt.
// [RetractWrites] does so earlier, when an attempt is retried or lost. [ReadStream] skips what is retracted.
//
// # Where to find what
//
// turn.go is the place to start: it lists the decisions of orchestrators and calls one function for
// each. continue.go does the same for a turn that continues as new, entityturn.go for entities. Files
// named after a thing (activities.go, timers.go, children.go, …) have its row and the functions that
// change it. [Check] verifies a whole store. [Deal] brings the rows of a backup into other partitions.
//
// Three packages below this one know nothing of turns. rows.go, queues.go and limiters.go have their public names.
//
//	internal/rows      keys, the store, long rows, and the forms of timers and messages
//	internal/queues    the owner of a queue
//	internal/limiters  the rates of limiters, and what their keys have used
package partition
