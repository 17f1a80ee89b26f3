// Package suspects finds code that ends its process, and quarantines it. Each node has a [Warden]. All code goes the
// same way, whether it is an activity, an orchestrator, an entity operation, a query or a preflight:
//
//  1. A process dies (nodes.go). That raises the level of all work that it was running, and of that work's name.
//  2. From some level on, work is a suspect. It runs only in a trial, apart from other suspects (trials.go).
//  3. Work that passes its trial is cleared. Work that was alone in its trial at a death is held, for a pause that grows.
//  4. Three held instances hold their name (names.go). A new program, a retry or a passed trial ends a hold (held.go).
//
// The wardens keep one table of records (records.go). They tell each other its changes, and save it in files
// (files.go). It is not replicated state: if it is lost, a few more processes die.
//
// Activities and the other code, here called turns, differ in how they get to a trial. An attempt has a row, in which
// its leader counts its level. The leader asks the warden for a place on the youngest node (admit.go, claims.go). A
// turn has no row, and its instance may not be stored yet. So the [TurnWarden] wraps its run (runs.go), notes it in a file
// (notes.go), and keeps its level in the table (turns.go).
//
// docs/internals/decisions/0046-suspects-in-shrinking-groups.md has the reasons.
package suspects
