// Package reprisevet finds code in orchestrators that may decide differently on replay.
// docs/develop/analyzer.md says how to run it, what it reports, and what it cannot see.
//
// The analyzer writes a summary of each function and global variable, and passes it on to
// other packages as a fact. It does not read the standard library or package reprise: their
// locks and caches are harmless, so known.go lists what matters in them.
//
// A package is summarized in four steps, and each step uses the ones before it:
//
//  1. writes.go: which parameters and global variables does a function change?
//  2. maporder.go: does it make a durable call, or sort?
//  3. maporder.go: where does the order of a map go?
//  4. hazards.go: what does it do that an orchestrator must not do?
//
// The hazards of orchestrators are then reported, unless a directive covers them (ignore.go).
// cancellation.go has the checks for code that goes wrong after a cancellation.
package reprisevet
