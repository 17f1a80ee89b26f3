package partition

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// foundRows are the rows that were found of one instance. The instance need not have a record: rows
// that were left behind without one must be found too.
type foundRows struct {
	addr       Address
	record     *Record
	activities map[int32]*Activity
	progress   map[int32]history.Payload
	timersOf   map[int32]time.Time
	children   map[int32]Child
	former     map[int32]Child
	calls      map[int32]Call
	sections   map[int32]*Section
	timers     map[Timer]bool
	histories  map[history.ExecutionID]int // how many rows of large payloads each has
	kept       int64
	status     bool // there is a custom status
	ready      bool
	parked     []Parked
	// Only entities have these:
	signals map[int32]bool
	states  map[uint64]stateRow // by number
	listed  bool

	violations []Violation

	held         map[int32]bool // decisions that a rewind holds back; true: a step, false: a timer
	leftProgress bool           // see leaveProgress
}

// stateRow is the state of an entity. If the first piece is missing, the row is unfinished.
type stateRow struct {
	first  bool
	pieces int
}

func (in *foundRows) bad(format string, args ...any) {
	in.violations = append(in.violations, Violation{in.addr.String(), fmt.Sprintf(format, args...)})
}

func (c *checker) instance(a Address) *foundRows {
	in := c.instances[rows.Path(a)]
	if in == nil {
		in = &foundRows{
			addr: a, activities: map[int32]*Activity{}, progress: map[int32]history.Payload{}, timersOf: map[int32]time.Time{},
			children: map[int32]Child{}, calls: map[int32]Call{}, sections: map[int32]*Section{}, timers: map[Timer]bool{},
			histories: map[history.ExecutionID]int{}, signals: map[int32]bool{}, states: map[uint64]stateRow{}, former: map[int32]Child{},
		}
		c.instances[rows.Path(a)] = in
	}
	return in
}

// readTables reads all tables with rows of instances.
func (c *checker) readTables(r Reader) error {
	for _, table := range []struct {
		t    Table
		read func(key, value []byte) error
	}{
		{TableInstances, func(key, value []byte) error { return c.readRecord(r, key, value) }},
		{TableHistory, c.readHistory},
		{TableInbox, c.readInbox},
		{TableCustomStatus, c.readStatus},
		{TableKept, c.readKept},
		{TableActivities, func(key, value []byte) error { return c.readActivity(r, key, value) }},
		{TableProgress, rowsOf(c, decodeProgress, func(in *foundRows) map[int32]history.Payload { return in.progress })},
		{TableTimersOf, rowsOf(c, decodeDue, func(in *foundRows) map[int32]time.Time { return in.timersOf })},
		{TableChildren, rowsOf(c, decodeChild, func(in *foundRows) map[int32]Child { return in.children })},
		{TableFormer, rowsOf(c, decodeChild, func(in *foundRows) map[int32]Child { return in.former })},
		{TableCalls, rowsOf(c, decodeCall, func(in *foundRows) map[int32]Call { return in.calls })},
		{TableSections, rowsOf(c, decodeSection, func(in *foundRows) map[int32]*Section { return in.sections })},
		{TableSignals, c.readSignal},
		{TableEntities, c.readListed},
		{TableEntityStates, c.readState},
		{TableTimers, c.readTimer},
		{TableReady, c.readReady},
		{TableParked, c.readParked},
	} {
		from, to := TableRange(c.partition, table.t)
		err := Scan(r, from, to, func(key, value []byte) (bool, error) { return true, table.read(key, value) })
		if err != nil {
			return fmt.Errorf("check table %s: %w", table.t, err)
		}
	}
	return nil
}

// rowsOf returns the function that reads a table with numbered keys.
func rowsOf[T any](c *checker, decode func([]byte) (T, error), mapOf func(*foundRows) map[int32]T) func(key, value []byte) error {
	return func(key, value []byte) error {
		a, id, err := rows.ParseNumberedKey(key)
		if err != nil {
			return err
		}
		mapOf(c.instance(a))[id], err = decode(value)
		return err
	}
}

func (c *checker) readRecord(r Reader, key, value []byte) error {
	a, _, err := ParseAddress(key)
	if err != nil {
		return err
	}
	in := c.instance(a)
	if in.record, err = DecodeRecord(value); err != nil {
		return err
	}
	return catchUp(r, a, in.record)
}

func (c *checker) readActivity(r Reader, key, value []byte) error {
	a, id, activity, err := ActivityOfRow(r, key, value)
	if err != nil {
		return err
	}
	in := c.instance(a)
	if in.activities[id] != nil {
		in.bad("activity %d has two rows", id)
	}
	in.activities[id] = activity
	return nil
}

// Of rows that may be split, only the first piece counts here. See checkPieces for the others.

func (c *checker) readHistory(key, _ []byte) error {
	a, rest, err := ParseAddress(key)
	if err != nil || !firstPiece(key) {
		return err
	}
	if all := key[:len(key)-8-2]; c.unfinished[string(all[rows.TableHeader-1:])] { // of a fork without a record
		return nil
	}
	if c.unfinished[string(key[rows.TableHeader-1:len(key)-episodeShift/8-2])] { // a payload of an episode without a row
		return nil
	}
	execution, number, err := rows.CutText(rest)
	if err != nil {
		return err
	}
	payloads := 0
	if len(number) == 10 && number[0] >= payloadBit>>56 {
		payloads = 1
	}
	c.instance(a).histories[history.ExecutionID(execution)] += payloads
	return nil
}

func (c *checker) readInbox(key, _ []byte) error {
	a, _, err := ParseAddress(key)
	if err == nil && firstPiece(key) {
		c.instance(a)
	}
	return err
}

func (c *checker) readStatus(key, _ []byte) error {
	a, _, err := ParseAddress(key)
	if err == nil {
		c.instance(a).status = true
	}
	return err
}

func (c *checker) readKept(key, _ []byte) error {
	a, _, err := ParseAddress(key)
	if err == nil && firstPiece(key) {
		in := c.instance(a)
		in.kept++
		if step := bytes.HasPrefix(key, rows.KeptPrefix(a, heldGroup)); step || bytes.HasPrefix(key, rows.KeptPrefix(a, stoppedGroup)) {
			if in.held == nil {
				in.held = make(map[int32]bool)
			}
			in.held[keptID(key[:len(key)-2])] = step
		}
		in.leftProgress = in.leftProgress || bytes.HasPrefix(key, keptProgressKey(a, ""))
	}
	return err
}

func (c *checker) readSignal(key, _ []byte) error {
	a, rest, err := ParseAddress(key)
	if err == nil && firstPiece(key) {
		c.instance(a).signals[int32(binary.BigEndian.Uint32(rest))] = true
	}
	return err
}

func (c *checker) readListed(key, _ []byte) error {
	a, err := parseEntityKey(key)
	if err == nil {
		c.instance(a).listed = true
	}
	return err
}

func (c *checker) readState(key, _ []byte) error {
	a, rest, err := ParseAddress(key)
	first := err == nil && firstPiece(key)
	if first || err == nil && c.instances[rows.Path(a)] != nil {
		number, states := binary.BigEndian.Uint64(rest), c.instance(a).states
		row := states[number]
		row.pieces++
		row.first = row.first || first
		states[number] = row
	}
	return err
}

func (c *checker) readTimer(key, _ []byte) error {
	t, err := ParseTimer(key)
	if t.Kind == QueueTimer {
		c.queueGraces++
	} else if err == nil {
		c.instance(t.Address).timers[t] = true
	}
	return err
}

func (c *checker) readReady(key, _ []byte) error {
	a, _, err := ParseAddress(key)
	if err == nil {
		c.instance(a).ready = true
	}
	return err
}

func (c *checker) readParked(key, _ []byte) error {
	a, p, err := ParseParkedKey(key)
	if err == nil {
		in := c.instance(a)
		in.parked = append(in.parked, p)
	}
	return err
}

func firstPiece(key []byte) bool { return binary.BigEndian.Uint16(key[len(key)-2:]) == 0 }
