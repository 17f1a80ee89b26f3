//go:build long

package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rowpage"
)

// memory is a [Store] for tests.
type memory struct {
	mu      sync.Mutex
	objects map[string]object
	before  func(what, name string) error // each operation; may be nil
}

type object struct {
	data     []byte
	modified time.Time
}

func (m *memory) begin(what, name string) error {
	if m.before != nil {
		if err := m.before(what, name); err != nil {
			return err
		}
	}
	m.mu.Lock()
	return nil
}

func (m *memory) Put(_ context.Context, name string, data []byte) error {
	if err := m.begin("put", name); err != nil {
		return err
	}
	defer m.mu.Unlock()
	if m.objects == nil {
		m.objects = map[string]object{}
	}
	m.objects[name] = object{bytes.Clone(data), time.Now()}
	return nil
}

func (m *memory) Get(_ context.Context, name string, offset, size int64) ([]byte, error) {
	if err := m.begin("get", name); err != nil {
		return nil, err
	}
	defer m.mu.Unlock()
	o, ok := m.objects[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	rest := o.data[min(offset, int64(len(o.data))):]
	return rest[:min(size, int64(len(rest)))], nil
}

func (m *memory) List(_ context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		if err := m.begin("list", prefix); err != nil {
			yield(Object{}, err)
			return
		}
		objects := maps.Clone(m.objects)
		m.mu.Unlock()
		for _, name := range slices.Sorted(maps.Keys(objects)) {
			if strings.HasPrefix(name, prefix) && !yield(Object{name, int64(len(objects[name].data)), objects[name].modified}, nil) {
				return
			}
		}
	}
}

func (m *memory) Delete(_ context.Context, name string) error {
	if err := m.begin("delete", name); err != nil {
		return err
	}
	defer m.mu.Unlock()
	delete(m.objects, name)
	return nil
}

// nodes is a [Source]: a cluster with a map of rows.
type nodes struct {
	settings string // empty: testSettings
	mu       sync.Mutex
	random   *rand.Rand
	live     map[string]string
	cuts     map[uint64][]entryRow // sorted
	last     uint64
	read     func() error // before each page; may be nil
}

type entryRow struct{ key, value string }

const (
	testPartitions = 3
	testSettings   = `{"OtherHubs":{}}`
)

// newNodes returns a cluster with some rows. A page has about 2,000 of them.
func newNodes(rows int) *nodes {
	n := &nodes{random: rand.New(rand.NewPCG(1, 2)), live: map[string]string{}, cuts: map[uint64][]entryRow{}}
	n.change(rows)
	return n
}

// change writes some rows, and deletes a few.
func (n *nodes) change(count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range count {
		key := binary.BigEndian.AppendUint32(nil, 1+n.random.Uint32N(testPartitions))
		key = fmt.Appendf(append(key, 2), "instance-%d", n.random.IntN(100_000))
		if i%100 == 99 {
			delete(n.live, string(key))
			continue
		}
		n.live[string(key)] = fmt.Sprintf("%x", n.random.Uint64())
	}
}

func (n *nodes) BeginBackup(context.Context) (client.Cut, error) {
	time.Sleep(time.Second) // simulated
	n.mu.Lock()
	defer n.mu.Unlock()
	n.last++
	var rows []entryRow
	for k, v := range n.live {
		rows = append(rows, entryRow{k, v})
	}
	slices.SortFunc(rows, func(a, b entryRow) int { return cmp.Compare(a.key, b.key) })
	n.cuts[n.last] = rows
	cut := client.Cut{Number: n.last, Cluster: "c1", FormatLevel: 2, Settings: []byte(cmp.Or(n.settings, testSettings))}
	for i := range uint32(testPartitions) {
		slots := client.SlotRange{First: i * history.Slots / testPartitions, Last: (i+1)*history.Slots/testPartitions - 1}
		cut.Partitions = append(cut.Partitions, client.CutPartition{ID: i + 1, Slots: []client.SlotRange{slots}, Node: "n1", Epoch: 7})
	}
	return cut, nil
}

func (n *nodes) ReadBackup(_ context.Context, cut client.Cut, p client.CutPartition, after, known []byte) (client.BackupPage, error) {
	if n.read != nil {
		if err := n.read(); err != nil {
			return client.BackupPage{}, err
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	rows, ok := n.cuts[cut.Number]
	if !ok {
		return client.BackupPage{}, client.ErrCutGone
	}
	if after == nil {
		after = binary.BigEndian.AppendUint32(nil, p.ID)
	}
	from, _ := slices.BinarySearchFunc(rows, string(after)+"\x00", func(r entryRow, key string) int { return cmp.Compare(r.key, key) })
	end := string(binary.BigEndian.AppendUint32(nil, p.ID+1))
	var page client.BackupPage
	for i, r := range rows[from:] {
		if r.key >= end {
			break
		}
		page.Rows, page.Last = rowpage.Append(page.Rows, []byte(r.key), []byte(r.value)), []byte(r.key)
		if rowpage.Ends(page.Rows, []byte(r.key)) {
			next := from + i + 1
			page.More = next < len(rows) && rows[next].key < end
			break
		}
	}
	page.Size, page.Sum = len(page.Rows), sha256.Sum256(page.Rows)
	if bytes.Equal(page.Sum[:], known) {
		page.Rows = nil
	}
	return page, nil
}

func (n *nodes) EndBackup(_ context.Context, cut client.Cut) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.cuts, cut.Number)
	return nil
}

// content returns all rows of a backup, as a restore reads them.
func content(ctx context.Context, s Store, id string) (map[string]string, error) {
	rows := map[string]string{}
	_, _, err := restore(ctx, s, id, nil, func(source cluster.RestoreSource) (cluster.Restored, error) {
		if len(source.Partitions) != testPartitions || source.FormatLevel != 2 || source.Partitions[1].Epoch != 7 {
			return cluster.Restored{}, fmt.Errorf("wrong partitions: %+v", source)
		}
		for _, p := range source.Partitions {
			err := source.Rows(ctx, p.ID, func(key, value []byte) error {
				rows[string(key)] = string(value)
				return nil
			})
			if err != nil {
				return cluster.Restored{}, fmt.Errorf("fill partition %d: %w", p.ID, err)
			}
		}
		return cluster.Restored{}, nil
	})
	return rows, err
}

var errBroken = errors.New("broken by the test")

// through is how a process sees a store: process decides how long each operation takes, and whether
// it fails.
type through struct{ process, store *memory }

func (t through) Put(ctx context.Context, name string, data []byte) error {
	if err := t.process.before("put", name); err != nil {
		return err
	}
	return t.store.Put(ctx, name, data)
}

func (t through) Get(ctx context.Context, name string, offset, size int64) ([]byte, error) {
	if err := t.process.before("get", name); err != nil {
		return nil, err
	}
	return t.store.Get(ctx, name, offset, size)
}

func (t through) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		if err := t.process.before("list", prefix); err != nil {
			yield(Object{}, err)
			return
		}
		t.store.List(ctx, prefix)(yield)
	}
}

func (t through) Delete(ctx context.Context, name string) error {
	if err := t.process.before("delete", name); err != nil {
		return err
	}
	return t.store.Delete(ctx, name)
}
