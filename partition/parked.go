package partition

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// ParkCause says why an instance cannot run on until something changes. The numbers are
// stored.
type ParkCause uint8

// The causes.
const (
	NotParked            ParkCause = 0
	Unbound              ParkCause = 1 // no node binds the name
	Nondeterministic     ParkCause = 2 // the code does not fit the history
	Stuck                ParkCause = 3 // an episode did not end in time, or decided more than fits in an entry of the log
	Unrecordable         ParkCause = 4 // the code decided something that cannot be recorded
	NoRoom               ParkCause = 5 // an entity or a lane to which the code sends is full
	LocalActivityUnbound ParkCause = 6 // the node that binds the code does not bind its local activity
	Panicked             ParkCause = 7 // the code panicked
	CodecFailed          ParkCause = 8 // the codec failed
	NeedsDecision        ParkCause = 9 // the code does not claim its steps after a rewind

	lastCause = NeedsDecision
)

// String returns the name of the cause. Metrics and stored texts contain the names, so they never
// change, even where a constant has a better one.
func (c ParkCause) String() string {
	if c == NotParked {
		return "not-parked"
	}
	return cmp.Or(reasonCodes[c].Label(), fmt.Sprintf("cause-%d", byte(c)))
}

var reasonCodes = map[ParkCause]reason.Code{
	Unbound: reason.Unbound, Nondeterministic: reason.Mismatch, Stuck: reason.Stuck, EndsProcess: reason.EndsProcess,
	Unrecordable: reason.Unrecordable, NoRoom: reason.NoRoom, LocalActivityUnbound: reason.LacksLocal,
	Panicked: reason.Panicked, CodecFailed: reason.CodecFails, NoMemory: reason.MemoryTooSmall, NeedsDecision: reason.NeedsDecision,
}

// MarshalText gives logs in JSON the name too.
func (c ParkCause) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// BelowLevel is the name under which instances are parked that wait for a format level, with [NoRoom].
const BelowLevel = "format level"

// Parked says why an instance is parked.
type Parked struct {
	Cause ParkCause
	// Name is that of the orchestrator. With [NoRoom] it is the entity or lane that is full.
	Name    string
	Version string
	Reason  string // for people

	// Rows of releases before 0.5 lack the other fields. Read them through [Parked.WithCode].
	Why reason.Reason
	// Recorded, Decided and Site are those of a [history.Trouble].
	Recorded, Decided, Site string
}

func (p *Parked) fields(c *pack.Codec) {
	const withoutCode, withCode = 4, 9
	fields := withoutCode
	if p.Why.Code != "" {
		fields = withCode
	}
	rows.NestedField(c, p.Cause != NotParked, fields, func() {
		pack.Number(c, &p.Cause)
		pack.Text(c, &p.Name)
		pack.Text(c, &p.Version)
		pack.Text(c, &p.Reason)
		pack.Text(c, &p.Why.Code)
		pack.Text(c, &p.Why.Subject)
		pack.Text(c, &p.Recorded)
		pack.Text(c, &p.Decided)
		pack.Text(c, &p.Site)
	}, withCode)
}

// keyCode returns the reason as far as the key of the row tells it.
func (p Parked) keyCode() reason.Code {
	switch entity := strings.HasPrefix(p.Name, "@"); {
	case p.LacksMemory():
		return reason.MemoryTooSmall
	case p.AwaitsRelease():
		return reason.AwaitsRelease
	case entity && p.Cause == StateMismatch:
		return reason.StateMismatch
	case entity && p.Cause == OperationUnbound:
		return reason.LacksOperation
	}
	return reasonCodes[p.Cause]
}

// Stored returns what is stored: p with a code that fits the cause.
func (p Parked) Stored() Parked {
	p.Why = p.Why.Or(p.keyCode())
	return p
}

// WithCode returns p with all fields, even if its row has only the text.
func (p Parked) WithCode() Parked {
	if p.Why.Code != "" || p.Cause == NotParked {
		return p
	}
	if p.Why = reason.Read(p.keyCode(), p.Reason); p.Why.Code == reason.Mismatch {
		p.Recorded, p.Decided, p.Site = reason.ReadMismatch(p.Reason)
	}
	return p
}

// Park takes the instance out of the ready list until its next turn. It stores all messages
// that wait for the instance. tried are the programs whose code could not continue it; the leader may
// add other notes.
func Park(s Store, a Address, r *Record, p Parked, tried []string, waiting []*InboxMessage, now time.Time) error {
	unpark(s, a, r)
	disarmStart(s, a, r)
	r.Parked = p
	r.Updated = now
	s.Set(parkedKey(a, p), encodeTried(tried))
	setReady(s, a, r)
	return StoreMessages(s, a, r, waiting)
}

func encodeTried(programs []string) []byte {
	if len(programs) == 0 {
		return rows.EmptyValue
	}
	c := pack.NewRecord(8+40*len(programs), 1)
	pack.Texts(c, &programs)
	return c.W.Bytes()
}

// DecodeTried reads the row of a parked instance: the programs whose code could not continue it.
// Earlier versions did not record them.
func DecodeTried(value []byte) (programs []string, err error) {
	if len(value) <= len(rows.EmptyValue) {
		return nil, nil
	}
	c := pack.OpenRecord(value)
	pack.Texts(c, &programs)
	if err := c.Close(); err != nil {
		return nil, fmt.Errorf("decode parked instance: %w", err)
	}
	return programs, nil
}

// ReadTried returns the programs whose code could not continue a parked instance.
func ReadTried(r Reader, a Address, p Parked) ([]string, error) {
	value, err := r.Get(parkedKey(a, p))
	if err != nil {
		return nil, err
	}
	return DecodeTried(value)
}

// Unpark returns a parked instance to the ready list before its next turn.
func Unpark(s Store, a Address, r *Record) error {
	unpark(s, a, r)
	return StoreMessages(s, a, r, nil)
}

func unpark(s Store, a Address, r *Record) {
	if r.Parked.Cause != NotParked {
		s.Delete(parkedKey(a, r.Parked))
		r.Parked = Parked{}
	}
}

// parkedKey is the key of a parked instance: cause, name, version, address.
func parkedKey(a Address, p Parked) []byte {
	key := parkedPrefix(a.Partition, p)
	return append(key, rows.Path(a)...)
}

func parkedPrefix(partition uint32, p Parked) []byte {
	key := rows.TableKey(partition, TableParked, 1+len(p.Name)+1+len(p.Version)+1+64)
	key = append(key, byte(p.Cause))
	key = append(key, p.Name...)
	key = append(key, 0)
	key = append(key, p.Version...)
	return append(key, 0)
}

// ParkedRange returns the bounds of the instances that are parked for a cause.
func ParkedRange(partition uint32, cause ParkCause) (from, to []byte) {
	from = append(rows.TableKey(partition, TableParked, 1), byte(cause))
	return from, rows.PrefixEnd(from)
}

// ParkedNameRange returns the bounds of the instances that are parked for the same cause,
// name and version.
func ParkedNameRange(partition uint32, p Parked) (from, to []byte) {
	from = parkedPrefix(partition, p)
	return from, rows.PrefixEnd(from)
}

// ParseParkedKey returns which instance is parked, and why. The Reason is only in the
// instance's record.
func ParseParkedKey(key []byte) (a Address, p Parked, err error) {
	if len(key) < rows.TableHeader+1 {
		return a, p, fmt.Errorf("key %q is too short for a parked instance", key)
	}
	p.Cause = ParkCause(key[rows.TableHeader])
	rest := key[rows.TableHeader+1:]
	if p.Name, rest, err = rows.CutText(rest); err != nil {
		return a, p, err
	}
	if p.Version, rest, err = rows.CutText(rest); err != nil {
		return a, p, err
	}
	a, _, err = rows.CutAddress(binary.BigEndian.Uint32(key), rest)
	return a, p, err
}

// IsParked reports whether the instance is parked.
func (r *Record) IsParked() bool { return r.Parked.Cause != NotParked }
