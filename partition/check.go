package partition

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/partition/internal/limiters"
	"github.com/reprise-run/reprise/partition/internal/purged"
	"github.com/reprise-run/reprise/partition/internal/queues"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Violation is a broken invariant of a partition's state.
type Violation struct {
	Address string // of the instance; empty if the partition itself is meant
	What    string
}

// String returns the violation in one line.
func (v Violation) String() string {
	if v.Address == "" {
		return v.What
	}
	return v.Address + ": " + v.What
}

// Check verifies the whole state of a partition between two entries.
//
// Instances:
//
//   - An instance that has not ended can run (it is in the ready list), waits for something, or is
//     parked with a cause. It may wait for an activity, a timer, a child, an operation of an
//     entity, a critical section, an external event, an update or its scheduled start.
//   - Everything pending belongs to an execution that has not ended, and the record has the right
//     counts.
//   - A pending activity has the timers and the progress that its row says.
//   - An execution that is gone has left no message and no custom status, and a history only if the record lists it.
//
// Histories:
//
//   - A history has all its rows. IDs grow, time does not run backward, nothing arrives twice, and
//     no timer fired early. Exactly the histories of ended instances end with a completion.
//   - Each large payload can be read and has its checksum. No row of a payload is without its event.
//   - Each decision that waits for an outcome has either its row or the outcome in the inbox.
//
// Entities:
//
//   - An entity has rows exactly if it has a state, is locked, or has waiting messages or
//     scheduled operations. Then it is in the list of entities.
//   - Each failed signal is listed by its entity. Their sums are right, and within the bounds.
//
// Lists:
//
//   - Each orchestration is in the lists to which its record belongs, and in no other. The lists have
//     the right counts, and the task hubs the right size.
//
// Queues:
//
//   - Each ticket stands in one line of its key or among the arrivals, and all counts are right.
//     A key that can be served has its turn.
//
// Streams:
//
//   - The rows of a stream have no gap, fit their stamps, and add up to its counts and to those of the record.
//   - A writer is open exactly while its activity is pending and lists it. What it has not kept has a retraction.
//
// The partition:
//
//   - The partition's record has the right counts of armed timers and parked instances.
//   - The messages of a lane are numbered without gaps up to the next number.
//   - Each receipt can be read, and is not deleted before its request is too old. No request has succeeded twice.
//   - No hash of a purged instance has a later time than its slot.
//
// Check reads everything into memory, so it is only for tests and operators.
func Check(r Reader, partition uint32) ([]Violation, error) {
	r, err := rows.WithoutStaged(r, rows.TableKey(partition, TableUnfinished, 0))
	if err != nil {
		return nil, err
	}
	c := checker{partition: partition, instances: make(map[string]*foundRows)}
	for _, check := range []func(Reader) error{c.checkLanes, c.readUnfinished, c.readTables, c.checkPieces, c.checkCounts, c.checkLists, c.checkFailedSignals, c.checkDropped, c.checkLimiters, c.checkQueues, c.checkDeclaredQueues, c.checkReceipts, c.checkReplies, c.checkPurged, c.checkStreams, c.checkBlobs} {
		if err := check(r); err != nil {
			return nil, err
		}
	}
	for _, path := range slices.Sorted(maps.Keys(c.instances)) {
		in := c.instances[path]
		if err := in.check(r); err != nil {
			return nil, fmt.Errorf("check %s: %w", in.addr, err)
		}
		slices.SortFunc(in.violations, func(a, b Violation) int { return cmp.Compare(a.What, b.What) })
		c.violations = append(c.violations, in.violations...)
	}
	return c.violations, nil
}

type checker struct {
	partition  uint32
	instances  map[string]*foundRows // by path
	unfinished map[string]bool       // the markers of rows, and of the histories of forks
	violations []Violation

	queueGraces int // timers of the kind [QueueTimer]
}

func (c *checker) bad(format string, args ...any) {
	c.violations = append(c.violations, Violation{What: fmt.Sprintf(format, args...)})
}

func (c *checker) checkPurged(r Reader) error   { return purged.Check(r, c.partition, c.bad) }
func (c *checker) checkLimiters(r Reader) error { return limiters.Check(r, c.partition, c.bad) }
func (c *checker) checkQueues(r Reader) error {
	return queues.Check(r, c.partition, c.queueGraces, c.bad)
}
