package partition

import (
	"encoding/binary"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The entities of a task hub are listed by the order of their IDs, which the keys of their
// other rows do not have.

// entityPrefix begins the keys of the list of entities of a task hub.
func entityPrefix(partition uint32, hub history.TaskHub, extra int) []byte {
	key := rows.TableKey(partition, TableEntities, len(hub)+1+extra)
	key = append(key, hub...)
	return append(key, 0)
}

func entityKey(a Address) []byte {
	key := entityPrefix(a.Partition, a.Hub, len(a.ID)+1)
	key = append(key, a.ID...)
	return append(key, 0)
}

func parseEntityKey(key []byte) (Address, error) {
	hub, rest, err := rows.CutText(key[rows.TableHeader:])
	if err != nil {
		return Address{}, err
	}
	id, _, err := rows.CutText(rest)
	return NewAddress(binary.BigEndian.Uint32(key), history.TaskHub(hub), history.InstanceID(id)), err
}

// ListEntities calls fn with the entities of a task hub in the order of their IDs until it
// returns false. Their IDs begin with prefix and come after behind.
func ListEntities(r Reader, partition uint32, hub history.TaskHub, prefix, behind history.InstanceID, fn func(Address) (bool, error)) error {
	from := append(entityPrefix(partition, hub, len(prefix)), prefix...)
	to := rows.PrefixEnd(from)
	if behind != "" {
		from = append(append(entityPrefix(partition, hub, len(behind)+1), behind...), 1)
	}
	return Scan(r, from, to, func(key, _ []byte) (bool, error) {
		a, err := parseEntityKey(key)
		if err != nil {
			return false, err
		}
		return fn(a)
	})
}

// addToList writes the entity's row in the list, if it is not there.
func addToList(s Store, a Address, r *Record) {
	if !r.Entity.Listed {
		r.Entity.Listed = true
		s.Set(entityKey(a), rows.EmptyValue)
	}
}
