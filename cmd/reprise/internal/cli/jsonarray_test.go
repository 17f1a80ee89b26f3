package cli

import (
	"strings"
	"testing"
)

func TestJSONArrayPrintsEachElementAtOnce(t *testing.T) {
	elements := []any{map[string]any{"a": []int{1, 2}, "b": "<\n]\n"}, []int{}, "last"}
	for n := range len(elements) + 1 {
		var got, want strings.Builder
		array := JSONArray{To: &got}
		for _, e := range elements[:n] {
			before := got.Len()
			if err := array.Add(e); err != nil || got.Len() == before {
				t.Fatalf("%v was not printed: %v", e, err)
			}
		}
		if err := array.End(); err != nil {
			t.Fatal(err)
		}
		if err := WriteJSON(&want, elements[:n], true); err != nil || got.String() != want.String() {
			t.Errorf("got %q, want %q: %v", &got, &want, err)
		}
	}
}
