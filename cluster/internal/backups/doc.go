// Package backups is the node's side of backups. It holds the states of partitions while a backup reads them, and
// makes a data directory from a backup.
package backups
