package partition

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/limiters"
	"github.com/reprise-run/reprise/partition/internal/purged"
	"github.com/reprise-run/reprise/partition/internal/queues"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Describe returns one line about a row for people: its key and what its value means. Events
// follow on lines of their own. With a nil value it describes the key alone.
func Describe(key, value []byte) string {
	text, err := describe(key, value)
	if err != nil {
		return fmt.Sprintf("%q: %v", key, err)
	}
	return text
}

func describe(key, value []byte) (string, error) {
	if len(key) < rows.TableHeader {
		return "", rows.ErrShortKey
	}
	switch t := Table(key[rows.TableHeader-1]); t {
	case TableMeta:
		return describeMeta(value)
	case TableTimers:
		return rows.DescribeTimer(key)
	case TableParked:
		return describeParked(key, value)
	case TableAnswers:
		return describeAnswer(key, value)
	case rows.TableReplies:
		return describeKeptReply(key, value)
	case TableReceipts:
		return describeReceipt(key, value)
	case TableUpdates:
		return describeUpdate(key, value)
	case TableOutbox:
		return describeOutboxRow(key, value)
	case TableLanes:
		return describeLane(key, value)
	case TableEntities:
		a, err := parseEntityKey(key)
		return fmt.Sprintf("entities %s", a), err
	case TableListed:
		return describeList(key, value)
	case TableWaits:
		return describeWait(key)
	case TableEnded:
		return describeEnded(key)
	case TableIndex:
		return describeIndexed(key)
	case TableTallies:
		return describeTally(key, value)
	case TablePurged:
		return describePurged(key, value)
	case rows.TablePurgedHashes:
		return purged.Describe(key, value)
	case rows.TableGenerations:
		return describeGeneration(key, value)
	case rows.TableBlobs, rows.TableBlobPieces:
		return describeBlobRow(key, value)
	case rows.TableBlobMarks:
		return describeBlobMark(key)
	case rows.TableDropped:
		return describeDropped(key, value)
	case TableFailedSignals:
		return describeFailed(key, value)
	case TableQueues, TableQueueKeys, TableTickets, TableQueueOrder, TableQueueTurns, rows.TableQueueFloors, rows.TableQueueBookings, rows.TableQueueArrivals:
		return queues.Describe(key, value)
	case rows.TableDeclaredQueues:
		return describeDeclaredQueue(key, value)
	case TableStreams, TableStreamItems, TableStreamWriters:
		return describeStreamRow(t, key, value)
	case TableLimiters:
		return limiters.Describe(key, value)
	case TableLimiterKeys:
		return limiters.DescribeKey(key, value)
	case TableUnfinished:
		return fmt.Sprintf("unfinished %q", key[rows.TableHeader:]), nil
	case TableRestored:
		at, err := decodeDue(value)
		return "restored " + rows.ClockText(at), err
	default:
		return describeInstanceRow(t, key, value)
	}
}

func describeMeta(value []byte) (string, error) {
	m, err := DecodeMeta(value)
	text := "meta clock=" + rows.ClockText(m.Clock)
	if m.Cut != 0 {
		text += fmt.Sprintf(" cut=%d", m.Cut)
	}
	if m.Freeze.Since != 0 {
		text += fmt.Sprintf(" freeze=%d since=%d", m.Freeze.Stage, m.Freeze.Since)
	}
	if m.Counts != nil {
		text += fmt.Sprintf(" timers=%d parked=%d", m.Counts.Timers, m.Counts.Parked)
	}
	return text, err
}

func describeLane(key, value []byte) (string, error) {
	if len(key) != rows.TableHeader+5 {
		return "", fmt.Errorf("key has %d bytes, not %d", len(key), rows.TableHeader+5)
	}
	direction, label := "to", "next"
	if key[rows.TableHeader] == inward {
		direction, label = "from", "received"
	}
	n, err := decodeLane(value)
	return fmt.Sprintf("lanes %s %d: %s=%d", direction, binary.BigEndian.Uint32(key[rows.TableHeader+1:]), label, n), err
}

func describeOutboxRow(key, value []byte) (string, error) {
	if len(key) != rows.TableHeader+14 {
		return "", fmt.Errorf("key has %d bytes, not %d", len(key), rows.TableHeader+14)
	}
	text := fmt.Sprintf("outbox to %d number", binary.BigEndian.Uint32(key[rows.TableHeader:]))
	text, data, err := describeLongRow(text, key[rows.TableHeader+4:], value)
	if data == nil || err != nil {
		return text, err
	}
	m, err := DecodeOutboxMessage(data)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s: %s/%s to %s %s: %s", text, m.Hub, m.From, m.To, m.ToExecution, history.Describe(m.Event)), nil
}

func describeParked(key, value []byte) (string, error) {
	a, p, err := ParseParkedKey(key)
	if err != nil {
		return "", err
	}
	if p.Version != "" {
		p.Name += "@" + p.Version
	}
	text := fmt.Sprintf("parked %s %s %s", p.Cause, p.Name, a)
	tried, err := DecodeTried(value)
	if len(tried) > 0 {
		text += fmt.Sprintf(" tried=%q", tried)
	}
	return text, err
}

func describeAnswer(key, value []byte) (string, error) {
	a, sent, request, err := parseRequestKey(key)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("answers %s %s %s", rows.ClockText(sent), a, request)
	if value == nil {
		return text, nil
	}
	answer, err := decodeAnswer(value)
	if err != nil {
		return "", err
	}
	if answer.Purged > 0 {
		return fmt.Sprintf("%s: purged=%d", text, answer.Purged), nil
	}
	return fmt.Sprintf("%s: code=%d execution=%s started=%t", text, answer.Code, answer.Execution, answer.Started), nil
}

func describeUpdate(key, value []byte) (string, error) {
	a, sent, request, reply, err := parseUpdateKey(key)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("updates %s %s %s", rows.ClockText(sent), a, request)
	switch {
	case len(reply) > 0:
		return describeReply(text, reply, value)
	case value == nil:
		return text, nil
	}
	u, err := decodeUpdate(value)
	if err != nil {
		return "", err
	}
	switch {
	case u.Refused:
		text += " refused"
	case u.Done:
		text += " done"
	default:
		text += " accepted"
	}
	return text + " instance=" + string(u.FirstExecution), nil
}

func describeReply(text string, piece, value []byte) (string, error) {
	text += " reply"
	if len(piece) != 3 || piece[1] != 0 || piece[2] != 0 {
		return text + fmt.Sprintf(" piece %x", piece[1:]), nil
	}
	if len(value) < rows.PieceHeader {
		return text, nil
	}
	u, err := decodeReply(value[rows.PieceHeader:])
	if err != nil {
		return fmt.Sprintf("%s, %d bytes", text, len(value)), nil // one of several pieces
	}
	return text + "\n    " + history.Describe(history.Event{ID: history.NoID, Body: u}), nil
}

// describeInstanceRow describes a row of a table whose keys begin with the instance.
func describeInstanceRow(t Table, key, value []byte) (string, error) {
	a, rest, err := ParseAddress(key)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("%s %s", t, a)
	if t == TableActivities && len(rest) == 0 {
		l, err := decodeLone(value)
		if err != nil || value == nil {
			return text + " lone", err
		}
		return fmt.Sprintf("%s lone #%d: %s", text, l.id, l.describe()), nil
	}
	switch t {
	case TableHistory:
		execution, number, err := rows.CutText(rest)
		if err != nil {
			return "", err
		}
		if len(number) == 10 && number[0] >= payloadBit>>56 {
			return describePayloadRow(text+" "+execution, number, value), nil
		}
		return describeEvents(text+" "+execution, number, value)
	case TableInbox:
		return describeEvents(text, fromMiddle(rest), value)
	case TableSignals:
		if len(rest) != 6 {
			return "", fmt.Errorf("key ends with %d bytes, not 6", len(rest))
		}
		return describeEvents(text, append(make([]byte, 4, 10), rest...), value)
	case TableEntityStates:
		return describeState(text, rest, value)
	case TableActivities, TableTimersOf, TableChildren, TableFormer, TableProgress, TableCalls, TableSections:
		if len(rest) != 4 {
			return "", fmt.Errorf("key has %d bytes behind the instance", len(rest))
		}
		text += fmt.Sprintf(" #%d", int32(binary.BigEndian.Uint32(rest)))
	case TableKept:
		if len(rest) != 14 && len(rest) != 22 {
			return "", fmt.Errorf("key ends with %d bytes, not 14 or 22", len(rest))
		}
		return describeKept(fmt.Sprintf("%s #%d", text, keptID(rest[:len(rest)-2])), rest[len(rest)-2:], value)
	case TableReady:
		return text, nil
	}
	if value == nil {
		return text, nil
	}
	what, err := describeValue(t, value)
	if err != nil || what == "" {
		return text, err
	}
	return text + ": " + what, nil
}

func describeValue(t Table, value []byte) (string, error) {
	switch t {
	case TableInstances:
		r, err := DecodeRecord(value)
		if err != nil {
			return "", err
		}
		return r.String(), nil
	case TableActivities:
		a, err := DecodeActivity(value)
		if err != nil {
			return "", err
		}
		return a.describe(), nil
	case TableProgress:
		progress, err := decodeProgress(value)
		return string(progress), err
	case TableTimersOf:
		due, err := decodeDue(value)
		return rows.ClockText(due), err
	case TableChildren, TableFormer:
		c, err := decodeChild(value)
		l := line{}
		l.add("%s %s %s", c.Name, c.Instance, c.Execution)
		l.flag("ending", c.Ending)
		l.flag("held", c.HeldIn != 0)
		return l.String(), err
	case TableCalls:
		c, err := decodeCall(value)
		l := line{}
		l.add("%s of %s", c.Operation, c.Target)
		l.flag("held", c.HeldIn != 0)
		return l.String(), err
	case TableSections:
		x, err := decodeSection(value)
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("%q locked=%d", x.LockSet, x.Acquired), nil
	case TableCustomStatus:
		return string(value[min(rows.PieceHeader, len(value)):]), nil
	}
	return "", nil
}

// describeKept describes a decision from before an instance was rewound.
func describeKept(text string, piece, value []byte) (string, error) {
	if value == nil || binary.BigEndian.Uint16(piece) > 0 || binary.BigEndian.Uint16(value[2:]) > 1 {
		return text, nil
	}
	k, err := decodeKept(value[rows.PieceHeader:])
	switch {
	case err != nil:
		return "", err
	case k.Item != nil:
		return text + " item of " + k.Item.Stream + ": " + history.Shorten(string(k.Input), 40), nil
	case k.TaskKey != "":
		return text + " key=" + k.TaskKey, nil
	case len(k.Outcome) == 0:
		return text, nil
	}
	events, err := history.DecodeEvents(k.Outcome)
	for _, e := range events {
		text += ": " + history.Describe(e)
	}
	return text, err
}

// describeEvents describes a row that contains events.
func describeEvents(text string, number, value []byte) (string, error) {
	value, err := rows.Unpack(value)
	if err != nil {
		return "", err
	}
	text, data, err := describeLongRow(text, number, value)
	if data == nil || err != nil {
		return text, err
	}
	row, err := decodeEpisodeRow(data)
	if err != nil {
		return "", err
	}
	lines := []string{text}
	for _, e := range row.events {
		lines = append(lines, "    "+history.Describe(e))
	}
	for _, ref := range row.refs {
		lines[1+ref.event] += fmt.Sprintf(" [%s, %d bytes]", ref.id, ref.size)
	}
	return strings.Join(lines, "\n"), nil
}

// describePayloadRow describes a piece of the row of a large payload.
func describePayloadRow(text string, number, value []byte) string {
	id, piece := payloadID(binary.BigEndian.Uint64(number)), binary.BigEndian.Uint16(number[8:])
	if text += " " + id.String(); piece > 0 {
		text += fmt.Sprintf(" piece %d", piece)
	}
	if len(value) < rows.PieceHeader {
		return text
	}
	text += fmt.Sprintf(": %d bytes", len(value)-rows.PieceHeader)
	if id.isDiff() && piece == 0 && len(value) >= rows.PieceHeader+8 {
		text += ", differs from " + payloadID(binary.BigEndian.Uint64(value[rows.PieceHeader:])).String()
	}
	return text
}

// describeLongRow describes a row that may be split in pieces. It returns the data of a row that
// is not split.
func describeLongRow(text string, number, value []byte) (_ string, data []byte, err error) {
	text, err = describeNumber(text, number)
	if err != nil || len(value) < rows.PieceHeader {
		return text, nil, err
	}
	if pieces := binary.BigEndian.Uint16(value[2:]); pieces > 1 {
		return fmt.Sprintf("%s: one of %d pieces, %d bytes", text, pieces, len(value)-rows.PieceHeader), nil, nil
	}
	return text, value[rows.PieceHeader:], nil
}

// describeNumber describes the end of the key of a row that may be split: its number and that of
// the piece.
func describeNumber(text string, number []byte) (string, error) {
	if len(number) != 10 {
		return "", fmt.Errorf("key ends with %d bytes, not 10", len(number))
	}
	text += fmt.Sprintf(" %d", int64(binary.BigEndian.Uint64(number)))
	if n := binary.BigEndian.Uint16(number[8:]); n > 0 {
		text += fmt.Sprintf(" piece %d", n)
	}
	return text, nil
}

// fromMiddle returns the end of an inbox key with its number relative to middleNumber.
func fromMiddle(number []byte) []byte {
	if len(number) < 8 || binary.BigEndian.Uint64(number) < middleNumber/2 {
		return number
	}
	relative := binary.BigEndian.AppendUint64(nil, binary.BigEndian.Uint64(number)-middleNumber)
	return append(relative, number[8:]...)
}

func describeState(text string, number, value []byte) (string, error) {
	const shown = 64
	text, err := describeNumber(text, number)
	switch {
	case err != nil || len(value) < rows.PieceHeader:
		return text, err
	case len(value) > rows.PieceHeader+shown:
		return fmt.Sprintf("%s: %d bytes", text, len(value)-rows.PieceHeader), nil
	}
	return fmt.Sprintf("%s: %s", text, value[rows.PieceHeader:]), nil
}
