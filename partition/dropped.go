package partition

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// droppedShown is for how long the overview shows that fields were dropped.
const droppedShown = 24 * time.Hour

// dropped counts the states of one kind of entity from which an older release has dropped fields. Its key is like
// that of the first such entity in the list of entities. A name has one row, or several after a restore.
// Only releases up to 0.6 write these rows.
type dropped struct {
	count       int64
	first, last time.Time
	reason      string
	example     history.InstanceID // the last entity
}

func (d *dropped) fields(c *pack.Codec) {
	pack.Number(c, &d.count)
	c.Time(&d.first)
	c.Time(&d.last)
	pack.Text(c, &d.reason)
	pack.Text(c, &d.example)
}

func droppedPrefix(partition uint32, hub history.TaskHub, id history.InstanceID) []byte {
	return append(rows.TableKey(partition, rows.TableDropped, len(hub)+len(id)+2), string(hub)+"\x00"+string(id)...)
}

// DeleteDropped deletes the rows of a task hub that count dropped fields, and returns their number.
func DeleteDropped(s Store, partition uint32, hub history.TaskHub) (deleted int, err error) {
	prefix := droppedPrefix(partition, hub, "")
	if err := scanDropped(s, prefix, func(Address, dropped) { deleted++ }); err != nil || deleted == 0 {
		return 0, err
	}
	return deleted, rows.DeleteAll(s, prefix, rows.PrefixEnd(prefix))
}

func (f *finder) findDropped() error {
	return scanDropped(f.state, droppedPrefix(f.Partition, f.Hub, ""), func(a Address, d dropped) {
		if name, _ := a.ID.Entity(); f.Now.Sub(d.last) < droppedShown {
			f.found.note(history.Trouble{
				Kind: history.TroubleDropped, Title: fmt.Sprintf("an older release has dropped fields of entity %q", name), Name: "@" + name, Detail: d.reason,
				Count: d.count, Oldest: d.first, Example: d.example, Entities: true, Filter: history.Filter{IDPrefix: history.EntityID(name, "")},
			})
		}
	})
}

func (c *checker) checkDropped(r Reader) error {
	return scanDropped(r, rows.TableKey(c.partition, rows.TableDropped, 0), func(a Address, d dropped) {
		if !a.ID.IsEntity() || d.count < 1 {
			c.bad("%s has %d states with dropped fields", a, d.count)
		}
	})
}

func describeDropped(key, value []byte) (string, error) {
	a, d, err := decodeDropped(key, value)
	return fmt.Sprintf("dropped %s count=%d last=%s %q", a, d.count, rows.ClockText(d.last), d.reason), err
}

func scanDropped(r Reader, prefix []byte, fn func(Address, dropped)) error {
	return Scan(r, prefix, rows.PrefixEnd(prefix), func(key, value []byte) (bool, error) {
		a, d, err := decodeDropped(key, value)
		if err != nil {
			return false, fmt.Errorf("read which fields were dropped: %w", err)
		}
		fn(a, d)
		return true, nil
	})
}

func decodeDropped(key, value []byte) (a Address, d dropped, err error) {
	if a, err = parseEntityKey(key); err != nil || value == nil {
		return a, d, err
	}
	c := pack.OpenRecord(value)
	d.fields(c)
	err = c.Close()
	return a, d, err
}
