package stepnames

import (
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// List has each name once. It holds one more than it shows.
type List []string

const maxShown = 20

// With adds the names that it lacks, as far as there is room.
func (s List) With(names ...string) List {
	for _, name := range names {
		if len(s) <= maxShown && !slices.Contains(s, name) {
			s = append(s, name)
		}
	}
	return s
}

func (s List) String() string {
	var quoted []string
	for _, name := range s {
		quoted = append(quoted, strconv.Quote(history.Shorten(name, 100)))
	}
	if len(s) > maxShown {
		quoted[maxShown] = "and more"
	}
	return strings.Join(quoted, ", ")
}
