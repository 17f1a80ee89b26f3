package raftlog

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/reprise-run/reprise/internal/batchbuf"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/valuefiles"
)

// A leader takes the large values out of a proposal, and writes them to files on all replicas (package valuefiles).
// The entry has only references.
//
// One rule gives the values all guarantees of the log: a replica stores an entry only if it has the entry's values on
// its disk. So whoever has acknowledged an entry has its values, and a value has as many copies as its entry.
// sendvalues.go gets them there, repairvalues.go gets them again after damage, and sweepvalues.go deletes them.

const (
	valuesDir = "values"
	// valueRunBytes is about how many bytes of values share a message and an fsync.
	valueRunBytes = 1 << 20
	// stagePatience is how long [Leadership.Stage] waits for a majority to get one such run.
	stagePatience = 2 * time.Second
)

// valueWriter writes the values of a leadership. It is safe for concurrent use.
type valueWriter struct {
	run  *raftRun
	term uint64

	mu     sync.Mutex // guards the fields below
	number uint64     // of the present file; 0: the next value begins one
	offset uint32
	era    int                     // rises with each [valueWriter.closeFiles]
	staged map[uint64]*stagedValue // by their hash
}

// stagedValue was written ahead of its proposal. The value is head and rest together.
type stagedValue struct {
	head, rest []byte
	ref        valuefiles.Ref
}

// pins keep files until entries have claimed their values.
type pins []func()

func (p pins) release() {
	for _, unpin := range p {
		unpin()
	}
}

// largeValueBytes returns the size from which a value goes to a file; 0 if none does.
func (c *Config) largeValueBytes() int {
	if c.MayFileValues != nil && !c.MayFileValues() {
		return 0
	}
	return c.ValueFilesFrom
}

// extract writes the large values of a write, and returns the command with references instead. The caller must release the
// pins, also after an error. It must not run at the same time as closeFiles.
func (w *valueWriter) extract(command []byte) (_ []byte, held pins, err error) {
	least, batch := w.run.group.host.cfg.largeValueBytes(), command[writeHeaderBytes:]
	if least == 0 || len(batch) < least {
		return command, nil, nil
	}
	var (
		refs       []valuefiles.Ref
		fresh      [][]byte
		freshBytes int
	)
	for op := range operationsOf(batch) {
		if op.kind != pebble.InternalKeyKindSet || len(op.value) < least {
			continue
		}
		ref, staged := w.findStaged(op.value, &held)
		if refs = append(refs, ref); !staged {
			fresh, freshBytes = append(fresh, op.value), freshBytes+len(op.value)
		}
	}
	if len(refs) == 0 {
		return command, nil, nil
	}
	var written []valuefiles.Ref
	for run := range runsOf(fresh, func(value []byte) int { return len(value) }) {
		more, _, err := w.write(run, classOfBytes(freshBytes), &held)
		if err != nil {
			return nil, held, err
		}
		written = append(written, more...)
	}
	var slim pebble.Batch
	valueBytes := 0
	for op := range operationsOf(batch) {
		if op.kind == pebble.InternalKeyKindSet && len(op.value) >= least {
			if refs[0].Number == 0 {
				refs[0], written = written[0], written[1:]
			}
			op.value, valueBytes, refs = refs[0].AppendTo(nil), valueBytes+int(refs[0].Size), refs[1:]
		}
		op.addTo(&slim)
	}
	return encodeWriteWithValues(command, valueBytes, slim.Repr()), held, nil
}

// operation is a part of a batch that has passed [checkBatch].
type operation struct {
	kind       pebble.InternalKeyKind
	key, value []byte
}

func operationsOf(batch []byte) iter.Seq[operation] {
	return func(yield func(operation) bool) {
		for r := batchrepr.Read(batch); ; {
			if kind, key, value, ok, _ := r.Next(); !ok || !yield(operation{kind, key, value}) {
				return
			}
		}
	}
}

func (op operation) addTo(b *pebble.Batch) {
	switch op.kind { // into memory; cannot fail
	case pebble.InternalKeyKindSet:
		_ = b.Set(op.key, op.value, nil)
	case pebble.InternalKeyKindRangeDelete:
		_ = b.DeleteRange(op.key, op.value, nil)
	default:
		_ = b.Delete(op.key, nil)
	}
}

// runsOf divides items into runs that end when they have [valueRunBytes].
func runsOf[T any](items []T, size func(T) int) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		first, sum := 0, 0
		for i, item := range items {
			if sum += size(item); sum < valueRunBytes && i < len(items)-1 {
				continue
			}
			if !yield(items[first : i+1]) {
				return
			}
			first, sum = i+1, 0
		}
	}
}

// write sends values to the followers, and returns when this replica has them on its disk. An error is fatal.
func (w *valueWriter) write(values [][]byte, class peer.Class, held *pins) (refs []valuefiles.Ref, _ sentAhead, err error) {
	g, room := w.run.group, 0
	for _, value := range values {
		room += valuefiles.MaxBlockBytes(len(value))
	}
	buffer := batchbuf.Take(room)[:room]
	defer batchbuf.Give(buffer)
	blocks, used := make([]valuefiles.Block, len(values)), 0
	for i, value := range values {
		blocks[i] = valuefiles.Compress(buffer[used:], value)
		used += len(blocks[i].Data)
	}
	number, offset := w.place(used)
	for i := range blocks {
		blocks[i].Number, blocks[i].Offset = number, offset
		refs, offset = append(refs, blocks[i].Ref), offset+blocks[i].Size
	}
	*held = append(*held, g.host.values.Pin(g.valueFile(number)))
	sent := w.run.transport.sendAhead(w.term, blocks, class)
	if err = g.host.values.Begin(uint32(g.id), blocks).Finish(); err != nil {
		err = fmt.Errorf("write values of group %d: %w", g.id, err)
		g.host.fatal(err)
	}
	return refs, sent, err
}

func (g *Group) valueFile(number uint64) valuefiles.File {
	return valuefiles.File{Group: uint32(g.id), Number: number}
}

// place chooses where the next bytes go.
func (w *valueWriter) place(bytes int) (number uint64, offset uint32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.number == 0 || int64(w.offset) >= w.run.group.host.cfg.ValueFileBytes {
		w.number, w.offset = 1+rand.Uint64N(valuefiles.MaxNumber), 0
	}
	offset, w.offset = w.offset, w.offset+uint32(bytes)
	return w.number, offset
}

// closeFiles makes sure that no later entry refers to the files that exist now.
func (w *valueWriter) closeFiles() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.number, w.staged, w.era = 0, nil, w.era+1
}

// findStaged returns where a value was staged, and pins that file.
func (w *valueWriter) findStaged(value []byte, held *pins) (valuefiles.Ref, bool) {
	w.mu.Lock()
	none := len(w.staged) == 0
	w.mu.Unlock()
	if none {
		return valuefiles.Ref{}, false
	}
	hash, g := xxhash.Sum64(value), w.run.group
	w.mu.Lock()
	s, unpin := w.staged[hash], func() {}
	if s != nil { // its stage has a pin until it is dropped
		unpin = g.host.values.Pin(g.valueFile(s.ref.Number))
	}
	w.mu.Unlock()
	if s == nil || !bytes.HasPrefix(value, s.head) || !bytes.Equal(value[len(s.head):], s.rest) {
		unpin()
		return valuefiles.Ref{}, false
	}
	*held = append(*held, unpin)
	return s.ref, true
}

// Stage writes values that a proposal will soon have, so that the proposals behind that one need not wait for them. Each
// value is head, followed by one of rests. Stage returns when a majority has them, or will not get them soon. It only
// saves time, so it reports no error. Nobody may change the bytes until drop is called, or ctx ends. Any goroutine may call
// Stage.
func (l *Leadership) Stage(ctx context.Context, head []byte, rests [][]byte) (drop func()) {
	w, least := l.values, l.group.host.cfg.largeValueBytes()
	rests = slices.DeleteFunc(slices.Clone(rests), func(rest []byte) bool { return least == 0 || len(head)+len(rest) < least })
	var held pins
	mine, done := make(map[uint64]*stagedValue), make(chan struct{})
	began := w.run.spawn(func() {
		defer close(done)
		for run := range runsOf(rests, func(rest []byte) int { return len(rest) }) {
			if ctx.Err() != nil || !l.open() || !w.stage(ctx, head, run, mine, &held) {
				return
			}
		}
	})
	if began {
		<-done
	}
	release := func() {
		w.mu.Lock()
		for hash, s := range mine {
			if w.staged[hash] == s {
				delete(w.staged, hash)
			}
		}
		w.mu.Unlock()
		held.release()
	}
	stop := context.AfterFunc(ctx, release)
	return func() {
		if stop() {
			release()
		}
	}
}

// stage writes one run of [Leadership.Stage], and adds it to mine.
func (w *valueWriter) stage(ctx context.Context, head []byte, rests [][]byte, mine map[uint64]*stagedValue, held *pins) bool {
	buffer, values := batchbuf.Take(2*valueRunBytes), make([][]byte, len(rests))
	defer batchbuf.Give(buffer)
	for i, rest := range rests {
		begin := len(buffer)
		buffer = append(append(buffer, head...), rest...)
		values[i] = buffer[begin:]
	}
	w.mu.Lock()
	era := w.era
	w.mu.Unlock()
	refs, sent, err := w.write(values, peer.Bulk, held)
	if err != nil {
		return false
	}
	staged := make(map[uint64]*stagedValue)
	for i, value := range values {
		staged[xxhash.Sum64(value)] = &stagedValue{head, rests[i], refs[i]}
	}
	waiting, cancel := context.WithTimeout(ctx, stagePatience)
	defer cancel()
	inTime := sent.awaitMajority(waiting)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.era != era {
		return false
	}
	if w.staged == nil {
		w.staged = make(map[uint64]*stagedValue)
	}
	for hash, s := range staged {
		w.staged[hash], mine[hash] = s, s
	}
	return inTime
}
