package partition

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/delta"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// PayloadCache has a few whole payloads of one instance. It only saves reads, so its owner may drop it at any time.
// The zero value is empty. It is not safe for concurrent use.
type PayloadCache struct{ entries []cachedPayload } // oldest first

type cachedPayload struct {
	id   payloadID
	sum  uint64
	data []byte
}

// Bytes returns the memory of the payloads.
func (c *PayloadCache) Bytes() (n int) {
	for _, e := range c.entries {
		n += cap(e.data)
	}
	return n
}

// Trim drops the oldest payloads until the rest has at most so many bytes.
func (c *PayloadCache) Trim(bytes int) {
	n := 0
	for over := c.Bytes() - bytes; over > 0 && n < len(c.entries); n++ {
		over -= cap(c.entries[n].data)
	}
	c.entries = slices.Delete(c.entries, 0, n)
}

func (c *PayloadCache) find(id payloadID) []byte {
	if i := slices.IndexFunc(c.entries, func(e cachedPayload) bool { return e.id == id }); i >= 0 {
		return c.entries[i].data
	}
	return nil
}

func (c *PayloadCache) add(id payloadID, sum uint64, data []byte) {
	c.entries = append(c.entries, cachedPayload{id, sum, data})
}

// keepOnly drops all but the bases. It compares the sums, because a rewind and a new execution use IDs again.
func (c *PayloadCache) keepOnly(bases []payloadBase) {
	c.entries = slices.DeleteFunc(c.entries, func(e cachedPayload) bool {
		i := indexOfBase(bases, e.id)
		return i < 0 || bases[i].sum != e.sum
	})
}

// payloadReader makes the payloads of one history whole.
type payloadReader struct {
	fetch func(payloadID) ([]byte, error) // a row; nil if there is none
	cache *PayloadCache
}

func storedPayloads(r Reader, a Address, e history.ExecutionID) func(payloadID) ([]byte, error) {
	return func(id payloadID) ([]byte, error) { return rows.Read(r, payloadKey(a, e, id)) }
}

// read returns a payload, and adds it to the cache.
func (r payloadReader) read(ref payloadRef) ([]byte, error) {
	if p := r.cache.find(ref.id); p != nil {
		return p, nil
	}
	p, err := r.expand(ref)
	if err == nil && (len(p) != ref.size || xxhash.Sum64(p) != ref.sum) {
		err = fmt.Errorf("%w: wrong checksum", pack.ErrMalformed)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", ref.id, err)
	}
	r.cache.add(ref.id, ref.sum, p)
	return p, nil
}

// expand follows the chain of a payload back to one that is whole or cached.
func (r payloadReader) expand(ref payloadRef) ([]byte, error) {
	if !ref.id.isDiff() {
		return r.row(ref.id)
	}
	x := delta.NewExpansion(ref.size)
	for id := ref.id; !x.Done(); {
		if p := r.cache.find(id); p != nil {
			return x.Finish(p)
		}
		row, err := r.row(id)
		switch {
		case err != nil:
			return nil, err
		case !id.isDiff():
			return x.Finish(row)
		case len(row) < 8 || payloadID(binary.BigEndian.Uint64(row)) >= id:
			return nil, fmt.Errorf("%w: %s has no older base", pack.ErrMalformed, id)
		}
		if err := x.Add(row[8:]); err != nil {
			return nil, fmt.Errorf("%s: %w", id, err)
		}
		id = payloadID(binary.BigEndian.Uint64(row))
	}
	return x.Finish(nil)
}

func (r payloadReader) row(id payloadID) ([]byte, error) {
	row, err := r.fetch(id)
	if err == nil && row == nil {
		err = fmt.Errorf("%w: the row of %s is missing", pack.ErrMalformed, id)
	}
	return row, err
}

// Reserver is a [Reader] that counts memory. Few stored bytes may become a large payload, so it is asked first.
type Reserver interface {
	// Reserve takes the memory for payloads of so many bytes, and returns the reader for their rows.
	Reserve(bytes int) (Reader, error)
}

// A [HistoryReader] keeps its newest payload, and a few others within these bounds.
const (
	readerCachePayloads = 4
	readerCacheBytes    = 4 << 20
)

// HistoryReader decodes the episodes of one history. In their order, each needs only its own rows, because the reader
// keeps the last payloads. Events may share a payload, so do not change one. It is not safe for concurrent use.
type HistoryReader struct {
	Address   Address
	Execution history.ExecutionID // see [Record.StoredAs]
	// Omit selects events whose payloads are not needed. If these are large, they are not read; see
	// [history.Event].Omitted. It may be nil.
	Omit func(history.Event) bool
	// Sums gives these events their [history.Event.OmittedSum].
	Sums bool

	unapplied map[payloadID][]byte
	cache     PayloadCache
}

// AddRows gives the reader rows that the store may not have yet.
func (h *HistoryReader) AddRows(rows []history.PayloadRow) {
	for _, row := range rows {
		if h.unapplied == nil {
			h.unapplied = make(map[payloadID][]byte)
		}
		h.unapplied[payloadID(row.ID)] = row.Data
	}
}

// Read calls fn with the events of the episodes from ≤ episode < to, until it returns false. size is about how many
// bytes the events have.
func (h *HistoryReader) Read(r Reader, from, to int64, fn func(episode int64, events []history.Event, size int) (bool, error)) error {
	return scanEpisodes(r, h.Address, h.Execution, from, to, func(episode int64, data []byte) (bool, error) {
		events, size, err := h.Decode(r, episode, data)
		if err != nil {
			return false, err
		}
		return fn(episode, events, size)
	})
}

// Decode returns the events in the row of an episode, and their size.
func (h *HistoryReader) Decode(r Reader, episode int64, data []byte) (_ []history.Event, size int, err error) {
	row, err := decodeEpisodeRow(data)
	if err == nil {
		size, err = h.fill(r, row)
	}
	if err != nil {
		return nil, 0, episodeError(h.Address, episode, err)
	}
	return row.events, row.length + size, nil
}

// fill gives the events of a row their payloads, and returns how many bytes that has added.
func (h *HistoryReader) fill(r Reader, row episodeRow) (size int, err error) {
	wanted := make([]payloadRef, 0, len(row.refs))
	for _, ref := range row.refs {
		if h.Omit == nil || !h.Omit(row.events[ref.event]) {
			wanted, size = append(wanted, ref), size+ref.size
		} else if h.Sums {
			row.events[ref.event] = row.events[ref.event].WithOmittedSum(ref.sum)
		}
	}
	if size == 0 {
		return 0, nil
	}
	if counted, ok := r.(Reserver); ok {
		if r, err = counted.Reserve(size); err != nil {
			return 0, err
		}
	}
	payloads := payloadReader{cache: &h.cache, fetch: func(id payloadID) ([]byte, error) {
		if row := h.unapplied[id]; row != nil {
			return row, nil
		}
		return rows.Read(r, payloadKey(h.Address, h.Execution, id))
	}}
	for _, ref := range wanted {
		p, err := payloads.read(ref)
		if err != nil {
			return 0, err
		}
		row.events[ref.event] = row.events[ref.event].WithPayload(p)
		h.cache.entries = slices.Delete(h.cache.entries, 0, max(len(h.cache.entries)-readerCachePayloads, 0))
		h.cache.Trim(cap(p) + readerCacheBytes)
	}
	return size, nil
}

func episodeError(a Address, episode int64, err error) error {
	return fmt.Errorf("read episode %d of %s: %w", episode, a, err)
}
