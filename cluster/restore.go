package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster/internal/backups"
)

// RestoreConfig says where [Restore] makes the data directory of the first node of a new cluster.
type RestoreConfig struct {
	// Name is the name of the node.
	Name string
	// DataDir must be empty or not exist.
	DataDir string
	// FS is the file system; nil: the disk.
	FS vfs.FS
	// Logger gets the node's log; nil: slog.Default.
	Logger *slog.Logger
	// Now reads the wall clock; nil: time.Now.
	Now func() time.Time
	// Resume lets the new cluster run as soon as it starts. If the old one still runs, both do the same work. Without it,
	// the cluster is paused: it can be read, but runs no code, fires no timer and purges nothing until [Admin.ResumeCluster].
	Resume bool
	// Partitions is how many partitions the new cluster gets, up to [MaxPartitions]; 0: those of the backup. With
	// another number, DataDir needs room for a temporary second copy of the state.
	Partitions int
	// StillFrozen says that the backup is of a frozen cluster, and that no work has been done since: neither there, nor
	// in a cluster that was restored from it. Its tokens, requests and waiting activities then stay valid. If that is not
	// true, activities that run at most once can run again.
	StillFrozen bool
}

// RestoreSource is a backup: the state of all partitions at one consistent cut.
type RestoreSource struct {
	Cluster     string    // the ID of the old cluster; without it, an outbox delivers nothing again
	Time        time.Time // when the backup began; it may be zero
	FormatLevel int
	Partitions  []CutPartition // Node does not matter
	Settings    []byte         // as in [Cut]; empty: every task hub keeps everything, and has no limits
	// Rows calls row with all rows of a partition in the order of their keys. Keys begin with the
	// partition and a table other than 0. The slices are valid only during the call. Rows may be
	// called for several partitions at the same time.
	Rows func(ctx context.Context, partition uint32, row func(key, value []byte) error) error
	// Dealt, if it is set, hears how many rows the new partitions have got, if their number is another one. The calls
	// begin when all rows have been read, and come one after the other.
	Dealt func(rows, of uint64)
}

// Restored says what [Restore] has made.
type Restored struct {
	// Cluster is the ID of the new cluster.
	Cluster string
	// Rows and Bytes were read from the backup.
	Rows, Bytes uint64
	// Partitions is how many the new cluster has.
	Partitions int
}

// Restore makes the data directory of a node from a backup. When the node starts, it is a new, paused
// cluster, which continues everything from the moment of the cut once it is resumed. Other nodes join it as usual.
//
// The new cluster takes nothing from the old one, which may still run: no message between nodes, no
// result, no token of an activity, and no request that a client first sent before the end of the restore.
// The exception is [RestoreConfig].StillFrozen.
//
// A node does not start with a directory in which a restore was interrupted. Another call of Restore
// begins again there. Errors: ErrConfig (a setting is invalid, or the directory has something in it, which
// Restore never overwrites), ErrLocked, ErrNotWritable, ErrNewerFormat, ErrCorrupt (the backup is damaged), and
// errors of the source.
func Restore(ctx context.Context, cfg RestoreConfig, from RestoreSource) (Restored, error) {
	if cfg.FS == nil {
		cfg.FS = vfs.Default
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if err := validNodeName(cfg.Name); err != nil {
		return Restored{}, fmt.Errorf("%w: node name %q %w", ErrConfig, cfg.Name, err)
	}
	if cfg.Partitions < 0 || cfg.Partitions > MaxPartitions {
		return Restored{}, fmt.Errorf("%w: %d partitions; 1 to %d are possible", ErrConfig, cfg.Partitions, MaxPartitions)
	}
	source := backups.Source{Cluster: from.Cluster, Time: from.Time, FormatLevel: from.FormatLevel, Settings: from.Settings, Rows: from.Rows, Dealt: from.Dealt}
	for _, p := range from.Partitions {
		source.Partitions = append(source.Partitions, backups.Partition{ID: p.ID, Slots: p.Slots, Epoch: p.Epoch})
	}
	done, err := backups.Restore(ctx, backups.RestoreConfig(cfg), source)
	return Restored(done), err
}
