package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A large payload is not in the row of its episode. It has a row of its own, which is either whole or a difference
// from an earlier payload of the same history, its base. A payload that repeats an earlier one has no row.
//
// These rows are in the history table, behind the episodes of their execution. So whatever deletes, copies or moves
// a history takes them along. A row refers only to older ones, so a rewind can cut them off with their episodes.

// largePayloadBytes is the size from which a payload has its own row.
const largePayloadBytes = 2 << 10

// payloadID stands in the key of a payload's row, where an episode has its number. From the highest bit down, it
// has a 1, the episode that wrote the row, a count within that episode, and a 1 if the row is a difference.
type payloadID uint64

const (
	payloadBit   = 1 << 63
	episodeShift = 24 // whole bytes, so that the payloads of an episode share a prefix
)

// firstPayload returns the lowest ID that an episode can give.
func firstPayload(episode int64) payloadID { return payloadBit | payloadID(episode)<<episodeShift }

func (id payloadID) episode() int64 { return int64(id &^ payloadBit >> episodeShift) }
func (id payloadID) isDiff() bool   { return id&1 != 0 }

func (id payloadID) String() string {
	return fmt.Sprintf("payload %d.%d", id.episode(), id&(1<<episodeShift-1)>>1)
}

func payloadKey(a Address, e history.ExecutionID, id payloadID) []byte {
	return binary.BigEndian.AppendUint64(historyPrefix(a, e), uint64(id))
}

// payloadRef says where the payload of an event is.
type payloadRef struct {
	event  int // its index in the episode
	id     payloadID
	size   int
	stored int    // the length of the row; 0 if an earlier event has written that
	sum    uint64 // xxhash of the whole payload
}

// refsVersion begins the row of an episode with large payloads. An array of their references follows, and then the
// events without these payloads.
const refsVersion = 2

// encodeEpisodeRow returns the row of an episode. The events of refs must have no payloads.
func encodeEpisodeRow(events []history.Event, refs []payloadRef) []byte {
	if len(refs) == 0 {
		return history.EncodeEvents(events)
	}
	w := pack.NewWriter(16+32*len(refs), len(refs))
	for _, ref := range refs {
		w.Array(5)
		for _, n := range [...]int64{int64(ref.event), int64(ref.id &^ payloadBit), int64(ref.size), int64(ref.stored), int64(ref.sum)} {
			w.Int(n)
		}
	}
	row := w.Bytes()
	row[0] = refsVersion
	return append(row, history.EncodeEvents(events)...)
}

// cutRefs divides the row of an episode into its references and its encoded events.
func cutRefs(row []byte) (refs []payloadRef, events []byte, err error) {
	if len(row) < 2 || row[0] != refsVersion || row[1] != pack.Flags {
		return nil, row, nil
	}
	c := pack.Codec{R: pack.NewValueReader(row[2:])}
	for n, last := c.R.Array(), -1; n > 0 && c.R.Err() == nil; n-- {
		c.Array(5)
		ref := payloadRef{int(c.R.Int()), payloadID(c.R.Int()) | payloadBit, int(c.R.Int()), int(c.R.Int()), uint64(c.R.Int())}
		if ref.event <= last || ref.size <= 0 || ref.size > rows.MaxBytes || ref.stored < 0 || ref.stored > ref.size {
			c.R.Fail("invalid reference")
		}
		refs, last = append(refs, ref), ref.event
	}
	if err := c.R.Err(); err != nil {
		return nil, nil, fmt.Errorf("decode references to payloads: %w", err)
	}
	return refs, row[len(row)-c.R.Left():], nil
}

// episodeRow is the decoded row of an episode. Its large payloads are omitted until they are read.
type episodeRow struct {
	events []history.Event
	refs   []payloadRef
	length int
}

func decodeEpisodeRow(row []byte) (episodeRow, error) {
	refs, data, err := cutRefs(row)
	if err != nil {
		return episodeRow{}, err
	}
	events, err := history.DecodeEvents(data)
	if err != nil {
		return episodeRow{}, err
	}
	for _, ref := range refs {
		if ref.event >= len(events) {
			return episodeRow{}, fmt.Errorf("%w: %s belongs to event %d of %d", pack.ErrMalformed, ref.id, ref.event, len(events))
		}
		events[ref.event].Omitted = int32(ref.size)
	}
	return episodeRow{events, refs, len(row)}, nil
}

// historySize is what rows of history count in a [Record].
type historySize struct{ bytes, saved, savedSent int64 }

func (s *historySize) add(row episodeRow) {
	s.bytes += int64(row.length)
	for _, ref := range row.refs {
		saved := int64(ref.size - ref.stored)
		s.bytes, s.saved = s.bytes+int64(ref.stored), s.saved+saved
		if row.events[ref.event].IsSent() {
			s.savedSent += saved
		}
	}
}

// WholeBytes returns the size of the history with all payloads whole.
func (r *Record) WholeBytes() int64 { return r.Bytes + r.Saved }

// ReplayBytes returns the size of the history with those payloads whole that the code gets.
func (r *Record) ReplayBytes() int64 { return r.Bytes + r.Saved - r.SavedSent }

// writePayloads writes the rows of an episode's payloads. As with a long row, few bytes are in the entry itself.
func writePayloads(s Store, a Address, e history.ExecutionID, payloads []history.PayloadRow) {
	size := 0
	for _, row := range payloads {
		size += len(row.Data) + len(rows.Path(a)) + len(e)
	}
	to := s
	if size > rows.UnsplitBytes {
		key := payloadKey(a, e, payloadID(payloads[0].ID))
		marker := rows.UnfinishedKey(a.Partition, key[:len(key)-episodeShift/8])
		s.WriteAhead(marker, []byte{rows.Version, rows.Flags})
		defer s.Delete(marker)
		to = allAhead{s}
	}
	for _, row := range payloads {
		rows.SetShared(to, payloadKey(a, e, payloadID(row.ID)), row.Data)
	}
}
