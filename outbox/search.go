package outbox

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/client"
)

const (
	// pageRows is how many rows a search reads at once, and how far it looks for a neighbour in a lane.
	pageRows = 256
	// sweepRest is how long sweeps pause for each row that the last one has read in vain.
	sweepRest = time.Millisecond
	// maxNext bounds the successors that a search remembers. A sweep finds the others.
	maxNext = 4096
)

// A lane is the starts with one task hub, queue and key. The table has no column for it, so it begins the receipt.
const lane, inLane = `substr(receipt, 1, 25)`, `receipt LIKE '+%'`

func newReceipt(p client.Prepared) (id string, hasLane bool) {
	queue, key := p.Queue()
	if queue == "" {
		return rand.Text(), false
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%s", p.TaskHub, queue, key))
	return fmt.Sprintf("+%x%s", sum[:12], rand.Text()), true
}

// search finds rows that wait for no other. It looks at new rows, and at the successors of delivered ones. Sweeps
// through the whole table find the rest: rows that are due again, or were committed long after they got their IDs.
// Only [session.ready] decides about the order.
type search struct {
	kind          string
	asked         bool // by a poll or by Wake
	recent, sweep walk
	nextSweep     time.Time
	next          []int64 // successors that are yet to be checked
	found         []int64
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
		UNION ALL SELECT `+neighbour(">", "ASC")+` FROM {rows} r WHERE id {ids} AND `+inLane+`) n WHERE id IS NOT NULL`)
	f.next = append(f.next, next[:min(len(next), maxNext-len(f.next))]...)
	return err
}

func (f *search) look(s session) (err error) {
	if f.asked {
		last, err := s.ids(`SELECT COALESCE(MAX(id), 0) FROM {rows} WHERE refused = 0`)
		if err != nil {
			return err
		}
		end := last[0]
		if f.kind == untried {
			if !f.recent.open() { // transactions do not commit in the order of their IDs
				f.recent.after = max(min(f.recent.after, end)-pageRows/2, 0)
			}
			f.recent.last, end = end, f.recent.after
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
		page, err := s.ids(`SELECT id FROM {rows} WHERE refused = 0 AND id > $1 AND id <= $2 ORDER BY id LIMIT $3`, w.after, w.last, pageRows)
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
	ids, err := s.idsAmong(ids, `SELECT id FROM {rows} r WHERE id {ids} AND `+kind+` AND `+isDue+`
		AND id = (`+s.firstOfInstance("TRUE", 1)+`) AND (NOT `+inLane+` OR `+neighbour("<", "DESC")+` IS NULL)`, s.now().UnixMilli())
	if err != nil {
		return nil, err
	}
	starts, err := s.idsAmong(ids, `SELECT id FROM {rows} WHERE id {ids} AND `+inLane)
	if err != nil || len(starts) == 0 {
		return ids, err
	}
	// Without an index on the lane, this reads all older rows. So it runs once for the batch.
	first, err := s.idsAmong(starts, `SELECT MIN(id) FROM {rows} WHERE refused = 0 AND id <= $1
		AND `+lane+` IN (SELECT `+lane+` FROM {rows} WHERE id {ids}) GROUP BY `+lane, slices.Max(starts))
	return slices.DeleteFunc(ids, func(id int64) bool { return slices.Contains(starts, id) && !slices.Contains(first, id) }), err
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

// neighbour returns an expression for the nearest row in the lane of the row r, on one side and within a page.
func neighbour(side, order string) string {
	return fmt.Sprintf(`(SELECT id FROM (SELECT id, receipt FROM {rows} WHERE refused = 0 AND id %s r.id ORDER BY id %s LIMIT %d) o
		WHERE %s = substr(r.receipt, 1, 25) LIMIT 1)`, side, order, pageRows, lane)
}
