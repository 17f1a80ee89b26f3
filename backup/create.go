package backup

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/agekeys"
	"github.com/reprise-run/reprise/internal/chans"
)

// Source is the cluster whose state is copied. A *[client.Client] is one.
type Source interface {
	BeginBackup(ctx context.Context) (client.Cut, error)
	ReadBackup(ctx context.Context, cut client.Cut, p client.CutPartition, after, known []byte) (client.BackupPage, error)
	EndBackup(ctx context.Context, cut client.Cut) error
}

// Options change how [Create] works. Either EncryptTo or Plain is required.
type Options struct {
	// Keep is how many backups of the cluster stay. Older ones are deleted when the new one is
	// complete. 0 means all, unless a rule below is set.
	Keep int
	// These keep backups up to an age: all, the last one of each hour, and the last one of each day in UTC.
	// A backup stays if Keep or any of them keeps it.
	KeepAllFor, KeepHourlyFor, KeepDailyFor time.Duration
	// Full copies everything, also what older backups have. Use it after [Verify] found damage.
	Full bool
	// Progress is called after each page and before each retry, one call at a time.
	Progress func(Progress)
	// EncryptTo are public keys of age ("age1…"). The private key of any of them reads the backup; see
	// [WithIdentities]. The first backup for a set of keys copies everything.
	EncryptTo []string
	// Plain makes a backup without encryption, whose readers see all inputs and results. A store that has had an
	// encrypted backup refuses it with [ErrPlain].
	Plain bool

	parallel int // replaces the usual number of partitions at a time, for tests with a source of their own
}

// Check returns an error if a number or an age is out of range. [Create] calls it.
func (o Options) Check() error {
	switch age := min(o.KeepAllFor, o.KeepHourlyFor, o.KeepDailyFor); {
	case o.Keep < 0:
		return fmt.Errorf("cannot keep %d backups", o.Keep)
	case age < 0:
		return fmt.Errorf("cannot keep backups for %v: the age is negative", age)
	case o.KeepHourlyFor > 0 && o.KeepHourlyFor < time.Hour:
		return fmt.Errorf("cannot keep hourly backups for %v, which is less than an hour; m means minutes", o.KeepHourlyFor)
	case o.KeepDailyFor > 0 && o.KeepDailyFor < 24*time.Hour:
		return fmt.Errorf("cannot keep daily backups for %v, which is less than a day; m means minutes", o.KeepDailyFor)
	}
	return nil
}

// Report says what [Create] has done.
type Report struct {
	Backup
	CopiedBytes uint64   `json:"copiedBytes"`    // of the rows, those that came from the cluster
	AddedBytes  uint64   `json:"addedBytes"`     // what the store has grown by
	Deleted     []string `json:"deletedBackups"` // because no option keeps them
	// Postponed says why old backups, or data that no backup needs, are still there; empty if none are.
	Postponed string `json:"postponed,omitempty"`
	// Unrecorded says why the cluster could not be told of this backup. Its metrics then show an older one.
	Unrecorded string `json:"unrecorded,omitempty"`
}

const (
	// maxCuts is how many cuts a backup begins, if nodes that hold them are restarted.
	maxCuts  = 10
	cutPause = 5 * time.Second
	// lastWords limits what is still done after an error.
	lastWords = 10 * time.Second
)

// Create makes a backup of a running cluster. After each page it lets the partition
// rest for as long as that took, unless it is frozen. If it fails, the next call continues where it ended.
//
// If only the deletion of older backups fails, it returns the report and an error.
func Create(ctx context.Context, from Source, to Store, o Options) (Report, error) {
	if o.Plain == (len(o.EncryptTo) > 0) {
		return Report{}, errors.New("want either public keys in Options.EncryptTo, or Options.Plain for a backup that is not encrypted")
	}
	return create(ctx, from, to, o, packBytes)
}

func create(ctx context.Context, from Source, to Store, o Options, packBytes int) (Report, error) {
	s := storage{to}
	ctx, o.Progress = withRetries(ctx, o.Progress, true)
	if err := o.Check(); err != nil {
		return Report{}, err
	}
	recipients, err := agekeys.ParseRecipients(o.EncryptTo)
	if err != nil {
		return Report{}, fmt.Errorf("%w: %w", ErrInvalidKey, err)
	}
	if err := s.claim(ctx); err != nil {
		return Report{}, err
	}
	if err := s.guard(ctx, len(recipients.Names) == 0); err != nil {
		return Report{}, err
	}
	r := &run{from: from, storage: s, packBytes: packBytes, options: o, recipients: recipients, tracker: tracker{report: o.Progress}}
	m, err := r.complete(ctx)
	if err != nil {
		r.leave(ctx, err)
		return Report{}, err
	}
	report := Report{Backup: m.summary(), CopiedBytes: r.now.Copied, AddedBytes: r.now.Stored, Deleted: []string{}, Unrecorded: r.unrecorded}
	err = s.retire(ctx, r.cluster, r.id)
	needed := needsWithout()
	needed.add(r.id, m)
	if err == nil {
		c := &cleanup{storage: s, cluster: r.cluster, needed: needed, checked: r.checked, replaced: r.replaced, triesAll: o.Full}
		report.Deleted, report.Postponed, err = c.run(ctx, r.id, o)
	}
	if err != nil {
		err = fmt.Errorf("backup %s is complete, but old data could not be deleted: %w", r.id, err)
	}
	return report, err
}

// run is a backup that is being made.
type run struct {
	from Source
	storage
	tracker
	packBytes  int
	options    Options
	recipients agekeys.Recipients

	// These are set when the first cut has begun.
	cluster, id string
	encoder     *zstd.Encoder
	copiers     []*copier
	base        *manifest             // the last backup; empty if there is none
	usable      map[manifestPack]bool // the packs to which this backup may refer
	checked     time.Time             // see [manifest]
	replaced    map[string]bool       // see [cleanup]
	unread      []string              // packs of the base whose turn has not come; see incrementsInTurn

	mu    sync.Mutex // protects known
	known map[uint64]place
	packs atomic.Int64 // how many have been opened

	reads      context.Context // ends when the present cut has failed
	begun      atomic.Int64    // partitions of that cut
	unrecorded string          // see Report

	keepingUp sync.Mutex // protects the fields below
	saidAlive time.Time
	touched   time.Time
	firstSums map[uint32][]byte // of the first page of partitions; see keepUp
}

// complete copies cuts until one is complete, and returns its manifest, which is then stored.
func (r *run) complete(ctx context.Context) (*manifest, error) {
	for cuts := 1; ; cuts++ {
		m, err := r.copyCut(ctx)
		gone := errors.Is(err, client.ErrCutGone) || errors.Is(err, client.ErrUnavailable)
		if err == nil || !gone || r.id == "" || cuts == maxCuts {
			return m, err
		}
		// What has been copied is known now, so the next cut is copied faster.
		if err := sleep(ctx, cutPause); err != nil {
			return nil, err
		}
	}
}

func (r *run) copyCut(ctx context.Context) (*manifest, error) {
	began := time.Now().UTC()
	cut, err := r.from.BeginBackup(ctx)
	if err != nil {
		return nil, err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastWords)
		defer cancel()
		// After a failed backup the error does not matter: nodes forget the cut by themselves, only later.
		if err := r.from.EndBackup(ctx, cut); err != nil && cut.Stored {
			r.unrecorded = err.Error()
		}
	}()
	if r.id == "" {
		if err := r.begin(ctx, cut, began); err != nil {
			return nil, err
		}
	}
	if cut.Cluster != r.cluster {
		return nil, fmt.Errorf("the addresses belong to two clusters, %s and %s", r.cluster, cut.Cluster)
	}
	r.change(func(now *Progress) {
		*now = Progress{Of: len(cut.Partitions), Expected: now.Expected, Copied: now.Copied, Stored: now.Stored}
	})
	d := newDraft(manifest{ID: r.id, Cluster: r.cluster, Time: began, Cut: cut.Number, FormatLevel: cut.FormatLevel, Settings: cut.Settings, Recipients: r.recipients.Names})
	if err := r.sealSettings(&d.manifest); err != nil {
		return nil, err
	}
	if err := r.copyAll(ctx, d, cut); err != nil {
		return nil, err
	}
	m, err := r.finish(ctx, d)
	cut.Stored = err == nil
	return m, err
}

// begin says that a backup runs, and then finds out what the store has.
func (r *run) begin(ctx context.Context, cut client.Cut, at time.Time) (err error) {
	for range max(r.parallel(cut), 1) {
		r.copiers = append(r.copiers, &copier{run: r})
	}
	// A larger window would only cost memory: few pages are larger.
	if r.encoder, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(len(r.copiers)), zstd.WithWindowSize(1<<20)); err != nil {
		return err
	}
	var random [2]byte
	_, _ = rand.Read(random[:]) // never fails
	r.cluster, r.id = cut.Cluster, at.Format(idTime)+"-"+hex.EncodeToString(random[:])
	if err := r.announce(ctx, r.cluster, r.id); err != nil {
		return err
	}
	r.saidAlive = time.Now()
	return r.findBase(ctx)
}

// finish stores the manifest. From then on the backup exists.
func (r *run) finish(ctx context.Context, d *draft) (*manifest, error) {
	m := d.complete()
	m.Checked = r.checked
	m.putFirst(r.unread)
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("the nodes sent an incomplete state: %w", err)
	}
	data, err := m.encode()
	if err != nil {
		return nil, err
	}
	// Only the second check is certain, but release 0.5 lists a manifest that is withdrawn from immutable storage.
	if err := r.stillAnnounced(ctx, r.cluster, r.id); err != nil {
		return nil, err
	}
	name := manifestName(r.cluster, r.id)
	if err := r.put(ctx, name, data); err != nil {
		return nil, err
	}
	if err := r.stillAnnounced(ctx, r.cluster, r.id); err != nil {
		return nil, errors.Join(err, r.withdraw(ctx, name))
	}
	return m, nil
}

// leave saves what a failed backup has copied, for the next one. That needs no error of its own.
func (r *run) leave(ctx context.Context, why error) {
	if r.id == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastWords)
	defer cancel()
	if !errors.Is(why, ErrStorage) {
		for _, c := range r.copiers {
			_ = c.flush(ctx)
		}
	}
	_ = r.retire(ctx, r.cluster, r.id)
}

func sleep(ctx context.Context, d time.Duration) error {
	chans.Sleep(ctx, d)
	return context.Cause(ctx) // also if both were ready
}
