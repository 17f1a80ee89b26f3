package partition

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// An ID that somebody has chosen runs once. So when retention deletes such a run, it leaves a mark in the row of the ID's
// generation; see generations.go. The mark has what a later start must know to treat the run as if it still existed. It
// counts only while the ID has no record. Each later deletion of a record replaces or removes it.

// mark is what stays of a run. The zero value is none.
type mark struct {
	hub     history.TaskHub
	status  history.Status
	ended   int64 // in Unix seconds
	name    string
	input   history.InputDigest
	anyCase bool // see [Record.IsRunOf]
	// parent is a keyed hash of the parent's ID, and parentExecution is the [history.ExecutionID.Short] of its execution.
	parent, parentExecution, parentRun uint64
}

func (m *mark) fields(c *pack.Codec) {
	pack.Text(c, &m.hub)
	pack.Number(c, &m.status)
	pack.Number(c, &m.ended)
	pack.Text(c, &m.name)
	pack.Binary(c, &m.input)
	c.Bool(&m.anyCase)
	pack.Number(c, &m.parent)
	pack.Number(c, &m.parentExecution)
	pack.Number(c, &m.parentRun)
}

// markOf returns the mark that retention leaves of a record. A record from before format level 8 does not say whether
// its ID was chosen, and neither does that of a fork, so the form of the ID decides.
func markOf(secret history.Secret, a Address, r *Record) mark {
	if _, scheduled := r.Schedule(); scheduled || r.Entity != nil || !r.Chosen && looksGenerated(a.ID) {
		return mark{}
	}
	m := mark{hub: a.Hub, status: r.Status, ended: r.Completed.Unix(), name: r.Name, input: r.Input, anyCase: r.Worker != nil}
	if p := r.Parent; p != nil {
		m.parent, m.parentExecution, m.parentRun = parentHash(secret, a, p.Instance), p.Execution.Short(), r.ParentRun
	}
	return m
}

func parentHash(secret history.Secret, child Address, parent history.InstanceID) uint64 {
	hash := secret.Hash(child.Hub, parent)
	return binary.BigEndian.Uint64(hash[:]) | 1
}

// looksGenerated reports whether an ID has a form in which Reprise generates IDs.
func looksGenerated(id history.InstanceID) bool {
	return !history.ParseStepKey(string(id)).IsZero() || LooksLikeChild(id)
}

// LooksLikeChild reports whether an ID has the form of [history.StepKey.Child] or of [history.ChildInstance].
func LooksLikeChild(id history.InstanceID) bool {
	head, tail, _ := strings.Cut(string(id), ":")
	return (tail == "child" || len(tail) >= 4 && strings.Trim(tail, "0123456789abcdef") == "") && !history.ParseStepKey(head).IsZero()
}

// Past is what is known of an ID without a record.
type Past struct {
	generation int64
	// Run is nil unless retention has deleted a run with the ID. It has only what decides about a start.
	Run *Record
}

// ReadPast reads what is known of an ID without a record. asker is the parent of the start that asks, or nil. The run
// has a parent only if it is that instance, and names an execution of it only if it is that one.
func ReadPast(s Reader, secret history.Secret, a Address, asker *history.ParentInstance) (Past, error) {
	if len(secret) == 0 {
		return Past{}, nil
	}
	row, err := readGeneration(s, generationKey(secret, a))
	if err != nil {
		return Past{}, fmt.Errorf("read the past of %s: %w", a, err)
	}
	if row.hub == "" {
		return Past{generation: row.generation}, nil
	}
	run := &Record{Name: row.name, Status: row.status, Completed: time.Unix(row.ended, 0).UTC(), Lineage: Lineage{Input: row.input, ParentRun: row.parentRun}}
	if row.anyCase {
		run.Worker = new(history.WorkerState)
	}
	if asker != nil && row.parent == parentHash(secret, a, asker.Instance) {
		if run.Parent = (&history.ParentInstance{Instance: asker.Instance}); row.parentExecution == asker.Execution.Short() {
			run.Parent.Execution = asker.Execution
		}
	}
	return Past{row.generation, run}, nil
}

// FreeID removes the mark of an ID without a record, and reports whether there was one. If parent is set, it removes only
// that of a child of this instance.
func FreeID(s Store, secret history.Secret, a Address, parent history.InstanceID) (bool, error) {
	if len(secret) == 0 {
		return false, nil
	}
	key := generationKey(secret, a)
	row, err := readGeneration(s, key)
	if err != nil || row.hub == "" || parent != "" && row.parent != parentHash(secret, a, parent) {
		return false, err
	}
	writeGeneration(s, key, row, generationRow{generation: row.generation})
	return true, nil
}

// freedAtOnce is how many rows [FreeIDs] looks at.
const freedAtOnce = 2000

// FreeIDs removes some marks of a task hub. Their keys do not name it, so it looks at all rows from a key on; nil is the
// first. It returns the key for the next call.
func FreeIDs(s Store, partition uint32, hub history.TaskHub, from []byte) (next []byte, err error) {
	first, end := TableRange(partition, rows.TableGenerations)
	if from == nil {
		from = first
	}
	var keys [][]byte
	var marked []generationRow
	seen := 0
	err = Scan(s, from, end, func(key, value []byte) (bool, error) {
		if seen++; seen > freedAtOnce {
			next = bytes.Clone(key)
			return false, nil
		}
		row, err := decodeGeneration(value)
		if row.hub == hub {
			keys, marked = append(keys, bytes.Clone(key)), append(marked, row)
		}
		return true, err
	})
	if err != nil {
		return nil, fmt.Errorf("free the IDs of task hub %q: %w", hub, err)
	}
	for i, row := range marked {
		writeGeneration(s, keys[i], row, generationRow{generation: row.generation})
	}
	return next, nil
}

// marksKey is the key of the size of all marks in a task hub.
func marksKey(partition uint32, hub history.TaskHub) []byte {
	return tallyPrefix(partition, rows.TableGenerations, hub)
}

// HasMarks reports whether a task hub has IDs that [FreeIDs] would free.
func HasMarks(r Reader, partition uint32, hub history.TaskHub) (found bool, err error) {
	err = readSizes(r, partition, rows.TableGenerations, hub, func(history.TaskHub, int64) { found = true })
	return found, err
}

// countMarks adds the sizes of all marks to their counts.
func countMarks(r Reader, partition uint32, tallies map[string]Tally) error {
	from, to := TableRange(partition, rows.TableGenerations)
	return Scan(r, from, to, func(_, value []byte) (bool, error) {
		row, err := decodeGeneration(value)
		if key := string(marksKey(partition, row.hub)); row.hub != "" {
			tallies[key] = tallies[key].Plus(Tally{Bytes: row.size()})
		}
		return true, err
	})
}

// dealGeneration moves the row of an ID, and counts its mark.
func (d *Dealer) dealGeneration(key, value []byte) error {
	moved, err := d.move(key, value)
	if err != nil {
		return err
	}
	row, err := decodeGeneration(value)
	if err != nil || row.hub == "" {
		return err
	}
	return d.tallies.add(d.pile, marksKey(binary.BigEndian.Uint32(moved), row.hub), Tally{Bytes: row.size()})
}

// MayReplace reports whether a start by another orchestration may replace a run. run is the [history.Note].Run of the start.
//
// Besides a start that asks for it, only the parent of a child that has ended may. Its children are its own again when it
// is itself replaced or rewound. Within one run, it may retry a child, or repeat one that was canceled. SDKs do not tell a
// retry from another call, so they may repeat any child that has not completed.
func MayReplace(r *Record, started *history.ExecutionStarted, run uint64) bool {
	switch {
	case !r.Status.Ended():
		return false
	case started.ReplacesEnded:
		return true
	case started.Detached() || r.Parent == nil || r.Parent.Instance != started.Parent.Instance:
		return false
	}
	sameExecution := r.Parent.Execution == started.Parent.Execution
	if run != 0 && (sameExecution || r.ParentRun == run) {
		return r.Status == history.Canceled
	}
	return !sameExecution || r.Status != history.Completed
}
