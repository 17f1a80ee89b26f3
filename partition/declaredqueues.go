package partition

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Each partition has a row for each orchestrator that is known to declare a queue. The row only serves the order of the
// starts: the first turn of a run decides on its queue, and corrects a row that is missing or wrong.

// NamedOrchestrator is an orchestrator of a task hub, in all versions.
type NamedOrchestrator struct {
	Hub  history.TaskHub
	Name string
}

func (o NamedOrchestrator) key(partition uint32) []byte {
	key := rows.TableKey(partition, rows.TableDeclaredQueues, len(o.Hub)+1+len(o.Name))
	return append(append(append(key, o.Hub...), 0), o.Name...)
}

// SetDeclaredQueue writes the row of an orchestrator, or deletes it if the queue is empty.
func SetDeclaredQueue(s Store, partition uint32, o NamedOrchestrator, queue string) {
	if queue == "" {
		s.Delete(o.key(partition))
		return
	}
	c := pack.NewRecord(8+len(queue), 1)
	pack.Text(c, &queue)
	s.Set(o.key(partition), c.W.Bytes())
}

// ReadDeclaredQueues returns all rows of a partition. The map is not nil.
func ReadDeclaredQueues(r Reader, partition uint32) (map[NamedOrchestrator]string, error) {
	all := make(map[NamedOrchestrator]string)
	from, to := TableRange(partition, rows.TableDeclaredQueues)
	return all, Scan(r, from, to, func(key, value []byte) (bool, error) {
		o, queue, err := decodeDeclaredQueue(key, value)
		all[o] = queue
		return true, err
	})
}

// decodeDeclaredQueue reads a row. With a nil value, it reads only the key.
func decodeDeclaredQueue(key, value []byte) (_ NamedOrchestrator, queue string, _ error) {
	hub, name, err := rows.CutText(key[rows.TableHeader:])
	if err == nil && value != nil {
		c := pack.OpenRecord(value)
		pack.Text(c, &queue)
		err = c.Close()
	}
	if err != nil {
		err = fmt.Errorf("decode the queue of an orchestrator: %w", err)
	}
	return NamedOrchestrator{history.TaskHub(hub), string(name)}, queue, err
}

func describeDeclaredQueue(key, value []byte) (string, error) {
	o, queue, err := decodeDeclaredQueue(key, value)
	text := fmt.Sprintf("%s %s/%s", rows.TableDeclaredQueues, o.Hub, o.Name)
	if value != nil {
		text += fmt.Sprintf(": queue=%q", queue)
	}
	return text, err
}

func (c *checker) checkDeclaredQueues(r Reader) error {
	all, err := ReadDeclaredQueues(r, c.partition)
	invalid := 0
	for _, queue := range all {
		if history.ValidateQueueName(queue) != nil {
			invalid++
		}
	}
	if invalid > 0 {
		c.bad("%d orchestrators have a queue with an invalid name", invalid)
	}
	return err
}
