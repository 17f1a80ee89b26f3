package history

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/parse"
)

// ReleaseName returns the name under which the cluster lists and compares a release of your code. It has no spaces
// or quotes around it, no line breaks and no invisible characters. Of a hash or a very long name, it is the beginning.
// It is empty if text has no name.
func ReleaseName(text string) string {
	name := parse.Release(text)
	if len(name) >= 32 && strings.TrimLeft(name, "0123456789abcdef") == "" {
		return name[:12]
	}
	return Shorten(name, 128)
}

// ShortProgram returns the [ReleaseName] of Program, or "unknown".
func (g *GoWorker) ShortProgram() string { return cmp.Or(ReleaseName(g.Program), "unknown") }

// VersionsOf returns the versions in which the worker binds an orchestrator. It may bind it without one, too.
func (g *GoWorker) VersionsOf(name string) (versions []string) {
	at, _ := slices.BinarySearch(g.Versions, name+"@")
	for _, bound := range g.Versions[at:] {
		version, ok := strings.CutPrefix(bound, name+"@")
		if !ok {
			break
		}
		versions = append(versions, version)
	}
	return versions
}

// listed returns the names that the user has bound in a worker, with their versions.
func (w *Worker) listed(kind WorkKind) map[string][]string {
	if w.Go == nil {
		return w.Filter[kind]
	}
	all := make(map[string][]string)
	for i := 0; w.Names != nil && i < len(w.Names[kind]); i++ {
		name := w.Names[kind][i]
		if kind != OrchestratorWork {
			all[name] = nil
		} else if !builtin.Is(name) {
			all[name] = w.Go.VersionsOf(name)
		}
	}
	return all
}
