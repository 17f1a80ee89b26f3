// Package patches lists the patches that Reprise itself records in histories. Their names are stored, and never change.
//
// A correction repairs a wrong result. An execution records it where its behaviour first differs, so a history without
// the record replays as it was written. A history that begins with the record [Edition] has the corrections of the old
// rules from its first turn. No program chooses either.
//
// A marker records something that a replay could not find out by itself.
package patches
