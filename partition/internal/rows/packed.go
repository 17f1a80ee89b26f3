package rows

import (
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/reprise-run/reprise/internal/pack"
)

// The events of an episode repeat each other: they have one time, and an input is often the result before it. A packed
// row stores such parts once. It is one piece with a block of S2, and readers get the original bytes.

const (
	// packedFlag stands in the flags of the piece.
	packedFlag = 0x40
	// MaxPackedBytes is the longest row that is packed.
	MaxPackedBytes = 8 << 10
)

// SetPacked is like [Set], but packs a short row if that saves bytes. It needs format level 8.
func SetPacked(s Store, row, data []byte) {
	if len(data) <= MaxPackedBytes {
		var room [1 << 10]byte
		//lint:ignore SA1019 S2 is a part of the format
		if block := s2.Encode(room[:], data); len(block) < len(data) {
			value := PieceValue(1, block)
			value[1] = packedFlag
			revealBlobs(s, row, data)
			s.Set(append(row, 0, 0), value)
			return
		}
	}
	Set(s, row, data)
}

// Unpack returns the value that [Set] would have written for a packed piece. It returns other values as they are.
func Unpack(value []byte) ([]byte, error) {
	if len(value) < PieceHeader || value[0] != Version || value[1] != packedFlag {
		return value, nil
	}
	size, err := s2.DecodedLen(value[PieceHeader:])
	if err != nil || size > MaxPackedBytes {
		return nil, fmt.Errorf("%w: a packed row has no valid length", pack.ErrMalformed)
	}
	whole := make([]byte, PieceHeader+size)
	copy(whole, value[:PieceHeader])
	whole[1] = Flags
	if _, err := s2.Decode(whole[PieceHeader:], value[PieceHeader:]); err != nil {
		return nil, fmt.Errorf("%w: packed row: %w", pack.ErrMalformed, err)
	}
	return whole, nil
}
