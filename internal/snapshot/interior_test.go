package snapshot

import (
	"container/list"
	"fmt"
	"testing"
)

func TestListKeepsItsEnd(t *testing.T) {
	type ordered struct {
		index map[string]*list.Element
		all   *list.List
	}
	for _, indexed := range []bool{false, true} {
		m := ordered{all: list.New()}
		if first := m.all.PushBack("a"); indexed {
			m.index = map[string]*list.Element{"a": first}
		}
		m.all.PushBack("b")
		kept := Take(&Shared{}, m, false)
		m.all.PushBack("c")
		var got []any
		for e := kept.Value().all.Front(); e != nil && len(got) < 9; e = e.Next() {
			got = append(got, e.Value)
		}
		if fmt.Sprint(got) != "[a b]" {
			t.Errorf("with an index: %t; got %v", indexed, got)
		}
	}
}
