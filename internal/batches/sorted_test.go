package batches

import (
	"encoding/json"
	"testing"
)

func TestSortedEndsBeforeAnItemCanRepeat(t *testing.T) {
	for list, want := range map[string]int64{
		`[8, 9, 10, 11]`:      4,
		`[11, 10, 9, 8]`:      4,
		`["10a", "9f", "a0"]`: 3,
		`[{"id":9,"n":"zz"}, {"id":10,"n":"a"}, {"id":11,"n":"b"}]`: 3,
		`[1, 2, 2, 3]`:        2,
		`[1, 2, 1, 3, 4]`:     2,
		`[9, 10, 9]`:          2,
		`["<", "\u003c"]`:     1,
		`[{"a": 1}, {"a":1}]`: 1,
	} {
		var items []json.RawMessage
		if err := json.Unmarshal([]byte(list), &items); err != nil {
			t.Fatal(err)
		}
		var s Sorted
		for _, item := range items {
			if err := s.Add(item); err != nil {
				t.Fatal(err)
			}
		}
		if s.Count != want {
			t.Errorf("%s has %d sorted items, want %d", list, s.Count, want)
		}
	}
}
