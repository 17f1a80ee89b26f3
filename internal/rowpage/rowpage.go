package rowpage

import (
	"encoding/binary"
	"errors"

	"github.com/cespare/xxhash/v2"
)

const (
	// usualRows is how many rows a page has on average, if they are small.
	usualRows = 2048
	// maxBytes is the size at which a page ends in any case. The last row can exceed it.
	maxBytes = 1 << 20
)

// ErrMalformed: a page does not consist of rows.
var ErrMalformed = errors.New("malformed page of rows")

// Append adds a row to a page: length and bytes of the key, then of the value.
func Append(page, key, value []byte) []byte {
	page = binary.AppendUvarint(page, uint64(len(key)))
	page = append(page, key...)
	page = binary.AppendUvarint(page, uint64(len(value)))
	return append(page, value...)
}

// Ends reports whether a page ends after the row with this key. page is the page with that row.
func Ends(page, key []byte) bool {
	return len(page) >= maxBytes || xxhash.Sum64(key)%usualRows == 0
}

// Each calls row for each row of a page, until it returns an error. Key and value are parts of the page.
func Each(page []byte, row func(key, value []byte) error) error {
	for len(page) > 0 {
		key, value, rest, err := First(page)
		if err != nil {
			return err
		}
		if err := row(key, value); err != nil {
			return err
		}
		page = rest
	}
	return nil
}

// First returns the first row of a page, and the others.
func First(page []byte) (key, value, rest []byte, err error) {
	if key, rest, err = cut(page); err == nil {
		value, rest, err = cut(rest)
	}
	return key, value, rest, err
}

func cut(b []byte) (text, rest []byte, err error) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(b)-size) {
		return nil, nil, ErrMalformed
	}
	end := size + int(n)
	return b[size:end:end], b[end:], nil
}
