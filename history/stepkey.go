package history

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"strings"

	"github.com/reprise-run/reprise/internal/pack"
)

// From format level 8 on, the key of a step follows from what the step does, and not from its place in the history. So
// it is the same when a restored cluster repeats the step on another path:
//
//	seed = HMAC(the cluster's secret, task hub, instance ID, generation of that ID)
//	key  = hash(seed, name of the step, its input without times and new IDs, count among equal steps)
//
// The leader gives each execution its seed, and the engine derives the keys. Each key is recorded with its step, and is
// never derived again. So a later release may compute other inputs, or hash them in another way.

// StepKey is the key of a step. The zero value is none: the step then has the [TaskKey] of its place.
type StepKey [16]byte

// IsZero reports whether there is no key.
func (k StepKey) IsZero() bool { return k == StepKey{} }

// String returns the part of an idempotency key that follows the instance, or "" for the zero value.
func (k StepKey) String() string {
	if k.IsZero() {
		return ""
	}
	return hex.EncodeToString(k[:])
}

// ParseStepKey reads what [StepKey.String] has returned. Any other text, such as a [TaskKey], gives the zero value.
func ParseStepKey(text string) (k StepKey) {
	if len(text) != 2*len(k) {
		return k
	}
	if _, err := hex.Decode(k[:], []byte(text)); err != nil {
		return StepKey{}
	}
	return k
}

func (k *StepKey) field(c *pack.Codec) {
	var data []byte
	if c.W != nil && !k.IsZero() {
		data = k[:]
	}
	if pack.Binary(c, &data); c.W == nil && len(data) > 0 && (len(data) != len(k) || copy(k[:], data) == 0) {
		c.R.Fail("the key of a step has a wrong size")
	}
}

const childSuffix = ":child"

// Child returns the instance ID of the child that the step starts, if its parent chose none.
func (k StepKey) Child() InstanceID { return InstanceID(k.String() + childSuffix) }

// KeyOfChild is the reverse of [StepKey.Child]. Any other ID gives the zero value.
func KeyOfChild(id InstanceID) StepKey {
	if text, ok := strings.CutSuffix(string(id), childSuffix); ok {
		return ParseStepKey(text)
	}
	return StepKey{}
}

// StepKey returns the key that a decision has recorded, or the zero value.
func (e Event) StepKey() (StepKey, error) {
	switch b := e.Body.(type) {
	case *TaskScheduled:
		return b.Key, nil
	case *SubOrchestrationInstanceCreated:
		return KeyOfChild(b.Instance), nil
	case *LocalTaskRun, *PatchApplied:
		note, err := e.Note()
		if note.Local != nil {
			return ParseStepKey(note.Local.Key), err
		} else if note.Begins != nil {
			return ParseStepKey(note.Begins.Key), err
		}
		return StepKey{}, err
	}
	return StepKey{}, nil
}

// MaxLostKeys bounds [Note].LostKeys.
const MaxLostKeys = 10_000

// UndoneKeyTag is the tag of an activity that undoes another one. It has the idempotency key of that one.
const UndoneKeyTag = "reprise.step-key"

// Seed is what the keys or the IDs of one execution follow from. The zero value is none.
//
// The seed of the keys is on [ExecutionStarted], and never leaves the cluster and its Go workers: with it, a reader could
// confirm a guess at an encrypted input. The seed of the IDs is on the [EditionRecord], where it also says that the
// code has taken the seeds. Code of release 0.6 does not, and its runs keep the keys of their places.
type Seed [16]byte

// IsZero reports whether there is no seed.
func (s Seed) IsZero() bool { return s == Seed{} }

// Secret belongs to a cluster and to those that are restored from its backups. It is empty below format level 8.
type Secret []byte

// Seed returns the seed of the keys for a generation of an instance ID.
func (s Secret) Seed(hub TaskHub, id InstanceID, generation int64) Seed {
	return s.sum('s', hub, id, generation)
}

// Hash returns what stands for an instance ID after its purge.
func (s Secret) Hash(hub TaskHub, id InstanceID) [16]byte { return s.sum('h', hub, id, 0) }

func (s Secret) sum(purpose byte, hub TaskHub, id InstanceID, n int64) [16]byte {
	text := append(make([]byte, 0, 1+2*binary.MaxVarintLen64+len(hub)+len(id)+sha256.Size), purpose)
	text = binary.AppendVarint(binary.AppendVarint(text, n), int64(len(hub)))
	mac := hmac.New(sha256.New, s)
	mac.Write(append(append(text, hub...), id...))
	return [16]byte(mac.Sum(text[:0]))
}

// ForIDs returns the seed of the IDs for a seed of the keys.
func (s Seed) ForIDs() Seed {
	sum := sha256.Sum256(s[:])
	return Seed(sum[:])
}

// seedTag begins the field 50110 of a protobuf message, with the type bytes and the size of a seed. A note would take three
// times the room.
var seedTag = append(binary.AppendUvarint(nil, 50110<<3|2), byte(len(Seed{})))

// Extra returns the seed as a part of [Event].Extra.
func (s Seed) Extra() []byte {
	return append(append(make([]byte, 0, len(seedTag)+len(s)), seedTag...), s[:]...)
}

// Seed returns the seed of an [ExecutionStarted] or an [EditionRecord], or the zero value.
func (e Event) Seed() Seed {
	if len(e.Extra) == 0 || e.Body.Kind() != KindExecutionStarted && EditionOf(e.Body) == 0 {
		return Seed{}
	}
	for rest := e.Extra; len(rest) > 0; rest = behindField(rest) {
		if seed, ok := bytes.CutPrefix(rest, seedTag); ok && len(seed) >= len(Seed{}) {
			return Seed(seed)
		}
	}
	return Seed{}
}

// behindField returns what follows the first field of a protobuf message, or nil if that is malformed.
func behindField(fields []byte) []byte {
	tag, n := binary.Uvarint(fields)
	if n <= 0 {
		return nil
	}
	fields = fields[n:]
	var size uint64
	switch tag & 7 {
	case 0, 2: // a number, or the size of the bytes that follow
		if size, n = binary.Uvarint(fields); n <= 0 {
			return nil
		}
		if fields = fields[n:]; tag&7 == 0 {
			size = 0
		}
	case 1:
		size = 8
	case 5:
		size = 4
	}
	return fields[min(size, uint64(len(fields))):]
}

// PublicExtra returns Extra without the seed of the keys.
func (e Event) PublicExtra() []byte {
	if seed := e.Seed(); !seed.IsZero() && e.Body.Kind() == KindExecutionStarted {
		return bytes.Replace(e.Extra, seed.Extra(), nil, 1)
	}
	return e.Extra
}
