package lint

import (
	"fmt"
	"strconv"
	"strings"
)

// light lists the packages for programs that are no nodes, and heavy the modules that these must not link.
var (
	light = []string{"client", "otelreprise", "sse", "worker"}
	heavy = []string{"github.com/cockroachdb/pebble", "github.com/hashicorp/memberlist", "github.com/hashicorp/raft"}
)

// checkLinks follows the imports of the light packages through this module.
func (t *Tree) checkLinks() (found []Finding) {
	imports := map[string][]string{}
	for _, f := range t.files {
		for _, spec := range f.syntax.Imports {
			if target, err := strconv.Unquote(spec.Path.Value); err == nil && !f.test { // the parser has checked it
				imports[f.pkg] = append(imports[f.pkg], target)
			}
		}
	}
	for _, pkg := range light {
		if way := t.wayToHeavy(imports, pkg, map[string]bool{}); way != nil {
			found = append(found, Finding{File: pkg, Message: fmt.Sprintf("%s must not link %s: it imports %s", pkg, way[len(way)-1], strings.Join(way, ", which imports "))})
		}
	}
	return found
}

// wayToHeavy returns a chain of imports from a package to a heavy module; nil if there is none.
func (t *Tree) wayToHeavy(imports map[string][]string, pkg string, seen map[string]bool) []string {
	if seen[pkg] {
		return nil
	}
	seen[pkg] = true
	for _, target := range imports[pkg] {
		if dir, ours := t.local(target); ours {
			if way := t.wayToHeavy(imports, dir, seen); way != nil {
				return append([]string{shown(dir)}, way...)
			}
		}
		for _, module := range heavy {
			if under(target, module) {
				return []string{target}
			}
		}
	}
	return nil
}
