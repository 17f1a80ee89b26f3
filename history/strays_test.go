package history

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestStraysAgeAndStayFew(t *testing.T) {
	now := time.Unix(1000, 0)
	var s *Strays
	s = s.With(now, Stray{Instance: "a"}, Stray{Instance: "b"}).With(now.Add(time.Second), Stray{Instance: "b"})
	if want := []Stray{{"b", 0}, {"a", time.Second}}; !slices.Equal(s.All, want) {
		t.Errorf("got %v, want %v", s.All, want)
	}
	for i := range 20 {
		s = s.With(s.asOf.Add(time.Second), Stray{Instance: InstanceID(fmt.Sprint(i))})
	}
	if len(s.All) != maxNamedStrays+1 || s.All[maxNamedStrays] != (Stray{Age: maxNamedStrays * time.Second}) {
		t.Errorf("got %v, want the older ones as one without a name", s.All)
	}
}
