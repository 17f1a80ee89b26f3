package rows

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

// TimerValue returns the value of a timer's row. step may be nil.
func TimerValue(step *history.AwaitedStep) []byte {
	if step == nil {
		return EmptyValue
	}
	c := pack.NewRecord(16+len(step.Name)+len(step.Child), 4)
	awaitedFields(c, step)
	return c.W.Bytes()
}

// DecodeAwaited reads the value of a timer's row. It returns nil if the timer is no grace.
func DecodeAwaited(value []byte) (*history.AwaitedStep, error) {
	if len(value) <= len(EmptyValue) {
		return nil, nil
	}
	step, c := &history.AwaitedStep{}, pack.OpenRecord(value)
	awaitedFields(c, step)
	if err := c.Close(); err != nil {
		return nil, fmt.Errorf("decode the step of a timer: %w", err)
	}
	return step, nil
}

func awaitedFields(c *pack.Codec, step *history.AwaitedStep) {
	pack.Number(c, &step.TaskID)
	pack.Text(c, &step.Name)
	pack.Text(c, &step.Child)
	c.Bool(&step.Local)
}

// TimerKind says what a timer is for. The numbers are stored.
type TimerKind byte

// The kinds of timers.
const (
	UserTimer   TimerKind = 1 // a TimerCreated of an orchestrator; ID is the event's
	RetryTimer  TimerKind = 2 // the next attempt of an activity; ID is the activity's
	StartTimer  TimerKind = 3 // a scheduled start
	SignalTimer TimerKind = 4 // a scheduled operation of an entity; ID is its number
	PlaceTimer  TimerKind = 5 // the deadline of a run that waits in a queue
	QueueTimer  TimerKind = 6 // a grace for which a queue keeps the place of a run that has ended

	// The time limits of pending activities. ID is the activity's.
	OutsideTimer TimerKind = 16 // of an attempt that is completed from outside
	StartByTimer TimerKind = 17 // until a node begins an attempt
	CloseByTimer TimerKind = 18 // of all attempts together
)

// String returns the kind's name.
func (k TimerKind) String() string {
	switch k {
	case UserTimer:
		return "timer"
	case RetryTimer:
		return "retry"
	case StartTimer:
		return "start"
	case PlaceTimer:
		return "place"
	case QueueTimer:
		return "queue"
	case OutsideTimer:
		return "outside"
	case StartByTimer:
		return "start-by"
	case CloseByTimer:
		return "close-by"
	case SignalTimer:
		return "signal"
	}
	return fmt.Sprintf("kind-%d", byte(k))
}

// Timer is a row of the table of timers. The key contains all of it but Step.
type Timer struct {
	Due     time.Time
	Address Address
	Kind    TimerKind
	ID      int32
	Step    *history.AwaitedStep // nil unless it is a grace; see [DecodeAwaited]
}

// Key is the key of the timer's row. Keys sort by due time.
func (t Timer) Key() []byte {
	key := TableKey(t.Address.Partition, TableTimers, 8+len(t.Address.path)+5)
	key = AppendTime(key, t.Due)
	key = append(key, t.Address.path...)
	key = append(key, byte(t.Kind))
	return binary.BigEndian.AppendUint32(key, uint32(t.ID))
}

// ParseTimer reads the key of a timer's row.
func ParseTimer(key []byte) (Timer, error) {
	if len(key) < TableHeader+8 {
		return Timer{}, fmt.Errorf("timer key %q is too short", key)
	}
	t := Timer{Due: TimeOfKey(key[TableHeader : TableHeader+8])}
	var rest []byte
	var err error
	t.Address, rest, err = CutAddress(binary.BigEndian.Uint32(key), key[TableHeader+8:])
	if err != nil {
		return t, err
	}
	if len(rest) != 5 {
		return t, fmt.Errorf("timer key of %s has %d bytes behind the instance", t.Address, len(rest))
	}
	t.Kind = TimerKind(rest[0])
	t.ID = int32(binary.BigEndian.Uint32(rest[1:]))
	return t, nil
}

// DescribeTimer returns one line about the key of a timer's row, for people.
func DescribeTimer(key []byte) (string, error) {
	t, err := ParseTimer(key)
	return fmt.Sprintf("timers %s %s %s #%d", ClockText(t.Due), t.Address, t.Kind, t.ID), err
}

// ArmTimer writes the row of a timer.
func ArmTimer(s Store, t Timer) { s.Set(t.Key(), TimerValue(t.Step)) }
