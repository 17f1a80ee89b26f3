package partition

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/delta"
)

// The record of an instance lists a few of its payloads as bases for the next ones, each with a sketch. So a payload
// that resembles none costs no read, and a new leader goes on where the last one has stopped.

const (
	// maxBases is how many bases a record lists, and maxTries with how many a payload is compared.
	maxBases = 16
	maxTries = 3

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
}

func basesField(c *pack.Codec, v *[]payloadBase) {
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.Array(len(*v))
		for _, b := range *v {
			b.fields(&pack.Codec{W: c.W})
		}
	default:
		for n := c.R.Array(); n > 0 && c.R.Err() == nil; n-- {
			var b payloadBase
			b.fields(&pack.Codec{R: c.R})
			*v = append(*v, b)
		}
	}
}

func (b *payloadBase) fields(c *pack.Codec) {
	id, sketch := uint64(b.id&^payloadBit), make([]byte, 0, 2*len(b.sketch))
	for _, n := range b.sketch {
		sketch = binary.BigEndian.AppendUint16(sketch, n)
	}
	c.Array(7)
	pack.Number(c, &id)
	pack.Number(c, &b.size)
	pack.Number(c, &b.sum)
	pack.Binary(c, &sketch)
	pack.Number(c, &b.rows)
	pack.Number(c, &b.cost)
	pack.Number(c, &b.usedIn)
	b.id = payloadID(id) | payloadBit
	for i := range min(len(b.sketch), len(sketch)/2) {
		b.sketch[i] = binary.BigEndian.Uint16(sketch[2*i:])
	}
}

// payloadWriter makes the rows for the large payloads of one episode.
type payloadWriter struct {
	payloadReader // its cache has every base that the store does not have yet
	bases         []payloadBase
	episode       int64
	rows          []PayloadRow
}

func hasLargePayload(events []history.Event) bool { return slices.ContainsFunc(events, isLarge) }

func isLarge(e history.Event) bool {
	return len(history.PayloadOf(e.Body)) >= largePayloadBytes && e.Body.Kind() != history.KindExecutionRewound
}

// encode returns the row of an episode.
func (w *payloadWriter) encode(events []history.Event) (_ episodeRow, data []byte, err error) {
	row := episodeRow{events: slices.Clone(events)}
	for i, e := range events {
		if !isLarge(e) {
			continue
		}
		w.cache.keepOnly(w.bases)
		ref, err := w.add(history.PayloadOf(e.Body))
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
func (w *payloadWriter) add(p []byte) (payloadRef, error) {
	next := payloadBase{size: len(p), sum: xxhash.Sum64(p), usedIn: w.episode}
	if i := slices.IndexFunc(w.bases, func(b payloadBase) bool { return b.sum == next.sum && b.size == next.size }); i >= 0 {
		if old, err := w.load(w.bases[i]); err != nil || bytes.Equal(old, p) {
			w.bases[i].usedIn = w.episode
			return payloadRef{id: w.bases[i].id, size: next.size, sum: next.sum}, err
		}
	}
	next.id, next.sketch = firstPayload(w.episode)+payloadID(2*len(w.rows)), delta.SketchOf(p)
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
	w.rows = append(w.rows, PayloadRow{uint64(next.id), data})
	w.addBase(next, best)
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
	similar := slices.DeleteFunc(slices.Clone(w.bases), func(b payloadBase) bool {
		return sketch.Shared(b.sketch) == 0 || b.size > maxChainCost(len(p))
	})
	slices.SortFunc(similar, func(x, y payloadBase) int {
		return cmp.Or(sketch.Shared(y.sketch)-sketch.Shared(x.sketch), cmp.Compare(y.id, x.id))
	})
	limit := len(p) - len(p)/8
	for _, b := range similar[:min(len(similar), maxTries)] {
		old, err := w.load(b)
		if err != nil {
			return best, err
		}
		if diff, taken := delta.Diff(old, p, limit); diff != nil {
			best, limit = foundDiff{b, diff, taken}, len(diff)-1
			if best.covers() { // it extends this base
				break
			}
		}
	}
	return best, nil
}

// covers reports whether the new payload has nearly all of its base, and so can take its place. Two conversations
// with the same long introduction must not take each other's place.
func (f foundDiff) covers() bool {
	return f.diff != nil && f.taken >= f.base.size-max(f.base.size/64, 256)
}

// addBase lists a new payload. If the list is full, the base leaves that is smallest for its age. So a conversation
// outlasts the many results that come between two of its steps.
func (w *payloadWriter) addBase(next payloadBase, from foundDiff) {
	if from.covers() {
		w.bases = slices.DeleteFunc(w.bases, func(b payloadBase) bool { return b.id == from.base.id })
	}
	if len(w.bases) >= maxBases {
		worth := func(b payloadBase) int64 { return int64(b.size) / (1 + w.episode - b.usedIn) }
		least := slices.MinFunc(w.bases, func(x, y payloadBase) int { return cmp.Compare(worth(x), worth(y)) })
		w.bases = slices.DeleteFunc(w.bases, func(b payloadBase) bool { return b.id == least.id })
	}
	w.bases = append(w.bases, next)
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
func recordEpisode(s Store, a Address, r *Record, events []history.Event, cache *PayloadCache, fx *Effects) error {
	if cache == nil || !hasLargePayload(events) {
		fx.Row = history.EncodeEvents(events)
		appendHistory(s, a, r, fx.Row)
		return nil
	}
	w := payloadWriter{payloadReader: payloadReader{fetch: storedPayloads(s, a, r.StoredAs()), cache: cache}, bases: slices.Clone(r.bases), episode: r.Episodes}
	row, data, err := w.encode(events)
	if err != nil {
		return fmt.Errorf("record episode %d of %s: %w", r.Episodes, a, err)
	}
	fx.Row, fx.Payloads, r.bases = data, w.rows, w.bases
	writePayloads(s, a, r.StoredAs(), w.rows)
	setRow(s, a.historyKey(r.StoredAs(), r.Episodes), data)
	size := r.historySize()
	size.add(row)
	r.setHistorySize(size)
	return nil
}
