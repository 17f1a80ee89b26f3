package outbox

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/client"
)

const (
	// pageRows is how many rows a search reads at once, and how far it looks for a neighbour in a lane.
	pageRows = 256
	// sweepRest is how long sweeps pause for each row that the last one has read in vain.
	sweepRest = time.Millisecond
	// maxNext bounds the successors, and the retries, that a relay remembers. A sweep finds the others.
	maxNext = 4096
	// maxBlockers bounds the lanes whose first row a relay remembers.
	maxBlockers = 1 << 16
)

// A lane is the starts with one task hub, queue and key. The table has no column for it, so it begins the receipt.
const lane, inLane = `substr(receipt, 1, 25)`, `receipt LIKE '+%'`

func newReceipt(p client.Prepared) string {
	queue, key := p.Queue()
	if queue == "" {
		return rand.Text()
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%s", p.TaskHub, queue, key))
	return fmt.Sprintf("+%x%s", sum[:12], rand.Text())
}

// search finds rows that wait for no other. It looks at new rows, at the successors of delivered ones, and at retries.
// Sweeps through the whole table find the rest: rows that another relay has left, or that were committed late.
// Only [session.ready] decides about the order.
type search struct {
	kind          string
	asked         bool // by a poll or by Wake
	recent, sweep walk
	nextSweep     time.Time
	next          []int64 // successors that are yet to be checked
	found         []int64
}

// retry is a row at which this relay has failed, and when it is due again.
type retry struct {
	id int64
	at time.Time
}

// walk is a range of IDs that is yet to be read. Its end is fixed, so that a steady flow of rows cannot prolong it.
type walk struct {
	after, last int64
	inVain      int // rows
}

func (w walk) open() bool { return w.after < w.last }

func (f *search) unfinished() bool {
	return f.asked || len(f.next) > 0 || f.recent.open() || f.sweep.open()
}

// advance finds rows, and notes the successors of rows that are about to go. It looks only when all rows that it
// has found are taken, so each instance gets its turn.
func (f *search) advance(s session, gone []int64) error {
	if len(f.found) == 0 {
		if err := f.look(s); err != nil {
			return err
		}
	}
	next, err := s.idsAmong(gone, `SELECT id FROM (
		SELECT (`+s.firstOfInstance(`o.id > r.id`, 1)+`) AS id FROM {rows} r WHERE id {ids}
		UNION ALL SELECT `+s.neighbour(">", "ASC")+` FROM {rows} r WHERE id {ids} AND `+inLane+`) n WHERE id IS NOT NULL`)
	f.next = append(f.next, next[:min(len(next), maxNext-len(f.next))]...)
	return err
}

func (f *search) look(s session) (err error) {
	if f.asked {
		last, err := s.ids(`SELECT COALESCE((SELECT id FROM {rows} WHERE ` + s.span(0, "0", lastID) + ` ORDER BY refused DESC, id DESC LIMIT 1), 0)`)
		if err != nil {
			return err
		}
		end := last[0]
		if f.kind == untried {
			if !f.recent.open() { // transactions do not commit in the order of their IDs
				back, err := s.ids(`SELECT COALESCE((SELECT id FROM {rows} WHERE `+s.span(0, "0", "$1")+`
					ORDER BY refused DESC, id DESC LIMIT 1 OFFSET $2), 0)`, f.recent.after, pageRows/2)
				if err != nil {
					return err
				}
				f.recent.after = back[0]
			}
			f.recent.last, end = end, f.recent.after
		} else {
			now := s.now()
			s.retries = slices.DeleteFunc(s.retries, func(r retry) bool {
				due := !r.at.After(now)
				if due {
					f.next = append(f.next, r.id)
				}
				return due
			})
		}
		if f.asked = false; !f.sweep.open() && !time.Now().Before(f.nextSweep) {
			f.sweep = walk{last: end}
		}
	}
	if f.found, err = s.ready(f.next, "TRUE"); err != nil {
		return err
	}
	f.next = nil
	for _, w := range []*walk{&f.recent, &f.sweep} {
		if !w.open() {
			continue
		}
		page, err := s.ids(`SELECT id FROM {rows} WHERE `+s.span(0, "$1", "$2")+` ORDER BY refused, id LIMIT $3`, w.after, w.last, pageRows)
		if err != nil {
			return err
		}
		ready, err := s.ready(page, f.kind)
		if err != nil {
			return err
		}
		f.found, w.after = append(f.found, ready...), w.last
		if len(page) == pageRows {
			w.after = page[pageRows-1]
		}
		const readsPerFind = 16 // so many cost less than the delivery
		if w.inVain += len(page) - readsPerFind*len(ready); w == &f.sweep {
			f.nextSweep = time.Now().Add(min(time.Duration(w.inVain)*sweepRest, longestPause))
		}
	}
	return nil
}

// ready returns those of the rows that are of a kind, due, and the first of their instance and of their lane. That
// stays true: a row with a lower ID that appears later is from a concurrent transaction, or from [Outbox.Retry].
func (s session) ready(ids []int64, kind string) ([]int64, error) {
	from := ` FROM {rows} r WHERE id {ids} AND ` + kind + ` AND ` + isDue + ` AND id = (` + s.firstOfInstance("TRUE", 1) + `)`
	if s.indexed {
		return s.idsAmong(ids, `SELECT id`+from+` AND (NOT `+inLane+` OR `+s.neighbour("<", "DESC")+` IS NULL)`, s.now().UnixMilli())
	}
	var plain []int64
	starts := firstOfLane{}
	err := s.among(ids, func(rows *sql.Rows) error {
		var id int64
		var lane sql.NullString
		err := rows.Scan(&id, &lane)
		if lane.Valid {
			starts[lane.String] = min(cmp.Or(starts[lane.String], id), id)
		} else {
			plain = append(plain, id)
		}
		return err
	}, `SELECT id, CASE WHEN `+inLane+` THEN `+lane+` END`+from, s.now().UnixMilli())
	if err != nil {
		return nil, err
	}
	first, err := s.unblocked(starts)
	return append(plain, first...), err
}

// firstOfLane has the ID of a row for each lane.
type firstOfLane map[string]int64

// unblocked returns those of the starts that are the first of their lanes, without the index. To know that, it must
// read all older rows. So it remembers what blocks a lane, and reads them again only when that row has gone.
func (s session) unblocked(starts firstOfLane) (first []int64, _ error) {
	var known []int64
	for lane, id := range starts {
		if blocker, ok := s.blockers[lane]; ok && blocker < id {
			known = append(known, blocker)
		}
	}
	err := s.among(known, func(rows *sql.Rows) error {
		var lane string
		err := rows.Scan(&lane)
		delete(starts, lane)
		return err
	}, `SELECT `+lane+` FROM {rows} WHERE id {ids} AND `+isWaiting)
	if err != nil || len(starts) == 0 {
		return nil, err
	}
	if len(s.blockers) > maxBlockers {
		clear(s.blockers)
	}
	ids := slices.Collect(maps.Values(starts))
	// IS TRUE makes PostgreSQL hash the lanes. A join could read the table once for each of them.
	err = s.among(ids, func(rows *sql.Rows) error {
		var id int64
		var lane string
		err := rows.Scan(&id, &lane)
		if s.blockers[lane] = id; starts[lane] == id {
			first = append(first, id)
		}
		return err
	}, `SELECT MIN(id), `+lane+` FROM {rows} WHERE `+s.span(0, "0", "$1")+`
		AND (`+lane+` IN (SELECT `+lane+` FROM {rows} WHERE id {ids})) IS TRUE GROUP BY `+lane, slices.Max(ids))
	return first, err
}

// firstOfInstance returns a query for the first n waiting rows o of the instance of the row r that meet a condition.
func (b *Outbox) firstOfInstance(condition string, n int) string {
	same := `o.instance = r.instance`
	if b.dialect == PostgreSQL { // it may serve the equality by walking through all rows in the order of their IDs
		same = `o.instance BETWEEN r.instance AND r.instance`
	}
	return fmt.Sprintf(`SELECT o.id FROM {rows} o WHERE o.task_hub = r.task_hub AND %s AND o.refused = 0 AND %s
		ORDER BY o.instance, o.id LIMIT %d`, same, condition, n)
}

// neighbour returns an expression for the nearest row in the lane of the row r, on one side. Without the index, it
// looks only within a page.
func (s session) neighbour(side, order string) string {
	const own = `substr(r.receipt, 1, 25)`
	if s.indexed { // for the two forms, see [Outbox.firstOfInstance]
		_, table := s.splitTable()
		return fmt.Sprintf(`(SELECT id FROM {rows} o %s WHERE refused = 0 AND %s AND id %s r.id AND %s %s id %s LIMIT 1)`,
			s.either(``, `INDEXED BY "`+table+`_lanes"`), inLane, side, lane,
			s.either(`BETWEEN `+own+` AND `+own+` ORDER BY `+lane+` `+order+`,`, `= `+own+` ORDER BY`), order)
	}
	near := s.span(0, "r.id", lastID)
	if side == "<" {
		near = s.span(0, "0", "r.id - 1")
	}
	return fmt.Sprintf(`(SELECT id FROM (SELECT id, receipt FROM {rows} WHERE %s ORDER BY refused %s, id %[2]s LIMIT %d) o
		WHERE %s = %s LIMIT 1)`, near, order, pageRows, lane, own)
}
