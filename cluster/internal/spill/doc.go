// Package spill sorts more rows than fit in memory. Writers put rows of several groups into compressed files, each of
// which is sorted. A merge then returns the rows of one group in the order of their keys.
//
// The files have checksums, but are not synced: they are of no use after a crash.
package spill
