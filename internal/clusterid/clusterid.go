package clusterid

import (
	"crypto/rand"
	"encoding/hex"
)

const length = 32

// New returns the ID of a cluster that begins empty.
func New() string {
	var id [length / 2]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// Restored returns the ID of a cluster that begins with a backup of the old one, whose ID may be unknown.
func Restored(old string) string {
	if len(old) != length {
		return New()
	}
	return old[:length/2] + New()[length/2:]
}

// Related reports whether two clusters go back to the same empty one.
func Related(a, b string) bool {
	return len(a) == length && len(b) == length && a[:length/2] == b[:length/2]
}
