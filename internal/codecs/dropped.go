package codecs

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// A replay must not drop a field of a message or a result that the first reading has kept. So the history
// says which fields those readings have dropped. Most drop none, and a run notes each field only once.
//
// A field is a path of package fields. A note has only digests, because the keys of maps may be secret.

const (
	digestsPerNote = (history.MaxPatchNameBytes - len(patches.DroppedFields)) * 3 / 4 / crc32.Size
	// maxDropped bounds the fields that an execution notes. Then it notes whole messages.
	maxDropped = 1024
)

// NoteDropped notes that a first reading drops these fields of a message.
func (l *Log) NoteDropped(message string, paths []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var digests []byte
	for _, path := range paths {
		if len(l.dropped) >= maxDropped && !l.wasDropped(message, path) {
			path = ""
		}
		if !l.wasDropped(message, path) {
			set(&l.dropped, fieldDigest(message, path), true)
			digests = binary.BigEndian.AppendUint32(digests, fieldDigest(message, path))
		}
	}
	for some := range slices.Chunk(digests, digestsPerNote*crc32.Size) {
		l.notes = append(l.notes, patches.DroppedFields+base64.RawURLEncoding.EncodeToString(some))
	}
}

// WasDropped reports whether a first reading has dropped a field of a message, or an object around it.
func (l *Log) WasDropped(message, path string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.wasDropped(message, path)
}

func (l *Log) wasDropped(message, path string) bool {
	for ok := true; ok; path, _, ok = strings.CutLast(path, ".") {
		if l.dropped[fieldDigest(message, path)] {
			return true
		}
	}
	return false
}

// takeDropped takes the digests of a recorded note. Call with mu held.
func (l *Log) takeDropped(text string) {
	digests, _ := base64.RawURLEncoding.DecodeString(text) // a field that is lost here parks the run
	for ; len(digests) >= crc32.Size; digests = digests[crc32.Size:] {
		set(&l.dropped, binary.BigEndian.Uint32(digests), true)
	}
}

func fieldDigest(message, path string) uint32 { return crc32.ChecksumIEEE([]byte(message + path)) }
