package lint

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// maxFiles bounds the source files of a folder, without tests and generated code.
const maxFiles = 60

// ceilings are for the folders that are fuller. A ceiling only falls, and no folder is added.
var ceilings = map[string]int{
	"client":           70,
	"history":          78,
	"partition":        134,
	"partition/leader": 172,
	"raftlog":          66,
}

func (t *Tree) checkFolders(ceilings map[string]int) (found []Finding) {
	counts := map[string]int{}
	for _, f := range t.files {
		if !f.test && !f.generated {
			counts[f.pkg]++
		}
	}
	for _, pkg := range slices.Sorted(maps.Keys(counts)) {
		n, ceiling := counts[pkg], cmp.Or(ceilings[pkg], maxFiles)
		switch enough := max(n+n/20, maxFiles); {
		case n > ceiling:
			found = append(found, Finding{File: pkg, Message: fmt.Sprintf("%d source files; the ceiling is %d, so give some a package of their own", n, ceiling)})
		case ceiling > enough:
			found = append(found, Finding{File: pkg, Message: fmt.Sprintf("%d source files; lower the ceiling to %d in internal/lint/folders.go", n, enough)})
		}
	}
	return found
}
