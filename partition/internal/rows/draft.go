package rows

import "slices"

// Draft is a [Store] whose writes only it sees. It shows what a turn would do.
type Draft struct {
	below   Reader
	written map[string][]byte // nil: deleted
	keys    []string          // of written, sorted; only those that were set
	err     error             // of DeleteRange; the next read returns it
}

// NewDraft returns a draft without writes.
func NewDraft(below Reader) *Draft { return &Draft{below: below, written: make(map[string][]byte)} }

// Get implements [Reader].
func (d *Draft) Get(key []byte) ([]byte, error) {
	if value, ok := d.written[string(key)]; ok || d.err != nil {
		return value, d.err
	}
	return d.below.Get(key)
}

// Scan implements [Reader].
func (d *Draft) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	if d.err != nil {
		return d.err
	}
	first, _ := slices.BinarySearch(d.keys, string(from))
	own := d.keys[first:]
	more := true
	ownBefore := func(limit []byte) {
		for ; more && len(own) > 0 && own[0] < string(limit); own = own[1:] {
			if value := d.written[own[0]]; value != nil {
				more = fn([]byte(own[0]), value)
			}
		}
	}
	err := d.below.Scan(from, to, func(key, value []byte) bool {
		ownBefore(key)
		if _, replaced := d.written[string(key)]; more && !replaced {
			more = fn(key, value)
		}
		return more
	})
	if err == nil {
		ownBefore(to)
	}
	return err
}

// Set implements [Store].
func (d *Draft) Set(key, value []byte) {
	d.written[string(key)] = value
	if i, found := slices.BinarySearch(d.keys, string(key)); !found {
		d.keys = slices.Insert(d.keys, i, string(key))
	}
}

// WriteAhead implements [Store].
func (d *Draft) WriteAhead(key, value []byte) { d.Set(key, value) }

// Delete implements [Store].
func (d *Draft) Delete(key []byte) { d.written[string(key)] = nil }

// DeleteRange implements [Store].
func (d *Draft) DeleteRange(from, to []byte) {
	d.err = d.Scan(from, to, func(key, _ []byte) bool {
		d.Delete(key)
		return true
	})
}

// AddSize implements [Store]. Reads never see it.
func (*Draft) AddSize([]byte, int64) {}
