package history

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

const (
	// BlobLevel is the format level from which a cluster stores blobs.
	BlobLevel = 8
	// MaxBlobBytes is the size of the largest blob.
	MaxBlobBytes = 1 << 30
	// BlobPieceBytes is how much of the content each piece of a blob has, except the last one, which has less. An
	// encrypted piece still fits into one row. It can never change, because it is a part of the stored form.
	BlobPieceBytes = 255 << 10
	// MaxBlobPieces is how many pieces the largest blob has.
	MaxBlobPieces = MaxBlobBytes/BlobPieceBytes + 1

	// BlobIDBytes is the length of a [BlobID].
	BlobIDBytes = len(blobPrefix) + 32

	blobPrefix = "reprise" + blobAnchor
	blobAnchor = "-blob-" // a search for it is fast, because its first byte is rare
)

// BlobID is "reprise-blob-" and 32 hex digits, the first four of which are the slot of the blob. A blob is kept while
// any stored value has its ID, so whoever encodes a value must leave the IDs in it readable.
type BlobID string

// NewBlobID returns the ID of a blob in a slot.
func NewBlobID(slot Slot, random [14]byte) BlobID {
	return BlobID(fmt.Sprintf("%s%04x%x", blobPrefix, slot, random))
}

// Valid reports whether id has the form of an ID.
func (id BlobID) Valid() bool { return len(id) == BlobIDBytes && beginsWithBlobID([]byte(id)) }

// Slot returns the slot of a valid ID.
func (id BlobID) Slot() Slot {
	b, _ := hex.DecodeString(string(id[len(blobPrefix):][:4]))
	return Slot(b[0])<<8 | Slot(b[1])
}

// Name returns the name of a blob, which programs pass on: its ID, a dash and its size in bytes.
func (id BlobID) Name(size int64) string { return string(id) + "-" + strconv.FormatInt(size, 10) }

// ParseBlobName is the inverse of [BlobID.Name].
func ParseBlobName(name string) (_ BlobID, size int64, _ error) {
	id := BlobID(name[:min(len(name), BlobIDBytes)])
	size, err := strconv.ParseInt(strings.TrimPrefix(name[len(id):], "-"), 10, 64)
	if err != nil || !id.Valid() || size < 0 || size > MaxBlobBytes || id.Name(size) != name {
		return "", 0, fmt.Errorf("%.80q is not the name of a blob; want %sHEX-SIZE, as it was returned when the blob was written", name, blobPrefix)
	}
	return id, size, nil
}

func beginsWithBlobID(data []byte) bool {
	if len(data) < BlobIDBytes || string(data[:len(blobPrefix)]) != blobPrefix {
		return false
	}
	digits := data[len(blobPrefix):BlobIDBytes]
	return digits[0] == '0' && len(bytes.TrimLeft(digits, "0123456789abcdef")) == 0 // there are 0x1000 slots
}

// BlobPiece is a part of a blob, as it is sent and stored.
type BlobPiece struct {
	Blob BlobID `json:"blobId"`
	// Number counts the pieces from 0.
	Number int `json:"number,omitempty"`
	// Last ends the blob. Send it when all other pieces are stored.
	Last bool `json:"last,omitempty"`
	// Size is that of the whole content. Of the pieces that are written, only the last one has it.
	Size int64 `json:"size,omitempty"`
	// Token is that of the attempt that writes the blob, which must then have the slot of its instance. Empty: a client.
	Token string `json:"token,omitempty"`
	// Names has the IDs of other blobs that end in this piece of the content. They are kept as long as this blob.
	Names []byte `json:"names,omitempty"`
	// Data is the byte 1 and the content, encrypted if the task hub is.
	Data JSONPayload `json:"data,omitzero"`
}
