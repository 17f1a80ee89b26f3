package rows

import "slices"

// Draft is a [Store] whose writes only it sees. It shows what a turn would do.
type Draft struct {
	below   Reader
	written map[string][]byte // nil: deleted
	keys    []string          // of written; the first sorted ones are in order
	sorted  int
	ranges  [][2]string // that were deleted
}

// NewDraft returns a draft without writes.
func NewDraft(below Reader) *Draft { return &Draft{below: below, written: make(map[string][]byte)} }

// Get implements [Reader].
func (d *Draft) Get(key []byte) ([]byte, error) {
	if value, ok := d.written[string(key)]; ok || d.inRange(key) {
		return value, nil
	}
	return d.below.Get(key)
}

func (d *Draft) inRange(key []byte) bool {
	return slices.ContainsFunc(d.ranges, func(r [2]string) bool { return r[0] <= string(key) && string(key) < r[1] })
}

// keysFrom returns the written keys from one on, in order. A turn scans between its writes, and a rewind after very many.
func (d *Draft) keysFrom(from []byte) []string {
	if len(d.keys)-d.sorted > 16 {
		slices.Sort(d.keys)
		d.sorted = len(d.keys)
	}
	for ; d.sorted < len(d.keys); d.sorted++ {
		key := d.keys[d.sorted]
		i, _ := slices.BinarySearch(d.keys[:d.sorted], key)
		copy(d.keys[i+1:], d.keys[i:d.sorted])
		d.keys[i] = key
	}
	first, _ := slices.BinarySearch(d.keys, string(from))
	return d.keys[first:]
}

// Scan implements [Reader].
func (d *Draft) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	own, more := d.keysFrom(from), true
	ownBefore := func(limit []byte) {
		for ; more && len(own) > 0 && own[0] < string(limit); own = own[1:] {
			if value := d.written[own[0]]; value != nil {
				more = fn([]byte(own[0]), value)
			}
		}
	}
	err := d.below.Scan(from, to, func(key, value []byte) bool {
		ownBefore(key)
		if _, replaced := d.written[string(key)]; more && !replaced && !d.inRange(key) {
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
	known, k := len(d.written), string(key)
	if d.written[k] = value; len(d.written) > known {
		d.keys = append(d.keys, k)
	}
}

// WriteAhead implements [Store].
func (d *Draft) WriteAhead(key, value []byte) { d.Set(key, value) }

// Delete implements [Store].
func (d *Draft) Delete(key []byte) { d.Set(key, nil) }

// DeleteRange implements [Store].
func (d *Draft) DeleteRange(from, to []byte) {
	for _, key := range d.keysFrom(from) {
		if key >= string(to) {
			break
		}
		d.written[key] = nil
	}
	d.ranges = append(d.ranges, [2]string{string(from), string(to)})
}

// AddSize implements [Store]. Reads never see it.
func (*Draft) AddSize([]byte, int64) {}
