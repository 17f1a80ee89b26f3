package route

// Merged is a list of which each partition has a part, in the same order. T is an item, and P a
// position in the list.
type Merged[T, P any] struct {
	Parts   int
	Compare func(P, P) int
	Place   func(T) P
	// Read reads a page of a part after a position, and returns the position after which the next page
	// begins; nil: there is none. It may return fewer items than it should, or none at all.
	Read func(part int, after P, limit int) (items []T, next *P, err error)
	// Full reports whether a page has no room for the next item. A page always takes its first one.
	Full func(T) bool
}

// mergeRounds bounds how often a page asks the parts. So a page may be short or empty, although more
// follows.
const mergeRounds = 10

// usualPage is for how many items a page has room at first.
const usualPage = 100

// part is what was read from a partition and not taken yet.
type part[T, P any] struct {
	items []T
	next  *P // nil: nothing more
}

// Page returns up to limit items after a position, and the position after which the next page begins;
// nil: there is none.
func (m Merged[T, P]) Page(after P, limit int) (items []T, next *P, err error) {
	parts := make([]part[T, P], m.Parts)
	for i := range parts {
		parts[i].next = &after
	}
	// A page takes about the same from each part. If it takes more from one, that is asked again.
	share := min(3*limit/max(2*m.Parts, 1)+3, limit)
	items = make([]T, 0, min(limit, usualPage))
	for range mergeRounds {
		err := InParallel(len(parts), func(i int) (err error) {
			if p := &parts[i]; len(p.items) == 0 && p.next != nil {
				p.items, p.next, err = m.Read(i, *p.next, share)
			}
			return err
		})
		if err != nil {
			return nil, nil, err
		}
		for {
			first, known := m.first(parts)
			if first == nil {
				return items, nil, nil
			}
			if !known {
				break
			}
			item := first.items[0]
			if m.Full(item) && len(items) > 0 {
				at := m.Place(items[len(items)-1])
				return items, &at, nil
			}
			first.items = first.items[1:]
			items = append(items, item)
			if len(items) == limit {
				if first, _ := m.first(parts); first == nil {
					return items, nil, nil
				}
				at := m.Place(item)
				return items, &at, nil
			}
		}
		share = limit - len(items) // the part that ran out may have all the rest
	}
	first, _ := m.first(parts)
	return items, first.next, nil
}

// first returns the part with the next item; nil: there is none. known is false if that part must be
// read first.
func (m Merged[T, P]) first(parts []part[T, P]) (first *part[T, P], known bool) {
	var at P
	for i := range parts {
		p := &parts[i]
		var here P
		switch {
		case len(p.items) > 0:
			here = m.Place(p.items[0])
		case p.next != nil:
			here = *p.next
		default:
			continue
		}
		if first == nil || m.Compare(here, at) < 0 {
			first, at, known = p, here, len(p.items) > 0
		}
	}
	return first, known
}
