// Package sim runs whole clusters in one process, in simulated time, and injects faults. The
// nodes use the real Raft and the real Pebble, but their disks can crash, their network loses
// and duplicates messages, and their clocks are wrong.
//
// A run creates a [World]. For some time, clients start random orchestrations while a nemesis
// injects faults. Then all faults end, and checkers verify docs/reference/guarantees.md:
//   - every acknowledged start ended with the right result, also that of a job (G1)
//   - operations on an ID are linearizable, and no read goes back (G2, G10)
//   - replicas are equal byte for byte, and a history only grows (G3)
//   - each activity ran and was recorded once (G4)
//   - G1 and G4 also hold on workers that come and go, and answer late, twice or without a token
//   - all checks also hold with Go workers that are killed, stopped, cut off, moved and scaled, beside nodes
//     that bind the same code or none; and no attempt runs twice with one fence
//   - no timer fired early or twice (G6)
//   - stale entries were refused (G7)
//   - all this holds while nodes go to the next release and back, and when the format level rises (G15)
//   - all this holds for runs that began under old rules, too, whichever process continues them
//   - no acknowledged operation of an entity is lost, doubled or reordered while nodes have two releases of
//     the user's code, with other operations and state types
//   - a new cluster with more, fewer or as many partitions continues from a backup, both under faults (G16)
//   - lists and counts are exact, also under faults (G10a)
//   - a purge leaves nothing (G11)
//   - a rewind runs no successful activity again, and an activity gets one result by hand (G4)
//   - after a guarded rewind, no step runs that a fallback has replaced, and decisions let the run complete (G24)
//   - a run that waits or has completed redoes the step that an operator names, once, and no other step; it does not get
//     a dropped event (G24)
//   - every open orchestration has a cause and advice, also under faults (G18)
//   - the places that a queue counts are the runs that it has admitted, at every moment (G36)
//   - no window of a limiter has too many permits, no attempt begins without one, and none waits for ever (G37)
//   - after retractions, all readers of a stream have what was published and what successful attempts wrote (G39)
//   - large values are read back byte for byte, and no node misses one, also after a crash before its entry (G57)
//   - a blob can be read while a run names it, although the collector deletes others (G58)
//   - a scheduled time runs once, or is skipped if its schedule may do that (G20)
//
// [RunCrowded] checks that nothing starves in a cluster with more work than places (G14).
//
// TestBitFlips replaces the nemesis by one flipped bit in the files of a node.
//
// A run in which too little happened is void.
//
// The seed determines the faults and the workload, but not the order in which goroutines run.
// So a seed that has failed fails again often, but not always.
package sim
