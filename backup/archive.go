package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/semaphore"

	"github.com/reprise-run/reprise/internal/agekeys"
	"github.com/reprise-run/reprise/internal/rowpage"
)

// DamagedError is an [ErrDamaged]: it says what is damaged, and what can be used instead.
type DamagedError struct {
	Backup    string // its ID
	Partition uint32 // 0 if all partitions are concerned
	Intact    string // the ID of the newest older backup that is intact; empty if there is none
	Err       error
}

func (e *DamagedError) Error() string {
	text := "backup " + e.Backup
	if e.Partition > 0 {
		text += fmt.Sprintf(", partition %d", e.Partition)
	}
	text += ": " + e.Err.Error()
	if e.Intact == "" {
		return text + "; no older backup is intact"
	}
	return text + "; the older backup " + e.Intact + " is intact"
}

func (e *DamagedError) Unwrap() error { return e.Err }

// readBytes is how much of a pack is read at a time. One page can be larger.
const readBytes = 4 << 20

// archive reads the rows of a backup.
type archive struct {
	storage
	*manifest
	packs      []*pack // as in the manifest
	decoder    *zstd.Decoder
	identities agekeys.Identities
	budget     int64
	memory     *semaphore.Weighted // of the budget, for the partitions that are being read
}

// open checks the parts of a backup that are not rows.
func (s storage) open(ctx context.Context, e entry) (*archive, error) {
	m, err := s.load(ctx, e)
	switch {
	case errors.Is(err, ErrDamaged):
		return nil, &DamagedError{Backup: e.id, Err: err}
	case errors.Is(err, ErrNewerVersion):
		return nil, fmt.Errorf("backup %s: %w", e.id, err)
	case err != nil:
		return nil, err
	}
	a := &archive{storage: s, manifest: m, budget: memoryBudget()}
	a.memory = semaphore.NewWeighted(a.budget)
	if a.identities, err = s.identitiesFor(m); err != nil {
		return nil, err
	}
	if a.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(0)); err != nil {
		return nil, err
	}
	if err := a.unsealSettings(); err != nil {
		return nil, err
	}
	var names []string
	for _, p := range a.Packs {
		names = append(names, p.Name)
	}
	a.packs, err = s.loadPacks(ctx, a.Cluster, names, a.damaged)
	if err != nil {
		return nil, err
	}
	for i, p := range a.packs {
		if hex.EncodeToString(p.sum[:]) != a.Packs[i].Sum || len(p.pages) != a.Packs[i].Pages || p.audience != audienceOf(a.Recipients) {
			return nil, a.damaged(p.name, fmt.Errorf("%w: %s has other pages", ErrDamaged, packFolder(a.Cluster)+p.name))
		}
	}
	return a, nil
}

// damaged returns the error for a damaged pack. It names a partition that needs it.
func (a *archive) damaged(name string, err error) error {
	for _, p := range a.Partitions {
		for _, l := range p.layers() {
			if slices.ContainsFunc(l.Pages, func(s span) bool { return a.Packs[s.pack()].Name == name }) {
				return &DamagedError{Backup: a.ID, Partition: p.ID, Err: err}
			}
		}
	}
	return &DamagedError{Backup: a.ID, Err: err}
}

// rows calls row for all rows of a partition, after it has checked the page that they are in. It
// can be called for several partitions at the same time, and waits for memory.
func (a *archive) rows(ctx context.Context, partition uint32, progress *tracker, row func(key, value []byte) error) error {
	i := slices.IndexFunc(a.Partitions, func(p manifestPartition) bool { return p.ID == partition })
	if i < 0 {
		return fmt.Errorf("backup %s has no partition %d", a.ID, partition)
	}
	p := a.Partitions[i]
	var layers []*cursor
	need := int64(partitionBytes)
	for level, l := range p.layers() {
		ahead := int64(readBytes)
		if level > 0 { // an increment holds so many compressed bytes, and as many of one page
			ahead = min(max(a.budget/4/int64(len(p.Increments)), rowpage.ChangeBytes), readBytes)
			need += 2 * min(ahead, int64(l.Bytes))
		}
		layers = append(layers, &cursor{pages: pageReader{archive: a, spans: l.Pages, ahead: ahead}, partition: partition, level: level, want: l, progress: progress})
	}
	need = min(need, a.budget)
	if err := a.memory.Acquire(ctx, need); err != nil {
		return err
	}
	defer a.memory.Release(need)
	err := merge(ctx, layers, row)
	if errors.Is(err, ErrDamaged) {
		return &DamagedError{Backup: a.ID, Partition: partition, Err: err}
	}
	if err == nil {
		progress.change(func(now *Progress) { now.Partitions++ })
	}
	return err
}

// pageReader reads the pages of some spans.
type pageReader struct {
	*archive
	spans []span // that it has not begun
	ahead int64  // how many bytes it reads at a time; one page can be larger

	pack     *pack
	from, to int    // the pages that are left of the present span
	data     []byte // the first of them
	last     place  // what next has returned
}

// next returns the rows of the next page; nil at the end.
func (r *pageReader) next(ctx context.Context) ([]byte, error) {
	if r.from == r.to {
		if len(r.spans) == 0 {
			return nil, nil
		}
		s := r.spans[0]
		r.pack, r.from, r.to, r.spans = r.packs[s.pack()], s.first(), s.first()+s.count(), r.spans[1:]
	}
	if r.data == nil {
		if err := r.fill(ctx); err != nil {
			return nil, err
		}
	}
	r.last = place{r.pack, r.from, r.pack.pages[r.from]}
	rows, err := r.unpack(r.data[:r.last.Stored], r.last.page)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.pack.name, err)
	}
	if r.from, r.data = r.from+1, r.data[r.last.Stored:]; len(r.data) == 0 {
		r.data = nil
	}
	return rows, nil
}

func (r *pageReader) fill(ctx context.Context) (err error) {
	var size int64
	for i, p := range r.pack.pages[r.from:r.to] {
		if i > 0 && size+int64(p.Stored) > r.ahead {
			break
		}
		size += int64(p.Stored)
	}
	r.data, err = r.get(ctx, packFolder(r.Cluster)+r.pack.name, r.pack.offset(r.from), size)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %s is missing", ErrDamaged, r.pack.name)
	case err == nil && int64(len(r.data)) < size:
		return fmt.Errorf("%w: %s ends too early", ErrDamaged, r.pack.name)
	}
	return err
}

// unpack returns the rows of a stored page.
func (a *archive) unpack(stored []byte, p page) ([]byte, error) {
	compressed, err := a.decrypt(stored)
	if err != nil {
		return nil, fmt.Errorf("%w: a page cannot be decrypted: %w", ErrDamaged, err)
	}
	rows, err := a.decoder.DecodeAll(compressed, make([]byte, 0, p.Size))
	if err != nil {
		return nil, fmt.Errorf("%w: a page cannot be decompressed: %w", ErrDamaged, err)
	}
	if sha256.Sum256(rows) != p.Sum {
		return nil, fmt.Errorf("%w: the checksum of a page is wrong", ErrDamaged)
	}
	return rows, nil
}

// checkPage checks that a page has rows of a partition, in order and behind the key after. It returns
// their number and the last key.
func checkPage(partition uint32, after, page []byte) (count int, last []byte, err error) {
	last = after
	err = rowpage.Each(page, func(key, _ []byte) error {
		const table = 4 // the byte behind the partition; 0 is for what belongs to a replica
		if len(key) <= table || binary.BigEndian.Uint32(key) != partition || key[table] == 0 {
			return fmt.Errorf("the row %x does not belong to partition %d", key, partition)
		}
		if bytes.Compare(key, last) <= 0 {
			return fmt.Errorf("the row %x stands behind %x", key, last)
		}
		last = key
		count++
		return nil
	})
	return count, last, err
}
