package partition

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/delta"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The record of an instance lists a few of its payloads as bases for the next ones, each with a sketch. So a payload
// that resembles none costs no read, and a new leader goes on where the last one has stopped.
//
// Each turn writes the record, so the list grows only where that pays. A base that continues an input gets a lease: it
// stays until its own successor is overdue. A few inputs of each age stay, too, to find conversations with rare steps.

const (
	// maxBases is how many bases any record may list, and maxHeldBases how many more for its conversations.
	maxBases     = 16
	maxHeldBases = 512
	// maxTries is with how many bases a payload is compared.
	maxTries = 3
	// A lease lasts leaseFactor times as many events as the last step took. No base is held beyond maxLease events.
	leaseFactor = 4
	maxLease    = 1 << 15
	// baseBytes is about what a base adds to the record. It is held only until the turns since its last use have written
	// as much for it as it could save.
	baseBytes = 64
	// minSamples is how many inputs without a lease are held for each doubling of their age.
	minSamples = 4
	// writerCacheBytes bounds the bases that a turn has in memory.
	writerCacheBytes = history.MaxPayloadBytes

	// To read a difference, one must read the chain of its bases. That costs their bytes, and chainRowBytes for each
	// row. A payload is stored whole if its chain would cost more than chainFactor times its size, plus chainSlackBytes.
	// So a whole copy adds at most a fraction of what the chain before it has cost, and storage stays linear.
	chainRowBytes   = 1 << 10
	chainFactor     = 4
	chainSlackBytes = 64 << 10
	// maxChainRows bounds the rows of a chain for the largest payloads.
	maxChainRows = 1024
)

// payloadBase is a stored payload from which later ones may differ.
type payloadBase struct {
	id     payloadID
	size   int
	sum    uint64
	sketch delta.Sketch
	rows   int   // of its chain
	cost   int   // of its chain
	usedIn int64 // the last episode that wrote it, or referred to it

	// Bases of releases before 0.5 lack these.
	seenAt int64 // the last event that had it, from 1; 0 unless it is an input or continues one, and has no successor
	lease  int64 // in events after that
	marks  delta.Marks
}

// Bases returns how many payloads the record lists to compare the next ones with.
func (r *Record) Bases() int { return len(r.bases) }

// PayloadBases are the bases of a record at one moment. Any goroutine may use them.
type PayloadBases struct{ all []payloadBase }

// PayloadBases returns a copy of the present bases: even the encoding of a record writes to its own.
func (r *Record) PayloadBases() PayloadBases { return PayloadBases{slices.Clone(r.bases)} }

// HasLongPayload reports whether the payload of an event needs more than one piece, if it is stored whole.
func HasLongPayload(e history.Event) bool {
	return len(history.PayloadOf(e.Body)) > rows.UnsplitBytes && isLarge(e)
}

// Sketches has the sketches of payloads, by their sums. Each takes a pass over its payload.
type Sketches map[uint64]delta.Sketch

// LongRows guesses which long payloads of the next episode will be stored whole: those that resemble no earlier one. It
// returns the values of their rows, each of which is head and one of rests. It adds the sketches that it makes to made.
func (b PayloadBases) LongRows(events []history.Event, made Sketches) iter.Seq2[[]byte, [][]byte] {
	return func(yield func(head []byte, rests [][]byte) bool) {
		earlier := slices.Clone(b.all)
		for _, e := range events {
			if !HasLongPayload(e) {
				continue
			}
			p := history.PayloadOf(e.Body)
			next := payloadBase{sum: xxhash.Sum64(p)}
			if slices.ContainsFunc(earlier, func(b payloadBase) bool { return b.sum == next.sum }) {
				continue
			}
			next.sketch = delta.SketchOf(p)
			made[next.sum] = next.sketch
			similar := slices.ContainsFunc(earlier, func(b payloadBase) bool { return 2*next.sketch.Shared(b.sketch) >= len(b.sketch) })
			if earlier = append(earlier, next); !similar && !yield(rows.Parts(p)) {
				return
			}
		}
	}
}

// indexOfBase returns where a base is, or -1. Bases are in the order of their IDs.
func indexOfBase(bases []payloadBase, id payloadID) int {
	if i, ok := slices.BinarySearchFunc(bases, id, func(b payloadBase, id payloadID) int { return cmp.Compare(b.id, id) }); ok {
		return i
	}
	return -1
}

// follow notes that an event has the payload, which repeats or continues last. That may be the zero value.
func (b *payloadBase) follow(last payloadBase, at int64, sent bool) {
	if last.seenAt > 0 {
		b.lease = min(max(leaseFactor*(at-last.seenAt), last.lease-last.lease/8), maxLease)
	}
	if last.seenAt > 0 || sent {
		b.seenAt = at
	}
}

func (b *payloadBase) fields(c *pack.Codec) {
	id, sketch := uint64(b.id&^payloadBit), make([]byte, 0, 2*len(b.sketch))
	for _, n := range b.sketch {
		sketch = binary.BigEndian.AppendUint16(sketch, n)
	}
	n := 7
	if b.seenAt > 0 {
		n = 12
	}
	c.Array(n, 7, 12)
	pack.Number(c, &id)
	pack.Number(c, &b.size)
	pack.Number(c, &b.sum)
	pack.Binary(c, &sketch)
	pack.Number(c, &b.rows)
	pack.Number(c, &b.cost)
	pack.Number(c, &b.usedIn)
	pack.Number(c, &b.seenAt)
	pack.Number(c, &b.lease)
	for i := range b.marks {
		mark := int32(b.marks[i])
		pack.Number(c, &mark)
		b.marks[i] = uint32(mark)
	}
	b.id = payloadID(id) | payloadBit
	for i := range min(len(b.sketch), len(sketch)/2) {
		b.sketch[i] = binary.BigEndian.Uint16(sketch[2*i:])
	}
}

// payloadWriter makes the rows for the large payloads of one episode.
type payloadWriter struct {
	payloadReader
	bases   []payloadBase
	known   Sketches
	episode int64
	rows    []history.PayloadRow
	at      int64 // the present event in the history, from 1
}

func hasLargePayload(events []history.Event) bool { return slices.ContainsFunc(events, isLarge) }

func isLarge(e history.Event) bool {
	return len(history.PayloadOf(e.Body)) >= largePayloadBytes && e.Body.Kind() != history.KindExecutionRewound
}

// encode returns the row of an episode.
func (w *payloadWriter) encode(events []history.Event) (_ episodeRow, data []byte, err error) {
	row := episodeRow{events: slices.Clone(events)}
	for i, e := range events {
		if w.at++; !isLarge(e) {
			continue
		}
		w.cache.keepOnly(w.bases)
		w.cache.Trim(writerCacheBytes)
		ref, err := w.add(history.PayloadOf(e.Body), e.IsSent())
		if err != nil {
			return row, nil, err
		}
		ref.event = i
		row.events[i], row.refs = e.WithoutPayload(), append(row.refs, ref)
	}
	w.cache.keepOnly(w.bases)
	data = encodeEpisodeRow(row.events, row.refs)
	row.length = len(data)
	return row, data, nil
}

// add stores a payload in the shortest form that it finds.
func (w *payloadWriter) add(p []byte, sent bool) (payloadRef, error) {
	next := payloadBase{size: len(p), sum: xxhash.Sum64(p), usedIn: w.episode}
	if i := slices.IndexFunc(w.bases, func(b payloadBase) bool { return b.sum == next.sum && b.size == next.size }); i >= 0 {
		if old, err := w.load(w.bases[i]); err != nil || bytes.Equal(old, p) {
			w.bases[i].usedIn = w.episode
			w.bases[i].follow(w.bases[i], w.at, sent)
			return payloadRef{id: w.bases[i].id, size: next.size, sum: next.sum}, err
		}
	}
	next.id = firstPayload(w.episode) + payloadID(2*len(w.rows))
	if next.sketch = w.known[next.sum]; next.sketch == (delta.Sketch{}) {
		next.sketch = delta.SketchOf(p)
	}
	best, err := w.bestDiff(p, next.sketch)
	if err != nil {
		return payloadRef{}, err
	}
	data := p
	if base := best.base; best.diff != nil && base.rows < maxChainRows && base.cost+len(best.diff) <= maxChainCost(len(p)) {
		data = append(binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(best.diff)), uint64(base.id)), best.diff...)
		next.id, next.rows, next.cost = next.id|1, base.rows, base.cost
	}
	next.rows, next.cost = next.rows+1, next.cost+len(data)+chainRowBytes
	w.rows = append(w.rows, history.PayloadRow{ID: uint64(next.id), Data: data})
	if next.follow(w.supersede(best, p), w.at, sent); next.seenAt > 0 {
		next.marks = delta.MarksOf(best.diff)
	}
	w.evict()
	w.bases = append(w.bases, next)
	w.cache.add(next.id, next.sum, p)
	return payloadRef{id: next.id, size: next.size, stored: len(data), sum: next.sum}, nil
}

func maxChainCost(size int) int { return chainFactor*size + chainSlackBytes }

// foundDiff is a difference from a base. The zero value is none.
type foundDiff struct {
	base  payloadBase
	diff  []byte
	taken int // bytes of the base
}

// bestDiff returns the shortest difference from the bases that resemble a payload most. It must save an eighth.
func (w *payloadWriter) bestDiff(p []byte, sketch delta.Sketch) (best foundDiff, err error) {
	limit := len(p) - len(p)/8
	for _, b := range w.mostSimilar(p, sketch) {
		old, err := w.load(b)
		if err != nil {
			return best, err
		}
		if diff, taken := delta.Diff(old, p, limit); diff != nil {
			best, limit = foundDiff{b, diff, taken}, len(diff)-1
			if best.covers() && taken >= len(p)/2 { // it extends this base
				break
			}
		}
	}
	return best, nil
}

// mostSimilar returns the bases that are worth a try, the best first. Marks decide between equal sketches.
func (w *payloadWriter) mostSimilar(p []byte, sketch delta.Sketch) (best []payloadBase) {
	type candidate struct{ index, shared, marks int }
	var similar []candidate
	var marks []delta.Marks
	for i, b := range w.bases {
		if n := sketch.Shared(b.sketch); n > 0 && b.size <= maxChainCost(len(p)) {
			similar, marks = append(similar, candidate{index: i, shared: n}), append(marks, b.marks)
		}
	}
	if len(similar) > maxTries {
		for i, n := range delta.CountMarks(p, marks) {
			similar[i].marks = n
		}
	}
	slices.SortFunc(similar, func(x, y candidate) int { return cmp.Or(y.shared-x.shared, y.marks-x.marks, y.index-x.index) })
	for _, c := range similar[:min(len(similar), maxTries)] {
		best = append(best, w.bases[c.index])
	}
	return best
}

// covers reports whether the new payload has nearly all of its base, and so can take its place. Two conversations
// with the same long introduction must not take each other's place.
func (f foundDiff) covers() bool {
	return f.diff != nil && f.taken >= f.base.size-max(f.base.size/64, 256)
}

// supersede returns the base that a payload continues, or the zero value. That base is held no longer.
func (w *payloadWriter) supersede(from foundDiff, p []byte) payloadBase {
	switch i := indexOfBase(w.bases, from.base.id); {
	case from.covers():
		w.bases = slices.Delete(w.bases, i, i+1)
	case from.base.seenAt > 0 && delta.CountMarks(p, []delta.Marks{from.base.marks})[0] > 0:
		w.bases[i].seenAt, w.bases[i].lease, w.bases[i].marks = 0, 0, delta.Marks{}
	default:
		return payloadBase{}
	}
	return from.base
}

// evict makes room for a new base. Of those that are not held, the ones leave that are smallest for their age. So a
// conversation outlasts the many results that come between two of its steps.
func (w *payloadWriter) evict() {
	if len(w.bases) < maxBases {
		return
	}
	loose := w.notHeld()
	worth := func(b payloadBase) int64 { return int64(b.size) / (1 + w.episode - b.usedIn) }
	slices.SortStableFunc(loose, func(x, y payloadBase) int { return cmp.Compare(worth(x), worth(y)) })
	for _, b := range loose[:max(len(loose)+1-maxBases, 0)] {
		i := indexOfBase(w.bases, b.id)
		w.bases = slices.Delete(w.bases, i, i+1)
	}
}

// notHeld returns the bases that have no lease, and are no samples. One whose lease has run out is no sample. The more
// leases there are, the more samples it takes, and the longer.
// Older bases go first, so that too many conversations do not all push each other out.
func (w *payloadWriter) notHeld() (loose []payloadBase) {
	leased, room := 0, maxHeldBases
	for _, b := range w.bases {
		if w.at <= b.seenAt+b.lease {
			leased++
		}
	}
	quota, spare := int64(minSamples+leased*leased), room-leased
	var samples [64]int64
	for _, b := range w.bases {
		age := w.at - b.seenAt
		switch taken := &samples[bits.Len64(uint64(age)/32)]; {
		case (w.episode-b.usedIn)*baseBytes > int64(b.size):
			loose = append(loose, b)
		case age <= b.lease && room > 0:
			room--
		case b.seenAt > 0 && b.lease == 0 && spare > 0 && *taken < quota && age <= min(int64(b.size)*quota/32, maxLease):
			*taken, spare = *taken+1, spare-1
		default:
			loose = append(loose, b)
		}
	}
	return loose
}

// load returns a base. Cached bytes have passed through the user's codec. If that has changed them, a difference from
// them could never be read.
func (w *payloadWriter) load(b payloadBase) ([]byte, error) {
	if p := w.cache.find(b.id); p != nil && xxhash.Sum64(p) != b.sum {
		w.cache.entries = slices.DeleteFunc(w.cache.entries, func(e cachedPayload) bool { return e.id == b.id })
	}
	return w.read(payloadRef{id: b.id, size: b.size, sum: b.sum})
}

// recordEpisode appends the events of a turn to the history.
func recordEpisode(s Store, a Address, r *Record, events []history.Event, t Turn, fx *Effects) error {
	if t.Payloads == nil || !hasLargePayload(events) {
		if len(r.bases) > maxBases { // leases run out in such turns, too
			w := payloadWriter{bases: slices.Clone(r.bases), episode: r.Episodes, at: r.Events}
			w.evict()
			r.bases = w.bases
		}
		fx.Row = history.EncodeEvents(events)
		appendHistory(s, a, r, fx.Row)
		return nil
	}
	w := payloadWriter{bases: slices.Clone(r.bases), known: t.Sketches, episode: r.Episodes, at: r.Events}
	w.cache, w.fetch = t.Payloads, func(id payloadID) ([]byte, error) {
		if id.episode() == w.episode { // the store does not have it yet
			return w.rows[(id-firstPayload(w.episode))/2].Data, nil
		}
		return rows.Read(s, payloadKey(a, r.StoredAs(), id))
	}
	row, data, err := w.encode(events)
	if err != nil {
		return fmt.Errorf("record episode %d of %s: %w", r.Episodes, a, err)
	}
	fx.Row, fx.Payloads, r.bases = data, w.rows, w.bases
	writePayloads(s, a, r.StoredAs(), w.rows)
	rows.Set(s, historyKey(a, r.StoredAs(), r.Episodes), data)
	size := r.historySize()
	size.add(row)
	r.setHistorySize(size)
	return nil
}
