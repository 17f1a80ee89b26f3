package raftlog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/valuefiles"
)

// MaxEntryBytes is the size of the largest batch that can be proposed.
const MaxEntryBytes = 48 << 20

// entryVersion is the only version of commands that this code writes and reads.
const entryVersion = 1

// entryKind says what a command does.
type entryKind uint8

const (
	// kindOpen begins an epoch. Its log index becomes the epoch, and sequence numbers start
	// again. The replica that proposed it recognizes it by a nonce.
	kindOpen entryKind = 1
	// kindWrite carries a Pebble batch.
	kindWrite entryKind = 2
	// kindRecover begins a lineage. It raises the epoch by a large step, because lost
	// replicas may have opened epochs that this log does not have.
	kindRecover entryKind = 3
	// kindValues is a write whose batch has references to values in files; see values.go.
	kindValues entryKind = 4
)

// A command is one version byte, one kind byte, and
//
//	open:    nonce (16 bytes)
//	write:   epoch (8), sequence number (8), Repr of a Pebble batch
//	recover: step of the epoch (8)
//	values:  epoch (8), sequence number (8), stored size of the values (4), Repr of a Pebble batch
//
// All integers are big-endian.
const (
	openBytes         = 2 + 16
	writeHeaderBytes  = 2 + 8 + 8
	recoverBytes      = 2 + 8
	valuesHeaderBytes = writeHeaderBytes + 4
)

// nonce identifies one Open.
type nonce [16]byte

// entry is a decoded command.
type entry struct {
	kind     entryKind
	nonce    nonce
	epoch    uint64
	sequence uint64
	batch    []byte
	step     uint64
}

func encodeOpen(n nonce) []byte {
	return append([]byte{entryVersion, byte(kindOpen)}, n[:]...)
}

func encodeWrite(epoch, sequence uint64, batch []byte) []byte {
	header := [writeHeaderBytes]byte{entryVersion, byte(kindWrite)}
	binary.BigEndian.PutUint64(header[2:], epoch)
	binary.BigEndian.PutUint64(header[10:], sequence)
	return bytes.Join([][]byte{header[:], batch}, nil) // unlike make, it does not clear the memory first
}

// encodeWriteWithValues returns a command with the epoch and the sequence number of a write.
func encodeWriteWithValues(write []byte, valueBytes int, batch []byte) []byte {
	command := append(make([]byte, 0, valuesHeaderBytes+len(batch)), entryVersion, byte(kindValues))
	command = binary.BigEndian.AppendUint32(append(command, write[2:writeHeaderBytes]...), uint32(valueBytes))
	return append(command, batch...)
}

// valueBytesIn returns how many bytes the values of a command take in files.
func valueBytesIn(command []byte) int {
	if len(command) < valuesHeaderBytes || command[0] != entryVersion || entryKind(command[1]) != kindValues {
		return 0
	}
	return int(binary.BigEndian.Uint32(command[writeHeaderBytes:]))
}

// refsIn returns the rows of a command that refer to values in files.
func refsIn(command []byte) iter.Seq2[[]byte, valuefiles.Ref] {
	return func(yield func(key []byte, ref valuefiles.Ref) bool) {
		if valueBytesIn(command) == 0 {
			return
		}
		for op := range operationsOf(command[valuesHeaderBytes:]) {
			if ref, ok := valuefiles.RefIn(op.value); ok && op.kind == pebble.InternalKeyKindSet && !yield(op.key, ref) {
				return
			}
		}
	}
}

// encodeBarrier returns a write without an epoch, which every release skips. Raft's own barrier would count for
// the index of a snapshot, but never reach the state. A state that ends before its snapshot looks damaged.
func encodeBarrier() []byte { return encodeWrite(0, 0, nil) }

func (e entry) isBarrier() bool { return e.kind == kindWrite && e.epoch == 0 }

// encodeBackupBarrier returns a barrier from which replicas keep a journal; see [Host.AnnounceBackup].
func encodeBackupBarrier() []byte { return encodeWrite(0, 1, nil) }

func (e entry) announcesBackup() bool { return e.isBarrier() && e.sequence == 1 }

func encodeRecover(step uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{entryVersion, byte(kindRecover)}, step)
}

// decodeEntry reads a command. The batch aliases b. After an error this replica must stop,
// because other replicas may have understood the entry.
func decodeEntry(b []byte) (entry, error) {
	if len(b) < 2 {
		return entry{}, fmt.Errorf("entry has %d bytes", len(b))
	}
	if b[0] != entryVersion {
		return entry{}, fmt.Errorf("entry has version %d, this node reads only %d: start a newer version of the program on this node", b[0], entryVersion)
	}
	switch kind := entryKind(b[1]); kind {
	case kindOpen:
		if len(b) != openBytes {
			return entry{}, fmt.Errorf("open entry has %d bytes", len(b))
		}
		return entry{kind: kind, nonce: nonce(b[2:])}, nil
	case kindWrite, kindValues:
		header := writeHeaderBytes
		if kind == kindValues {
			header = valuesHeaderBytes
		}
		if len(b) < header {
			return entry{}, fmt.Errorf("write entry has %d bytes", len(b))
		}
		return entry{
			kind:     kind,
			epoch:    binary.BigEndian.Uint64(b[2:]),
			sequence: binary.BigEndian.Uint64(b[10:]),
			batch:    b[header:],
		}, nil
	case kindRecover:
		if len(b) != recoverBytes {
			return entry{}, fmt.Errorf("recover entry has %d bytes", len(b))
		}
		return entry{kind: kind, step: binary.BigEndian.Uint64(b[2:])}, nil
	default:
		return entry{}, fmt.Errorf("entry has unknown kind %d: start a newer version of the program on this node", kind)
	}
}

// checkBatch returns an error if a batch writes outside the group's own tables.
func checkBatch(g GroupID, repr []byte) (err error) {
	defer func() { // Pebble's reader panics if a batch ends within a length
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v", ErrBadBatch, cause)
		}
	}()
	if len(repr) > MaxEntryBytes {
		return fmt.Errorf("%w: %d bytes; at most %d are allowed", ErrTooLarge, len(repr), MaxEntryBytes)
	}
	if len(repr) < 12 {
		return fmt.Errorf("%w: %d bytes", ErrBadBatch, len(repr))
	}
	var batch pebble.Batch
	if err := batch.SetRepr(repr); err != nil {
		return fmt.Errorf("%w: %w", ErrBadBatch, err)
	}
	count := uint32(0)
	for r := batch.Reader(); ; count++ {
		kind, key, value, ok, err := r.Next()
		if err != nil {
			return fmt.Errorf("%w: %w", ErrBadBatch, err)
		}
		if !ok {
			break
		}
		if !ownKey(g, key) {
			return fmt.Errorf("%w: key %x does not belong to group %d", ErrBadBatch, key, g)
		}
		if _, ok := valuefiles.RefIn(value); ok {
			return fmt.Errorf("%w: the value of %x looks like a reference to a file", ErrBadBatch, key)
		}
		switch kind {
		case pebble.InternalKeyKindSet, pebble.InternalKeyKindDelete, pebble.InternalKeyKindSingleDelete, pebble.InternalKeyKindDeleteSized:
		case pebble.InternalKeyKindRangeDelete:
			if !ownKey(g, value) && string(value) != string(groupEnd(g)) {
				return fmt.Errorf("%w: range to %x leaves group %d", ErrBadBatch, value, g)
			}
		default:
			return fmt.Errorf("%w: operation %s is not allowed", ErrBadBatch, kind)
		}
	}
	if count != batch.Count() {
		return fmt.Errorf("%w: it has %d operations, its header says %d", ErrBadBatch, count, batch.Count())
	}
	return nil
}
