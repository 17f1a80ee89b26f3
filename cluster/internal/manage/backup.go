package manage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/backups"
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// Backups lets all partitions hold their state at one cut, and reads these states page by page.
type Backups struct {
	admin *Admin

	self    peer.NodeID
	log     *slog.Logger
	memory  memory.Budget
	space   *local.DiskSpace
	host    *raftlog.Host
	rpc     *rpc.Endpoint
	members *local.Members
	layouts *local.Layouts
	router  *route.Router
	control *control.Control
	held    *backups.Held
	goIndex *rollout.Index
}

// A backup reads the state of all partitions at one cut; partition/leader/cuts.go says why that is
// consistent. The leaders' nodes hold these states until the backup has read them.
var (
	methodCut        = rpc.Declare[CutRequest, CutAnswer]("partition/cut", rpc.JSON)
	methodReadBackup = rpc.Declare[BackupRead, BackupPage]("backup/read", rpc.Msgpack)
	methodEndBackup  = rpc.Declare[uint64, rpc.None]("backup/end", rpc.JSON)
)

// cutTries bounds how often a backup begins again because a partition got another leader, or could not
// hold its state at once.
const cutTries = 10

// Cut is a consistent state of all partitions that nodes hold for a backup.
type Cut struct {
	Number      uint64
	Cluster     string
	FormatLevel int
	Partitions  []CutPartition
	// Settings are those of the task hubs, and say whether the cluster was frozen. Only this package needs to understand them.
	Settings []byte
}

// Frozen reports whether the settings of the cut say that the cluster stood still; see [Admin.BeginFreeze].
func (c Cut) Frozen() bool {
	var s backups.CutSettings
	return json.Unmarshal(c.Settings, &s) == nil && s.Frozen // a restore reports damaged settings
}

// PublicSettings returns what an encrypted backup may show of the settings. If they have the cluster's secret, that is
// only enough for [Cut.Frozen].
func (c Cut) PublicSettings() []byte {
	var s backups.CutSettings
	if json.Unmarshal(c.Settings, &s) != nil || len(s.Secret) == 0 { // a restore reports damaged settings
		return c.Settings
	}
	return route.MustJSON(struct{ Frozen bool }{s.Frozen})
}

// CutPartition says where the state of a partition is held.
type CutPartition struct {
	ID    uint32
	Slots []layout.SlotRange
	Node  string
	Epoch uint64 // of the leader that took part in the cut
	// Position names the state, for [BackupRead].Since of a later backup.
	Position []byte
}

// BackupPage is a part of a partition's rows; see package rowpage.
type BackupPage struct {
	Rows []byte // nil if the caller has the page already
	Sum  [32]byte
	Size int
	Last []byte // key
	More bool   // another page follows
	// Changes is set if the rows are the changes that [BackupRead].Since has asked for.
	Changes bool `msgpack:",omitempty"`
}

// BackupRead asks for the page of a partition behind the key After.
type BackupRead struct {
	Cut       uint64
	Partition uint32
	Node      string
	After     []byte
	Known     []byte // SHA-256 of the page that the caller has
	// Since asks only for the changes since an earlier [CutPartition].Position.
	Since []byte `msgpack:",omitempty"`
}

// BeginBackup makes all partitions take part in a new cut. The state has everything that was
// acknowledged before the call. Errors: ErrUnavailable.
func (bk *Backups) BeginBackup(ctx context.Context) (Cut, error) {
	l := bk.layouts.Current()
	if l == nil {
		return Cut{}, fmt.Errorf("%w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	l = bk.newestSettings(ctx)
	for range cutTries {
		// A partition may have a higher number than the others, if an earlier attempt failed.
		newest, _, err := bk.cutAll(ctx, l, 0)
		if err != nil {
			return Cut{}, err
		}
		number := newest + 1
		_, parts, err := bk.cutAll(ctx, l, number)
		if err != nil {
			return Cut{}, err
		}
		if len(parts) == len(l.Partitions) {
			return bk.describeCut(ctx, l, number, parts)
		}
	}
	return Cut{}, fmt.Errorf("%w: %d attempts to begin a backup failed, because partitions got other leaders or could not keep their state; try again", rpc.ErrUnavailable, cutTries)
}

// describeCut returns a cut that all partitions hold. l is from before the cut.
func (bk *Backups) describeCut(ctx context.Context, l *layout.Layout, number uint64, parts []CutPartition) (Cut, error) {
	settings := backups.CutSettings{Settings: l.Settings, Frozen: l.Freeze.Stage == freeze.Frozen}
	var err error
	if settings.EntityReleases, err = bk.goIndex.Releases.Encode(); err != nil {
		bk.EndBackup(ctx, number)
		return Cut{}, fmt.Errorf("encode the releases of entities: %w", err)
	}
	if settings.Frozen { // if all partitions still have this freeze, none was thawed before its cut
		if doubts := bk.control.SpreadFreeze(ctx, l); len(doubts) > 0 {
			bk.EndBackup(ctx, number)
			return Cut{}, fmt.Errorf("%w: check that the cluster is still frozen: %s", rpc.ErrUnavailable, doubts[0])
		}
	}
	return Cut{Number: number, Cluster: l.Cluster, FormatLevel: l.FormatLevel, Partitions: parts, Settings: route.MustJSON(settings)}, nil
}

// newestSettings returns a layout that has all changes of settings that were acknowledged. While the
// system group has no leader, nobody can change settings, and those that this node knows must do: a
// cluster in trouble needs a backup most.
func (bk *Backups) newestSettings(ctx context.Context) *layout.Layout {
	if err := bk.admin.fetchNewestLayout(ctx); err != nil {
		bk.log.Warn("could not ask for the newest settings of task hubs, so the backup has those that this node knows", "error", err)
	}
	return bk.layouts.Current()
}

// CutAnswer is what the leader of a partition says about a cut.
type CutAnswer struct {
	Newest   uint64 // the newest cut in which the partition has taken part
	Held     bool   // the leader's node holds the state at the cut that was asked for
	Node     string
	Epoch    uint64
	Position []byte `json:",omitempty"`
}

// CutRequest asks the leader of a partition to take part in a cut. With number 0, it only asks for the newest one.
type CutRequest struct {
	Partition uint32
	Number    uint64
}

// cutAll makes all partitions take part in a cut. It returns the newest cut that any of them knows,
// and those whose state is held. With number 0 it only asks.
func (bk *Backups) cutAll(ctx context.Context, l *layout.Layout, number uint64) (newest uint64, parts []CutPartition, err error) {
	answers := make([]CutAnswer, len(l.Partitions))
	err = route.InParallel(len(answers), func(i int) (err error) {
		answers[i], err = bk.cutOne(ctx, CutRequest{l.Partitions[i].ID, number})
		return err
	})
	if err != nil {
		return 0, nil, err
	}
	for i, a := range answers {
		newest = max(newest, a.Newest)
		if a.Held {
			parts = append(parts, CutPartition{ID: l.Partitions[i].ID, Slots: l.Partitions[i].Slots, Node: a.Node, Epoch: a.Epoch, Position: a.Position})
		}
	}
	return newest, parts, nil
}

// cutOne sends a request to the leader of its partition, wherever that is.
func (bk *Backups) cutOne(ctx context.Context, req CutRequest) (answer CutAnswer, err error) {
	err = bk.router.Do(ctx, func() (uint32, bool) { return req.Partition, true },
		func(ctx context.Context, l *leader.Leader) (err error) {
			answer, err = bk.cutHere(ctx, l, req)
			return err
		},
		func(ctx context.Context, to peer.NodeID) (err error) {
			answer, err = methodCut.Call(ctx, bk.rpc, to, req)
			return err
		})
	if err != nil {
		return answer, fmt.Errorf("begin a backup of partition %d: %w", req.Partition, err)
	}
	return answer, nil
}

// cutHere answers a request at the leader's node.
func (bk *Backups) cutHere(ctx context.Context, l *leader.Leader, req CutRequest) (CutAnswer, error) {
	if req.Number == 0 { // later, a message from another partition can bring the cut first
		bk.host.AnnounceBackup(raftlog.GroupID(req.Partition))
	}
	newest, err := l.TakeCut(ctx, req.Number)
	if err != nil {
		return CutAnswer{}, err
	}
	answer := CutAnswer{Newest: newest, Node: string(bk.self)}
	s, err := bk.held.Get(req.Partition, req.Number)
	if err == nil {
		answer.Position, err = s.Position()
	}
	switch {
	case err == nil:
		answer.Held, answer.Epoch = true, s.Epoch
	case !errors.Is(err, rpc.ErrCutGone):
		return CutAnswer{}, err
	}
	return answer, nil
}

func (bk *Backups) handleCut(ctx context.Context, _ peer.NodeID, req CutRequest) (CutAnswer, error) {
	l, _ := bk.router.Here(req.Partition)
	if l == nil {
		return CutAnswer{}, bk.router.NotHere(req.Partition)
	}
	return bk.cutHere(ctx, l, req)
}

// ReadBackup returns a page of a partition. Errors: ErrCutGone, ErrUnavailable.
func (bk *Backups) ReadBackup(ctx context.Context, req BackupRead) (BackupPage, error) {
	to := peer.NodeID(req.Node)
	if to == bk.self {
		return bk.readHeld(req)
	}
	page, err := methodReadBackup.Call(ctx, rpc.CallerFunc(bk.rpc.CallBulk), to, req)
	if rpc.Retryable(err) {
		kind := rpc.ErrUnavailable
		if bk.members.Gone(to) {
			kind = rpc.ErrCutGone
		}
		return BackupPage{}, fmt.Errorf("%w: %w", kind, err)
	}
	return page, err
}

// readHeld reads a page of a state that this node holds.
func (bk *Backups) readHeld(req BackupRead) (_ BackupPage, err error) {
	defer func() {
		if errors.Is(err, rpc.ErrCutGone) && bk.space.State().Full {
			err = fmt.Errorf("the disk of node %q is full, so make space there first: %w", bk.self, err)
		}
	}()
	s, err := bk.held.Get(req.Partition, req.Cut)
	if err != nil {
		return BackupPage{}, err
	}
	held, err := s.Read(req.Since, req.After, int(min(max(bk.memory.Total/128, 1<<20), 64<<20)))
	page := BackupPage(held)
	if err == nil && bytes.Equal(page.Sum[:], req.Known) {
		page.Rows = nil
	}
	return page, err
}

func (bk *Backups) handleReadBackup(_ context.Context, _ peer.NodeID, req BackupRead) (BackupPage, error) {
	return bk.readHeld(req)
}

// EndBackup lets all nodes forget the states at a cut. Those that do not hear of it forget them by
// themselves.
func (bk *Backups) EndBackup(ctx context.Context, cut uint64) {
	var wg sync.WaitGroup
	for _, m := range bk.members.Others() {
		wg.Go(func() {
			if _, err := methodEndBackup.Call(ctx, bk.rpc.Briefly(), m.Name, cut); err != nil {
				bk.log.Debug("could not tell a node that a backup has ended", "peer", m.Name, "error", err)
			}
		})
	}
	bk.held.DropCut(cut)
	wg.Wait()
}

func (bk *Backups) handleEndBackup(_ context.Context, _ peer.NodeID, cut uint64) (rpc.None, error) {
	bk.held.DropCut(cut)
	return nil, nil
}

// RecordBackup records that a backup has just been completed in its store; see [api.Cluster].LastBackup. cluster
// is [Cut].Cluster.
// Errors: [api.ErrInvalid], ErrUnavailable.
func (bk *Backups) RecordBackup(ctx context.Context, cluster string) error {
	if l := bk.layouts.Current(); l != nil && cluster != l.Cluster {
		return fmt.Errorf("%w: record a backup: it is of cluster %q, and this is cluster %s", api.ErrInvalid, cluster, l.Cluster)
	}
	return bk.admin.atSystemLeader(ctx, func(to peer.NodeID, _ api.Cluster) error { return bk.recordBackupAt(ctx, to, cluster) })
}

// recordBackupAt asks the leader of the system group to record a backup.
func (bk *Backups) recordBackupAt(ctx context.Context, to peer.NodeID, cluster string) error {
	if err := bk.control.AskToRecordBackup(ctx, to, cluster); err != nil {
		return fmt.Errorf("%w: record a backup by way of %s: %w", rpc.ErrUnavailable, to, err)
	}
	// Whoever asks this node next sees the new time.
	if err := bk.control.Joiner.FetchLayout(ctx, to); err != nil {
		return fmt.Errorf("%w: recorded a backup, and could not learn that from %s: %w", rpc.ErrUnavailable, to, err)
	}
	return nil
}
