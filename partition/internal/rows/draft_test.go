package rows

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

type noRows struct{}

func (noRows) Get([]byte) ([]byte, error)                       { return nil, nil }
func (noRows) Scan(_, _ []byte, _ func(_, _ []byte) bool) error { return nil }

func TestDraftsReadLikeAMap(t *testing.T) {
	random, want := rand.New(rand.NewPCG(1, 2)), map[string]string{}
	someKey := func() string { return string(rune('a' + random.IntN(20))) }
	d := NewDraft(noRows{})
	for step := range 500 {
		switch key, to := someKey(), someKey(); random.IntN(12) {
		case 0:
			d = NewDraft(d)
		case 1:
			d.DeleteRange([]byte(key), []byte(to))
			maps.DeleteFunc(want, func(k, _ string) bool { return k >= key && k < to })
		case 2, 3:
			d.Delete([]byte(key))
			delete(want, key)
		default:
			want[key] = fmt.Sprint(step)
			d.Set([]byte(key), []byte(want[key]))
		}
		var got, right []string
		from, to, most := someKey(), someKey(), 1+random.IntN(9)
		for _, key := range slices.Sorted(maps.Keys(want)) {
			if key >= from && key < to && len(right) < most {
				right = append(right, key+want[key])
			}
		}
		err := d.Scan([]byte(from), []byte(to), func(key, value []byte) bool {
			got = append(got, string(key)+string(value))
			return len(got) < most
		})
		if err != nil || !slices.Equal(got, right) {
			t.Fatalf("step %d: scanned %v, %v; want %v", step, got, err, right)
		}
		if value, err := d.Get([]byte(from)); err != nil || string(value) != want[from] {
			t.Fatalf("step %d: got %q, %v; want %q", step, value, err, want[from])
		}
	}
}
