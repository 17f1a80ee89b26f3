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

// FirstGeneration gives the record of an ID that had none its generation, and returns the Extra of its
// [history.ExecutionStarted]. generated says that nobody chose the ID. Without a secret, the execution gets no seed.
func FirstGeneration(secret history.Secret, a Address, r *Record, past Past, generated bool) (extra []byte) {
	if len(secret) == 0 {
		return nil
	}
	if !generated {
		r.Generation = past.generation + 1
	}
	return secret.Seed(a.Hub, a.ID, r.Generation).Extra()
}

// NextGeneration is [FirstGeneration] for a record that follows another one.
func NextGeneration(s Reader, secret history.Secret, a Address, r, before *Record) (extra []byte, err error) {
	past := Past{generation: before.Generation}
	if r.Generation = before.Generation; r.Generation == 0 {
		if past, err = ReadPast(s, secret, a, nil); err != nil {
			return nil, err
		}
	}
	return FirstGeneration(secret, a, r, past, false), nil
}

// Deletion says why a record is deleted.
type Deletion uint8

// The deletions.
const (
	Purged   Deletion = iota // somebody has asked for it, which frees the ID
	Expired                  // by retention, which leaves a mark; see usedids.go
	Unqueued                 // by its queue; the ID is as used as before
	NeverRan                 // likewise, before any code of the execution has run
)

// KeepGeneration is called when a record is deleted.
func KeepGeneration(s Store, secret history.Secret, a Address, r *Record, why Deletion) error {
	if r.Entity != nil || r.Generation == 0 && (len(secret) == 0 || looksGenerated(a.ID)) {
		return nil
	}
	if len(secret) == 0 {
		return fmt.Errorf("keep the generation of %s: this node does not know the cluster's secret yet", a)
	}
	key := generationKey(secret, a)
	old, err := readGeneration(s, key)
	if err != nil {
		return fmt.Errorf("keep the generation of %s: %w", a, err)
	}
	row := generationRow{generation: r.Generation}
	if why == NeverRan || r.Worker != nil { // other SDKs do not use the seed
		row.generation--
	}
	switch row.generation = max(row.generation, old.generation); why {
	case Expired:
		row.mark = markOf(secret, a, r)
	case Unqueued, NeverRan:
		row.mark = old.mark
	}
	writeGeneration(s, key, old, row)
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

// generationRow is what stays of an ID. The zero value is no row.
type generationRow struct {
	generation int64
	mark
}

func (g generationRow) encode() []byte {
	marked, child := g.hub != "", g.parent != 0
	c := pack.NewRecord(64+len(g.hub)+len(g.name), pack.Count(1, marked, marked, marked, marked, len(g.input) > 0, g.anyCase, child, child, child))
	g.fields(c)
	return c.W.Bytes()
}

func (g *generationRow) fields(c *pack.Codec) {
	pack.Number(c, &g.generation)
	g.mark.fields(c)
}

// size returns what a row with a mark counts in its task hub: its key and its value.
func (g generationRow) size() int64 { return int64(rows.TableHeader + 2 + 16 + len(g.encode())) }

func readGeneration(s Reader, key []byte) (generationRow, error) {
	value, err := s.Get(key)
	if err != nil || value == nil {
		return generationRow{}, err
	}
	return decodeGeneration(value)
}

// writeGeneration replaces the row old.
func writeGeneration(s Store, key []byte, old, row generationRow) {
	partition := binary.BigEndian.Uint32(key)
	if old.hub != "" {
		s.AddSize(marksKey(partition, old.hub), -old.size())
	}
	if row.hub != "" {
		s.AddSize(marksKey(partition, row.hub), row.size())
	}
	if row.generation > 0 || row.hub != "" {
		s.Set(key, row.encode())
	} else if old.hub != "" {
		s.Delete(key)
	}
}

func decodeGeneration(value []byte) (g generationRow, err error) {
	c := pack.OpenRecord(value)
	g.fields(c)
	err = c.Close()
	return g, err
}

func describeGeneration(key, value []byte) (string, error) {
	if len(key) < rows.TableHeader+2 {
		return "", rows.ErrShortKey
	}
	text := fmt.Sprintf("generation of %x", key[rows.TableHeader+2:])
	if value == nil {
		return text, nil
	}
	g, err := decodeGeneration(value)
	if text = fmt.Sprintf("%s: %d", text, g.generation); g.hub != "" {
		text += fmt.Sprintf(", used in %s by %q, %v", g.hub, g.name, g.status)
	}
	return text, err
}
