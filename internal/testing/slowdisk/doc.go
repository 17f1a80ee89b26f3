// Package slowdisk is a file system for tests that counts and delays the reads and fsyncs of a node's stores.
//
// Virtual time stands still while a goroutine waits for a mutex, so a delay under one can stop a test for ever.
// Pebble holds one when it syncs a manifest or a directory, so those are never delayed. It also holds one when it
// closes a write-ahead log: a test in virtual time that writes that much uses raftlog.Faults.CommitDelay.
package slowdisk
