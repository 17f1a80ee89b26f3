package valuefiles

import (
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2"
)

// Referred returns the values of a file to which rows still refer, each with the key of one such row.
func Referred(store pebble.Reader, id File) (map[Ref][]byte, error) {
	owners, err := Owners(store, id)
	if err != nil {
		return nil, err
	}
	keys := make(map[Ref][]byte)
	for _, owner := range owners {
		key, row, r, err := owned(store, owner)
		if err != nil {
			return nil, err
		}
		if row != nil {
			keys[r] = key
		}
	}
	return keys, nil
}

// CopyOf returns the block of a value for a replica that has lost it, or nil if this one lacks it, too. key may name a row
// that has had the value, because that may have left its file here.
func (f *Files) CopyOf(store pebble.Reader, group uint32, r Ref, key []byte) ([]byte, error) {
	data := make([]byte, r.Size)
	if err := f.Read(group, r, data); !pebble.IsCorruptionError(err) {
		return data, err
	}
	if len(key) == 0 {
		return nil, nil
	}
	value, err := f.Get(store, key)
	if b := Compress(nil, value); err == nil && r.Fits(b.Data) {
		return b.Data, nil
	}
	return nil, err
}

// Fits reports whether data is the block that a reference stands for.
func (r Ref) Fits(data []byte) bool {
	return len(data) == int(r.Size) && crc32.Checksum(data, castagnoli) == r.Sum
}
