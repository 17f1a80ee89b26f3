package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/clusterid"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/raftlog"
)

// CutSettings is the form of the settings of a cut. Backup commands of all releases store it unread.
type CutSettings struct {
	layout.Settings
	Frozen bool `json:",omitempty"`
	// EntityReleases says which releases of entities are older than others. Backups below format level 6 lack it.
	EntityReleases []byte `json:",omitempty"`
}

// RestoreConfig is explained at RestoreConfig of package cluster.
type RestoreConfig struct {
	Name        string
	DataDir     string
	FS          vfs.FS
	Logger      *slog.Logger
	Now         func() time.Time
	Resume      bool
	Partitions  int
	StillFrozen bool
}

// Source is explained at RestoreSource of package cluster.
type Source struct {
	Cluster     string
	Time        time.Time
	FormatLevel int
	Partitions  []Partition
	Settings    []byte
	Rows        func(ctx context.Context, partition uint32, row func(key, value []byte) error) error
	Dealt       func(rows, of uint64)
}

// Restored is explained at Restored of package cluster.
type Restored struct {
	Cluster     string
	Rows, Bytes uint64
	Partitions  int
}

// Partition is a partition of a backup.
type Partition struct {
	ID    uint32
	Slots []layout.SlotRange
	Epoch uint64 // of the leader that took part in the cut
}

// Restore makes the data directory of a node from a backup. cfg is valid, and has its defaults.
func Restore(ctx context.Context, cfg RestoreConfig, from Source) (Restored, error) {
	r := &restore{RestoreConfig: cfg, source: from}
	if err := r.plan(); err != nil {
		return Restored{}, err
	}
	record := local.Record{Name: peer.NodeID(r.Name), Cluster: r.layout.Cluster, Layout: r.layout}
	if err := local.FillDataDir(cfg.FS, cfg.DataDir, record, map[string][]byte{rollout.ReleasesFile: r.releases}, func(raftDir string) error { return r.fill(ctx, raftDir) }); err != nil {
		return Restored{}, err
	}
	done := Restored{Cluster: r.layout.Cluster, Rows: r.rows.Load(), Bytes: r.bytes.Load(), Partitions: len(r.layout.Partitions)}
	cfg.Logger.Info("restored a backup as a new cluster", "cluster", done.Cluster, "dir", cfg.DataDir, "rows", done.Rows, "bytes", done.Bytes,
		"partitions", done.Partitions)
	return done, nil
}

// restore is one call of [Restore].
type restore struct {
	RestoreConfig
	source      Source
	layout      *layout.Layout // of the new cluster
	rows, bytes atomic.Uint64  // read
	// lineage is by how much all epochs rise. It is random, so that clusters from the same backup
	// refuse each other's tokens.
	lineage uint64
	// old has the partitions of the backup, if the new cluster gets others.
	old      *layout.Layout
	releases []byte // see [CutSettings].EntityReleases

	mu           sync.Mutex // protects answersSince
	answersSince time.Time  // the latest [partition.Restoration].AnswersSince that was read
}

// plan makes the layout of the new cluster.
func (r *restore) plan() (err error) {
	r.lineage = uint64(rand.Uint32()>>12) << 32
	var partitions []layout.Partition
	for _, p := range r.source.Partitions {
		partitions = append(partitions, layout.Partition{ID: p.ID, Slots: p.Slots})
	}
	// The node tells its addresses when it starts.
	r.layout, err = layout.Restored(clusterid.Restored(r.source.Cluster), layout.Node{Name: peer.NodeID(r.Name)}, r.source.FormatLevel, partitions)
	var tooOld *layout.TooOldError
	switch {
	case errors.As(err, &tooOld):
		return local.Mark(fmt.Errorf("release %s is too old for this backup: it knows format levels up to %d, and the backup has level %d; restore with the release that made the backup, or a newer one", layout.Release, tooOld.Known, tooOld.Cluster), layout.ErrNewerFormat)
	case err != nil:
		return damagedBackup(err)
	}
	if r.Partitions != 0 && r.Partitions != len(partitions) {
		r.old, r.layout = r.layout, layout.New(r.layout.Cluster, r.layout.Nodes, r.Partitions)
		r.layout.FormatLevel = r.old.FormatLevel
	}
	r.layout.Paused = !r.Resume
	var settings CutSettings
	if len(r.source.Settings) > 0 { // since release 0.2
		if err := json.Unmarshal(r.source.Settings, &settings); err != nil {
			return damagedBackup(fmt.Errorf("decode the settings of task hubs: %w", err))
		}
		r.layout.Settings = settings.Settings
	}
	if r.StillFrozen && !settings.Frozen {
		return fmt.Errorf("%w: the cluster was not frozen for this backup, so it cannot be still frozen", local.ErrConfig)
	}
	if settings.Revoked.Bans(r.Name) {
		return fmt.Errorf("%w: node %s was removed and revoked before this backup; choose another name", local.ErrConfig, r.Name)
	}
	if !r.StillFrozen {
		r.layout.Restored, r.layout.LostSince = r.Now().UTC(), r.source.Time.UTC()
	}
	r.releases = settings.EntityReleases
	// Somebody may restore the backup because the deletion was a mistake, and nobody could stop it.
	// The heir of a frozen cluster goes on with it.
	maps.DeleteFunc(r.layout.Hubs, func(_ history.TaskHub, s history.HubSettings) bool { return s.Deleted && !r.StillFrozen })
	return nil
}

// fill makes the stores of the node.
func (r *restore) fill(ctx context.Context, raftDir string) error {
	if r.old != nil {
		return r.fillOthers(ctx, raftDir)
	}
	var ends []*partition.LaneEnds
	lanes := make(map[uint32]*partition.LaneEnds)
	for _, p := range r.source.Partitions {
		lanes[p.ID] = partition.NewLaneEnds(p.ID)
		ends = append(ends, lanes[p.ID])
	}
	// While some partitions wait for the backup, others use the processors.
	err := r.seed(ctx, raftDir, r.source.Partitions, 2*runtime.GOMAXPROCS(0), func(ctx context.Context, id uint32, row func(key, value []byte) error) error {
		return r.partition(ctx, id, lanes[id], row)
	})
	if err != nil {
		return err
	}
	return checkOneMoment(ends)
}

// seed makes stores with these partitions, each above its epoch. rows is like [Source].Rows.
func (r *restore) seed(ctx context.Context, raftDir string, parts []Partition, atOnce int, rows func(context.Context, uint32, func(key, value []byte) error) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	seeds := []raftlog.Seed{{Group: layout.SystemGroup, Rows: func(_ context.Context, row func(key, value []byte) error) error {
		return row(control.LayoutKey, r.layout.Encode())
	}}}
	for _, p := range parts {
		seeds = append(seeds, raftlog.Seed{
			Group: raftlog.GroupID(p.ID),
			After: p.Epoch + r.lineage,
			Rows: func(ctx context.Context, row func(key, value []byte) error) error {
				err := rows(ctx, p.ID, row)
				if err != nil && ctx.Err() == nil { // otherwise it is a consequence of another error
					fail(err)
				}
				return err
			},
			End: func() (key, value []byte) { return r.lastRow(p.ID) },
		})
	}
	stores := raftlog.StoppedConfig{Self: peer.NodeID(r.Name), Dir: raftDir, FS: r.FS, Logger: r.Logger}
	err := raftlog.SeedStores(ctx, stores, seeds, atOnce)
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	if err != nil {
		return local.NotWritable(r.DataDir, err)
	}
	return nil
}

func checkOneMoment(ends []*partition.LaneEnds) error {
	if err := partition.CheckLaneEnds(ends); err != nil {
		return damagedBackup(fmt.Errorf("its partitions are not of one moment: %w", err))
	}
	return nil
}

// partition passes the rows of a partition on, as the new cluster needs them.
func (r *restore) partition(ctx context.Context, id uint32, lanes *partition.LaneEnds, row func(key, value []byte) error) error {
	var rows, bytes uint64
	err := r.source.Rows(ctx, id, func(key, value []byte) error {
		rows, bytes = rows+1, bytes+uint64(len(key)+len(value))
		restored, keep, err := r.row(key, value)
		if err == nil {
			err = lanes.Add(key, value)
		}
		if err != nil {
			return damagedBackup(fmt.Errorf("row %x of partition %d: %w", key, id, err))
		}
		if !keep {
			return nil
		}
		return r.writeError(row(key, restored))
	})
	r.rows.Add(rows)
	r.bytes.Add(bytes)
	if err != nil {
		return fmt.Errorf("restore partition %d: %w", id, err)
	}
	return nil
}

// row returns a row of the backup as the new cluster needs it, or false if that must not have it.
func (r *restore) row(key, value []byte) (_ []byte, keep bool, err error) {
	if !r.StillFrozen {
		return partition.RestoreRow(key, value)
	}
	restored, keep, err := partition.ContinueRow(key, value)
	if err != nil || partition.TableOf(key) != partition.TableRestored {
		return restored, keep, err
	}
	earlier, err := partition.DecodeRestoration(value)
	r.mu.Lock()
	defer r.mu.Unlock()
	if earlier.AnswersSince.After(r.answersSince) {
		r.answersSince = earlier.AnswersSince
	}
	return nil, false, err
}

// lastRow returns the row that ends a new partition, when all its other rows have been read.
func (r *restore) lastRow(id uint32) (key, value []byte) {
	if !r.StillFrozen { // the old cluster may have executed requests until now
		return partition.RestoredRow(id, r.Now())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return partition.Restoration{At: r.Now(), AnswersSince: r.answersSince}.Row(id)
}

// writeError says whether the backup or the disk is the reason why rows could not be written. err may be nil.
func (r *restore) writeError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raftlog.ErrBadRow):
		return damagedBackup(err)
	}
	return local.NotWritable(r.DataDir, err)
}

// damagedBackup is an local.ErrCorrupt that does not speak of the data directory.
func damagedBackup(err error) error {
	return local.Mark(fmt.Errorf("the backup is damaged: %w", err), local.ErrCorrupt)
}
