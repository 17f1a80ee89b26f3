package history

import "time"

// ListPosition is a place in a list. Lists are in the order of positions: newest first, then by ID.
type ListPosition struct {
	Created time.Time
	ID      InstanceID
}

// Compare returns a negative number if p comes before q, 0 if they are the same, and a positive one
// otherwise.
func (p ListPosition) Compare(q ListPosition) int {
	if c := q.Created.Compare(p.Created); c != 0 {
		return c
	}
	switch {
	case p.ID < q.ID:
		return -1
	case p.ID > q.ID:
		return 1
	}
	return 0
}
