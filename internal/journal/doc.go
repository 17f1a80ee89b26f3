// Package journal notes which keys the log of a replica has touched, so that a backup can copy only those rows.
//
// A journal is local: it is in the state store, but in no log, snapshot or backup. Each applied batch gets
// one more row, with the batch's keys and the rolling hashes of the log before and after each entry.
//
// Nothing has to keep a journal complete. A reader follows the hashes from the last backup's position to the
// present one. A snapshot, a recovery, an old disk or deleted rows break that chain, and the reader says so.
package journal
