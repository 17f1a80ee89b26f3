package batchbuf

import (
	"math/bits"
	"sync"

	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// The buffers that are lent have a power of two from 256 KiB to 2 MiB as their size.
const (
	leastBits = 18
	mostBits  = 21

	// Least is the size of the smallest buffer that is lent.
	Least = 1 << leastBits
	// spare is room for the keys and headers that callers do not count.
	spare = 4 << 10
)

// batch is a *pebble.Batch.
type batch interface {
	Repr() []byte
	SetRepr([]byte) error
	Close() error
}

// free has buffers by their size. The garbage collector takes those that are not used.
var free [mostBits - leastBits + 1]sync.Pool

// Reserve makes room for so many more bytes in a batch without an index. It leaves small batches to Pebble.
// Earlier results of the batch's Repr are no longer valid.
func Reserve(b batch, bytes int) {
	old := b.Repr()
	need := len(old) + bytes + spare
	if need <= max(cap(old), Least/2) {
		return
	}
	_ = b.SetRepr(append(Take(max(need, 2*len(old))), old...)) // the same rows; cannot fail
	Give(old)
}

// Close closes a batch and takes its buffer. If the batch was committed, its fsync must have ended.
func Close(b batch) error {
	// If Pebble keeps the buffer instead of a copy in a memtable, the commit has taken it from the batch.
	if buffer := b.Repr(); cap(buffer) >= Least {
		_ = b.SetRepr(make([]byte, batchrepr.HeaderLen, 1<<10)) // an empty batch is valid
		Give(buffer)
	}
	return b.Close()
}

// Give takes a buffer, or the Repr of a batch, that is no longer used. Nothing may refer to these bytes afterwards.
func Give(buffer []byte) {
	if n := bits.Len(uint(cap(buffer))) - 1; n >= leastBits && n <= mostBits && cap(buffer) == 1<<n {
		kept := buffer[:0]
		free[n-leastBits].Put(&kept)
	}
}

// Take returns an empty buffer with room for at least so many bytes.
func Take(bytes int) []byte {
	n := bits.Len(uint(max(bytes, Least) - 1))
	if n > mostBits {
		return make([]byte, 0, bytes)
	}
	if buffer, ok := free[n-leastBits].Get().(*[]byte); ok {
		return *buffer
	}
	return make([]byte, 0, 1<<n)
}
