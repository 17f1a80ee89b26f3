package partition

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The keys of an execution follow from its instance ID and the generation of that ID; see [history.StepKey]. So a client that
// starts an order again after a restore gets the old keys. But no two executions of one cluster may share keys, or a service
// would ignore a real call. So each execution has a higher generation than all earlier ones with its ID, and a purge leaves
// a row with the last one, under a keyed hash of the ID.
//
// A generated ID is new, so its first execution has the generation 0, which no other gets. That needs no row.

// generationKey returns the key of the row that a purge leaves.
func generationKey(secret history.Secret, a Address) []byte {
	hash := secret.Hash(a.Hub, a.ID)
	key := rows.TableKey(a.Partition, rows.TableGenerations, 2+len(hash))
	return append(binary.BigEndian.AppendUint16(key, uint16(history.SlotOf(a.Hub, a.ID))), hash[:]...)
}

// NextGeneration gives a new record its generation, and returns the Extra of its [history.ExecutionStarted]. before is the
// record that it follows, or nil. generated says that nobody chose the ID. Without a secret, the execution gets no seed.
func NextGeneration(s Reader, secret history.Secret, a Address, r, before *Record, generated bool) (extra []byte, err error) {
	if r.Generation = 0; before != nil {
		r.Generation = before.Generation
	}
	if len(secret) == 0 {
		return nil, nil
	}
	if before != nil || !generated {
		if r.Generation == 0 {
			if r.Generation, err = readGeneration(s, generationKey(secret, a)); err != nil {
				return nil, fmt.Errorf("read the generation of %s: %w", a, err)
			}
		}
		r.Generation++
	}
	return secret.Seed(a.Hub, a.ID, r.Generation).Extra(), nil
}

// KeepGeneration is called when a record is deleted. ran is false if no code of its execution has run.
func KeepGeneration(s Store, secret history.Secret, a Address, r *Record, ran bool) error {
	used := r.Generation
	if !ran || r.Worker != nil { // other SDKs do not use the seed
		used--
	}
	if used <= 0 {
		return nil
	}
	if len(secret) == 0 {
		return fmt.Errorf("keep the generation of %s: this node does not know the cluster's secret yet", a)
	}
	c := pack.NewRecord(12, 1)
	pack.Number(c, &used)
	s.Set(generationKey(secret, a), c.W.Bytes())
	return nil
}

// HasGeneratedID reports whether a start comes from the decision after which [history.ChildInstance] has named it.
func HasGeneratedID(id history.InstanceID, started *history.ExecutionStarted) bool {
	parent, number, ok := strings.Cut(string(id), ":")
	if !ok {
		return false
	}
	decision, err := strconv.ParseInt(number, 16, 32)
	return err == nil && id == history.ChildInstance(history.ExecutionID(parent), int32(decision)) &&
		started.ExecutionID == history.ChildExecution(history.ExecutionID(parent), int32(decision))
}

func readGeneration(s Reader, key []byte) (int64, error) {
	value, err := s.Get(key)
	if err != nil || value == nil {
		return 0, err
	}
	return decodeGeneration(value)
}

func decodeGeneration(value []byte) (generation int64, err error) {
	c := pack.OpenRecord(value)
	pack.Number(c, &generation)
	return generation, c.Close()
}

func describeGeneration(key, value []byte) (string, error) {
	if len(key) < rows.TableHeader+2 {
		return "", rows.ErrShortKey
	}
	text := fmt.Sprintf("generation of %x", key[rows.TableHeader+2:])
	if value == nil {
		return text, nil
	}
	generation, err := decodeGeneration(value)
	return fmt.Sprintf("%s: %d", text, generation), err
}
