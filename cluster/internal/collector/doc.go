// Package collector deletes the blobs that no stored value names. A round has three steps:
//
//  1. It lists the loose blobs: those that are no longer kept for their writer.
//  2. It takes a cut, as a backup does, and searches the state of all partitions at that cut for their IDs. A name that
//     moves between two partitions is in at least one of them.
//  3. It deletes those that it has not found, unless a row has got their names since the list.
//
// Each entry that stores a name leaves a mark. Before the steps 1 and 3, the collector reports the marks to the records of
// their blobs.
//
// Nothing is counted when a value is written, so nothing can be miscounted. Rounds may overlap, and may end at any step.
package collector
