package history

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
)

// InputDigest stands for the input of a start, so that a later start with the same ID can be compared with it. The first
// bytes say how it was made, because digests of different codecs or keys tell nothing. Nil is none.
type InputDigest []byte

const methodBytes, inputDigestBytes = 2, 12

// UnknownInput is the digest of an input that has no steady form. It differs from no other.
var UnknownInput = InputDigest{0}

// DigestInput returns the digest of the steady form of an input. method is the same for all senders whose forms can be
// compared. If it is secret, the digest does not help to guess the input.
func DigestInput(method, form []byte) InputDigest {
	key, value := sha256.Sum256(method), sha256.Sum256(form)
	sum := sha256.Sum256(append(key[:], value[:]...))
	return append(key[:methodBytes:methodBytes], sum[:inputDigestBytes-methodBytes]...)
}

// Known reports whether the digest can be compared.
func (d InputDigest) Known() bool { return len(d) == inputDigestBytes }

// IsPlain reports whether the digest was made without a method, as the leader does for plain JSON.
func (d InputDigest) IsPlain() bool { return d.Comparable(DigestInput(nil, nil)) }

// Comparable reports whether two digests were made in the same way.
func (d InputDigest) Comparable(other InputDigest) bool {
	return d.Known() && other.Known() && bytes.Equal(d[:methodBytes], other[:methodBytes])
}

// Differs reports whether two inputs are known to differ.
func (d InputDigest) Differs(other InputDigest) bool {
	return d.Comparable(other) && !bytes.Equal(d, other)
}

// Short returns a number that stands for the execution ID. It is not 0.
func (e ExecutionID) Short() uint64 {
	sum := sha256.Sum256([]byte(e))
	return binary.BigEndian.Uint64(sum[:]) | 1
}
