package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// Backup describes a backup in a store.
type Backup struct {
	ID      string `json:"id"`
	Cluster string `json:"clusterId"`
	// Time is when the cut began: the backup has everything that was acknowledged before.
	Time        time.Time `json:"time"`
	FormatLevel int       `json:"formatLevel"`
	Partitions  int       `json:"partitions"`
	// Rows counts what a restore reads. With increments, that includes replaced and deleted rows.
	Rows  uint64 `json:"rows"`
	Bytes uint64 `json:"bytes"` // of the rows
	// StoredBytes is the size of the packs that the backup needs. Other backups may need them, too.
	StoredBytes uint64 `json:"storedBytes"`
	// Problem says why the backup cannot be used; empty if nothing is known. See [Verify].
	Problem string `json:"problem,omitempty"`
	// Encrypted is set if it takes a private key to read the backup.
	Encrypted bool `json:"encrypted,omitempty"`
	// Frozen is set if the cluster stood still. Unless it was thawed since, a restore loses and repeats nothing.
	Frozen bool `json:"frozen,omitempty"`
	// Increments is the largest number of increments that a partition has on top of its last whole copy.
	Increments int `json:"increments,omitempty"`
}

// manifest is the stored description of a backup.
type manifest struct {
	ID          string    `json:"id"`
	Cluster     string    `json:"clusterId"`
	Time        time.Time `json:"time"`
	Cut         uint64    `json:"cut"`
	FormatLevel int       `json:"formatLevel"`
	// Settings are those of the task hubs. Backups of release 0.1 have none.
	Settings json.RawMessage `json:"settings,omitempty"`
	// Sealed has the encrypted settings, if Settings is only their public part. Programs that ignore it refuse the format level.
	Sealed     []byte              `json:"sealed,omitempty"`
	Partitions []manifestPartition `json:"partitions"`
	Packs      []manifestPack      `json:"packs"` // any order is valid; see incrementsInTurn
	// Recipients are the public keys for which all packs are encrypted, sorted. A plain backup has none.
	Recipients []string `json:"recipients,omitempty"`
	// Checked is a time of the store. The manifests written until then were intact. So were
	// the lists of this backup's packs. It only saves reads: zero says nothing, and release 0.5 ignores it.
	Checked time.Time `json:"checked,omitzero"`
}

// unchanged reports whether an object was written before a check, and so need not be read again.
func unchanged(modified, checked time.Time) bool {
	return !checked.IsZero() && !modified.After(checked)
}

type manifestPartition struct {
	ID    uint32             `json:"id"`
	Slots []client.SlotRange `json:"slots"`
	Epoch uint64             `json:"epoch"`
	layer                    // all rows at this cut, or at an earlier one
	// Increments are the changes since, the oldest first. Deleted is about how many rows they delete.
	Increments []layer `json:"increments,omitempty"`
	Deleted    uint64  `json:"deleted,omitempty"`
	Position   []byte  `json:"position,omitempty"` // see [client.CutPartition]
}

// layer is a sorted list of rows or of changes.
type layer struct {
	Rows  uint64 `json:"rows"`
	Bytes uint64 `json:"bytes"`
	Pages []span `json:"pages"` // in the order of their keys
}

func (p manifestPartition) layers() []layer { return append([]layer{p.layer}, p.Increments...) }

// total returns the size of all layers.
func (p manifestPartition) total() (rows, bytes uint64) {
	for _, l := range p.layers() {
		rows, bytes = rows+l.Rows, bytes+l.Bytes
	}
	return rows, bytes
}

// span is a row of pages in a pack: the index of the pack in the manifest, that of the first page in
// the pack, and the number of pages. A large state has many.
type span [3]int

func (s span) pack() int  { return s[0] }
func (s span) first() int { return s[1] }
func (s span) count() int { return s[2] }

type manifestPack struct {
	Name  string `json:"name"` // in packFolder
	Sum   string `json:"sum"`  // SHA-256 of its list of pages
	Pages int    `json:"pages"`
	Size  int64  `json:"size"`
}

// The version of a manifest changes if older programs would misunderstand it. They refuse such a backup,
// and delete no packs while it is there.
const (
	plainVersion     = 1
	encryptedVersion = 2
	incrementVersion = 3
	manifestVersion  = incrementVersion // the newest
)

// manifestFile is the content of a manifest's file.
type manifestFile struct {
	Version int             `json:"version"`
	Sum     string          `json:"sum"` // SHA-256 of the bytes of Backup
	Backup  json.RawMessage `json:"backup"`
}

func (m *manifest) encode() ([]byte, error) {
	inner, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	version := plainVersion
	if len(m.Recipients) > 0 {
		version = encryptedVersion
	}
	if m.summary().Increments > 0 {
		version = incrementVersion
	}
	return json.Marshal(manifestFile{version, sumOf(inner), inner})
}

func sumOf(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

func decodeManifest(data []byte) (*manifest, error) {
	var e manifestFile
	if err := json.Unmarshal(data, &e); err != nil {
		return nil, fmt.Errorf("%w: its description is not JSON: %w", ErrDamaged, err)
	}
	if e.Version > manifestVersion {
		return nil, fmt.Errorf("%w: it has version %d, and this program knows up to %d", ErrNewerVersion, e.Version, manifestVersion)
	}
	var m manifest
	if sumOf(e.Backup) != e.Sum {
		return nil, fmt.Errorf("%w: the checksum of its description is wrong", ErrDamaged)
	}
	if err := json.NewDecoder(bytes.NewReader(e.Backup)).Decode(&m); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return &m, m.check()
}

// check checks what a restore relies on: the partitions have all slots, and the pages exist.
func (m *manifest) check() error {
	var slots [history.Slots]bool
	for _, p := range m.Partitions {
		for _, r := range p.Slots {
			for s := r.First; s <= r.Last; s++ {
				if s >= history.Slots || slots[s] {
					return fmt.Errorf("%w: partition %d cannot have slot %d", ErrDamaged, p.ID, s)
				}
				slots[s] = true
			}
		}
		for _, l := range p.layers() {
			for _, s := range l.Pages {
				if s.pack() < 0 || s.pack() >= len(m.Packs) || s.first() < 0 || s.count() < 1 || s.first()+s.count() > m.Packs[s.pack()].Pages {
					return fmt.Errorf("%w: partition %d refers to pages %v, which do not exist", ErrDamaged, p.ID, s)
				}
			}
		}
	}
	if missing := slices.Index(slots[:], false); missing >= 0 {
		return fmt.Errorf("%w: no partition has slot %d", ErrDamaged, missing)
	}
	return nil
}

func (m *manifest) summary() Backup {
	b := Backup{ID: m.ID, Cluster: m.Cluster, Time: m.Time, FormatLevel: m.FormatLevel, Partitions: len(m.Partitions), Encrypted: len(m.Recipients) > 0}
	b.Frozen = cluster.Cut{Settings: m.Settings}.Frozen()
	for _, p := range m.Partitions {
		rows, bytes := p.total()
		b.Rows, b.Bytes, b.Increments = b.Rows+rows, b.Bytes+bytes, max(b.Increments, len(p.Increments))
	}
	for _, p := range m.Packs {
		b.StoredBytes += uint64(p.Size)
	}
	return b
}

// entry names a backup in a store. There can be many, so their manifests are read one at a time.
type entry struct {
	cluster, id string
	modified    time.Time // of the manifest
}

func (e entry) object() Object {
	return Object{Name: manifestName(e.cluster, e.id), Modified: e.modified}
}

// entries returns the backups of a cluster, or of all, the newest first.
func (s storage) entries(ctx context.Context, cluster string) ([]entry, error) {
	folder := "backups/"
	if cluster != "" {
		folder = manifestFolder(cluster)
	}
	objects, _, err := s.marks(ctx, folder) // a backup that was taken for dead withdraws its manifest
	if err != nil {
		return nil, err
	}
	var all []entry
	for _, o := range objects {
		if cluster, id, ok := parseManifestName(o.Name); ok {
			all = append(all, entry{cluster, id, o.Modified})
		}
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Or(cmp.Compare(b.id, a.id), cmp.Compare(b.cluster, a.cluster)) })
	return all, nil
}

// load reads the manifest of a backup. Errors: ErrNoBackup if it has been deleted meanwhile, and those
// that are unusable.
func (s storage) load(ctx context.Context, e entry) (*manifest, error) {
	data, err := s.get(ctx, manifestName(e.cluster, e.id), 0, whole)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrNoBackup, e.id)
	}
	if err != nil {
		return nil, err
	}
	return decodeManifest(data)
}

// unusable reports whether an error of load is about the backup, and not about the store.
func unusable(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, ErrNewerVersion) }

// List returns all backups in a store, the newest first.
func List(ctx context.Context, in Store) ([]Backup, error) {
	s := storage{in}
	all, err := s.entries(ctx, "")
	if err != nil {
		return nil, err
	}
	list := make([]Backup, 0, len(all))
	for _, e := range all {
		m, err := s.load(ctx, e)
		switch {
		case err == nil:
			list = append(list, m.summary())
		case unusable(err):
			list = append(list, Backup{ID: e.id, Cluster: e.cluster, Problem: err.Error()})
		case !errors.Is(err, ErrNoBackup):
			return nil, err
		}
	}
	return list, nil
}

// newestOfEach returns the first of the entries of each cluster.
func newestOfEach(all []entry) (newest []entry) {
	for _, e := range all {
		if !slices.ContainsFunc(newest, func(n entry) bool { return n.cluster == e.cluster }) {
			newest = append(newest, e)
		}
	}
	return newest
}

// find returns the backup with an ID, or the newest one of the cluster with that ID. An empty ID stands for the only
// cluster. older are the backups before it.
func (s storage) find(ctx context.Context, id string) (found entry, older []entry, err error) {
	all, err := s.entries(ctx, "")
	if err != nil {
		return entry{}, nil, err
	}
	// The newest of all may be that of a rehearsal, with a new time and old data.
	if newest := newestOfEach(all); id == "" && len(newest) > 1 {
		const shown = 10
		var choices []string
		for _, e := range newest[:min(len(newest), shown)] {
			choices = append(choices, fmt.Sprintf("\ncluster %s, newest backup %s", e.cluster, e.id))
		}
		return entry{}, nil, fmt.Errorf("%w; give the ID of a cluster or of a backup%s", ErrAmbiguous, strings.Join(choices, ""))
	}
	for i, e := range all {
		if id == "" || e.id == id || e.cluster == id {
			return e, all[i+1:], nil
		}
	}
	problem := cmp.Or(id, "there is none")
	if _, err := s.get(ctx, titleName, 0, whole); len(all) == 0 && errors.Is(err, fs.ErrNotExist) {
		problem += "; the location has no " + titleName + ", so check the path"
	}
	return entry{}, nil, fmt.Errorf("%w: %s", ErrNoBackup, problem)
}
