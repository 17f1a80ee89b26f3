// Package backup copies the state of a whole cluster to a directory or to other storage while the
// cluster runs, and makes a new cluster from it. The command "reprise backup" does the same; see
// docs/operate/backup.md.
//
//	c, err := client.Dial([]string{"10.0.0.1:4001"})
//	…
//	report, err := backup.Create(ctx, c, backup.Dir("/backups/orders"), backup.Options{Keep: 7, EncryptTo: keys})
//
// A backup is one consistent cut over all partitions. For each partition it has layers: all rows at some cut,
// and increments with the changes from cut to cut, which a restore merges. If the node does not know the
// changes, or the increments have grown, a backup reads the whole partition, and copies the pages that differ.
// It lists all its layers itself, so any other backup can be deleted.
//
// # What is in a store
//
//	REPRISE-BACKUPS.txt          says what this is
//	ENCRYPTED-ONLY.txt           the first encrypted backup writes it; plain ones are then refused
//	backups/CLUSTER/ID.json      a backup: its partitions, and where their pages are
//	data/CLUSTER/ID/N            a pack: some MiB of pages, and a list of them
//	running/CLUSTER/ID/…         a backup that is being made
//	unused/CLUSTER/ID-….json     packs that are about to be deleted
//
// A backup exists as soon as its JSON file does, which is written last. It has the checksum of each
// pack's list, which has the checksum of each page. Packs never change. If a backup is interrupted,
// the next one uses its packs.
//
// # Encryption
//
// With [Options].EncryptTo, the pages are encrypted with age. The JSON files and the lists stay plain, so
// making and deleting backups needs no private key. Each pack says for which set of keys it is, and a
// backup refers only to packs for its own set.
//
// # Several backups at a time
//
// No backup may refer to a pack that a clean-up deletes. There are no locks, because a killed
// process would leave them behind, and object storage has none. Instead:
//
//   - A backup says that it runs before it looks which packs there are.
//   - A clean-up says which packs it wants to delete before it looks which backups run. If it finds
//     one, it deletes nothing, and leaves the work to the next one.
//   - A backup does not use packs that somebody wants to delete.
//
// So at least one of the two sees the other. A backup that has not said for an hour that it runs
// counts as dead. If it continues after all, it notices that, and fails.
//
// # Immutable storage
//
// No object is ever replaced. If one in running/ or unused/, or the JSON file of a dead backup, cannot be deleted, a
// second one with the suffix ".withdrawn" says that it no longer counts. Later backups delete both, and old backups,
// when the storage allows it.
package backup
