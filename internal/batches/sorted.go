package batches

import (
	"bytes"
	"cmp"
	"encoding/json"
)

// Sorted counts the first items of a list for as long as they are strictly sorted. That proves with little state that no two of
// them are equal. So their keys need no position, and stay the same if a restored batch lists other items before them.
type Sorted struct {
	Count int64           `json:"count,omitempty"`
	Last  json.RawMessage `json:"last,omitempty"`
	// Broken has a bit for each order that the list does not have.
	Broken uint8 `json:"broken,omitempty"`
}

// noOrder is Broken for a list that neither rises nor falls, by its bytes or by its numbers.
const noOrder = 1<<4 - 1

// Add takes the next item of the list.
func (s *Sorted) Add(item json.RawMessage) (err error) {
	if s.Broken == noOrder {
		return nil
	}
	if item, err = json.Marshal(item); err != nil { // as it is in the input of a part
		return err
	}
	if s.Count > 0 {
		byBytes, byNumbers := bytes.Compare(s.Last, item), compareNumbers(s.Last, item)
		for bit, holds := range [...]bool{byBytes < 0, byBytes > 0, byNumbers < 0, byNumbers > 0} {
			if !holds {
				s.Broken |= 1 << bit
			}
		}
	}
	if s.Last = nil; s.Broken != noOrder {
		s.Count, s.Last = s.Count+1, item
	}
	return nil
}

// compareNumbers is bytes.Compare, but puts 9 before 10.
func compareNumbers(a, b []byte) int {
	for len(a) > 0 && len(b) > 0 {
		x, y := digitsIn(a), digitsIn(b)
		if x == 0 || y == 0 {
			x, y = 1, 1
		}
		if order := cmp.Or(cmp.Compare(x, y), bytes.Compare(a[:x], b[:y])); order != 0 {
			return order
		}
		a, b = a[x:], b[y:]
	}
	return cmp.Compare(len(a), len(b))
}

// digitsIn counts the digits with which a text begins.
func digitsIn(text []byte) int { return len(text) - len(bytes.TrimLeft(text, "0123456789")) }
