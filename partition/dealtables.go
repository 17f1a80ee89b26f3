package partition

import (
	"encoding/binary"
	"errors"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/purged"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// dealing says how the rows of a table get into other partitions.
type dealing struct {
	// slot returns the slot to which a row belongs. Without deal, the row follows it, and its value stays as it is.
	slot func(key []byte) (history.Slot, error)
	// deal takes the rows for which that is not enough.
	deal func(d *Dealer, key, value []byte) error
	// gather is set if the rows on the piles are not yet those of the new partition.
	gather func(*Gatherer) tableGatherer
}

// dealingOf must know every table. A row can simply follow its slot only if it has nothing of its partition in it:
// no number of a partition or a lane, no count over several instances, and no place in an order that they share.
//
// Fences and times can stay. Each new partition begins above the epochs of all old ones, and with the latest clock of
// those from which it gets slots.
func dealingOf(t Table) dealing {
	switch t {
	case TableHistory, TableInbox, TableActivities, TableProgress, TableKept, TableTimersOf, TableCustomStatus,
		TableChildren, TableFormer, TableEntityStates, TableCalls, TableSections, TableSignals, TableReady,
		TableStreams, TableStreamItems, TableStreamWriters,
		TableQueues, TableQueueKeys, TableTickets, TableQueueOrder, TableQueueTurns, rows.TableQueueFloors, rows.TableQueueBookings, rows.TableQueueArrivals, // under the slot of the queue's name
		TableLimiters, TableLimiterKeys, TablePurged:
		return dealing{slot: slotAtFront}
	case TableTimers:
		return dealing{slot: slotOfTimer}
	case TableReceipts:
		return dealing{slot: slotOfReceipt}
	case rows.TablePurgedHashes:
		return dealing{slot: purged.SlotOf}
	case rows.TableBlobPieces:
		return dealing{slot: slotOfBlob}
	case TableUpdates:
		return dealing{slot: slotOfRequest}
	case TableEntities:
		return dealing{slot: slotOfEntity}
	case TableEnded:
		return dealing{slot: slotOfEnded}
	case TableIndex:
		return dealing{slot: slotOfIndexed}
	case TableParked: // the name of a full lane is out of date, but a new leader tries all that wait for room again
		return dealing{slot: slotOfParked}

	case TableMeta:
		return dealing{deal: (*Dealer).copyToHeirs, gather: joinWith(joinMeta)}
	case rows.TableDeclaredQueues, rows.TableBlobMarks:
		return dealing{deal: (*Dealer).copyToHeirs, gather: joinWith(keepFirst)}
	case TableAnswers:
		return dealing{slot: slotOfRequest, deal: (*Dealer).dealAnswer, gather: joinWith(keepFirst)}
	case rows.TableReplies:
		return dealing{slot: slotOfReceipt, deal: (*Dealer).dealReply, gather: joinWith(joinReplyCounts)}
	case TableUnfinished:
		return dealing{deal: (*Dealer).dealMarker}
	case rows.TableDropped:
		return dealing{slot: slotOfEntity}
	case TableFailedSignals:
		return dealing{slot: slotOfFailed, deal: (*Dealer).dealFailed, gather: joinWith(joinFailedLogs)}

	case TableInstances:
		return dealing{slot: slotAtFront, deal: (*Dealer).dealRecord}
	case TableListed:
		return dealing{slot: slotOfListed, deal: (*Dealer).dealListed}
	case TableWaits:
		return dealing{slot: slotOfWait, deal: (*Dealer).dealListed}
	case rows.TableGenerations:
		return dealing{slot: slotAtFront, deal: (*Dealer).dealGeneration}
	case rows.TableBlobs:
		return dealing{slot: slotOfBlob, deal: (*Dealer).dealBlob}
	case TableTallies: // counted anew from the five tables above
		return dealing{deal: dropRow, gather: joinWith(joinTallies)}

	case TableOutbox:
		return dealing{deal: (*Dealer).dealMessage, gather: gatherOutbox}
	case TableLanes, TableRestored: // written anew, with the outbox and by the restore
		return dealing{deal: dropRow}
	}
	return dealing{}
}

func dropRow(*Dealer, []byte, []byte) error { return nil }

// slotBehind reads a slot that stands some bytes behind the table.
func slotBehind(key []byte, bytes int) (history.Slot, error) {
	if len(key) < rows.TableHeader+bytes+2 {
		return 0, rows.ErrShortKey
	}
	return history.Slot(binary.BigEndian.Uint16(key[rows.TableHeader+bytes:])), nil
}

func slotAtFront(key []byte) (history.Slot, error)   { return slotBehind(key, 0) }
func slotOfTimer(key []byte) (history.Slot, error)   { return slotBehind(key, timeBytes) }
func slotOfReceipt(key []byte) (history.Slot, error) { return slotBehind(key, dayBytes) }

func slotOfRequest(key []byte) (history.Slot, error) {
	a, _, _, err := parseRequestKey(key)
	return history.SlotOf(a.Hub, a.ID), err
}

func slotOfEntity(key []byte) (history.Slot, error) {
	a, err := parseEntityKey(key)
	return history.SlotOf(a.Hub, a.ID), err
}

func slotOfParked(key []byte) (history.Slot, error) {
	a, _, err := ParseParkedKey(key)
	return history.SlotOf(a.Hub, a.ID), err
}

func slotOfListed(key []byte) (history.Slot, error) {
	l, p, err := ParseListKey(key)
	return history.SlotOf(l.Hub, p.ID), err
}

func slotOfWait(key []byte) (history.Slot, error) {
	hub, _, p, err := ParseWaitKey(key)
	return history.SlotOf(hub, p.ID), err
}

func slotOfEnded(key []byte) (history.Slot, error) {
	hub, rest, err := rows.CutText(key[rows.TableHeader:])
	if err != nil || len(rest) < timeBytes {
		return 0, rows.ErrShortKey
	}
	id, _, err := rows.CutText(rest[timeBytes:])
	return history.SlotOf(history.TaskHub(hub), history.InstanceID(id)), err
}

// joinMeta takes the later clock, so that time runs backward for no instance. The leader counts the rows again.
func joinMeta(a, b []byte) ([]byte, error) {
	m, err := DecodeMeta(a)
	if err != nil {
		return nil, err
	}
	other, err := DecodeMeta(b)
	if other.Clock.After(m.Clock) {
		m.Clock = other.Clock
	}
	m.Cut, m.Counts, m.Listed = max(m.Cut, other.Cut), nil, m.Listed && other.Listed
	m.Indexing, m.IndexedSlots = m.Indexing || other.Indexing, min(m.IndexedSlots, other.IndexedSlots)
	return m.Encode(), err
}

// dealAnswer gives the answer to a purge to every heir, because it does not name its instance.
func (d *Dealer) dealAnswer(key, value []byte) error {
	a, _, _, err := parseRequestKey(key)
	switch {
	case err != nil:
		return err
	case a.Hub == "" && a.ID == "":
		return d.copyToHeirs(key, value)
	}
	_, err = d.move(key, value)
	return err
}

// keepFirst joins the answers to two purges with the same identity. One partition would have had only one, too.
func keepFirst(a, _ []byte) ([]byte, error) { return a, nil }

// dealReply gives the count of a day to every heir. It is then too high, until the day is over.
func (d *Dealer) dealReply(key, value []byte) error {
	if len(key) == rows.TableHeader+dayBytes {
		return d.copyToHeirs(key, value)
	}
	_, err := d.move(key, value)
	return err
}

func joinReplyCounts(a, b []byte) ([]byte, error) {
	x, err1 := decodeKeptReply(a)
	y, err2 := decodeKeptReply(b)
	return keptReply{bytes: x.bytes + y.bytes}.encode(), errors.Join(err1, err2)
}

// dealMarker lets the marker of an unfinished row follow the pieces, which the new leader then deletes.
func (d *Dealer) dealMarker(key, value []byte) error {
	if len(key) == rows.TableHeader {
		return rows.ErrShortKey
	}
	row := append(binary.BigEndian.AppendUint32(nil, d.partition), key[rows.TableHeader:]...)
	if TableOf(row) == TableOutbox { // only whole messages are dealt out
		return nil
	}
	to, err := d.heirOfRow(row)
	if err != nil {
		return err
	}
	return d.pile.Append(to, d.keyIn(to, key), value)
}
