// Package patches lists the patches that Reprise itself records in histories. Their names are stored, and never change.
//
// A correction repairs a wrong result. An execution records it where its behaviour first differs, so a history without
// the record replays as it was written. A new edition has the corrections before it from its first turn.
//
// A marker records something that a replay could not find out by itself.
package patches
