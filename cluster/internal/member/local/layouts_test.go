package local

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/layout"
)

func TestLayoutCountsFromItsDueLevel(t *testing.T) {
	const oldest, newest = layout.OldestLevel, layout.FormatLevel
	for name, c := range map[string]struct {
		nodes      []layout.Node
		alone, due int
	}{
		"with peers":        {[]layout.Node{{Name: "a"}, {Name: "b"}}, newest, oldest},
		"alone":             {[]layout.Node{{Name: "a"}}, newest, newest},
		"alone, on request": {[]layout.Node{{Name: "a"}}, oldest, oldest},
		"removed":           {[]layout.Node{{Name: "b"}}, newest, oldest},
	} {
		data, err := OpenDataDir(vfs.NewMem(), "/data", "a", false)
		if err != nil {
			t.Fatal(err)
		}
		ls, l := NewLayouts(data, c.alone), layout.New("c", c.nodes, 1)
		ls.OnChange, l.FormatLevel = func() {}, 0
		for level := 1; level <= newest; level++ {
			l = l.WithFormatLevel(level)
			ls.Learn(l)
			if works := level >= c.due; (ls.Current() == l) != works || (ls.PartitionOf(0) == 1) != works || ls.Newest() != l {
				t.Errorf("%s, level %d: it works with %+v", name, level, ls.Current())
			}
			if ls.FormatLevel() < oldest || data.Record().Format != max(level, oldest) {
				t.Errorf("%s, level %d: it works at level %d, and the directory has %d", name, level, ls.FormatLevel(), data.Record().Format)
			}
		}
	}
}
