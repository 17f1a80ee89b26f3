package patches_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api/historyfile"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/internal/replay"
)

func TestEachRowHasHistoriesThatReplay(t *testing.T) {
	for name := range patches.Table {
		t.Run(shortName(name), func(t *testing.T) {
			s, ok := scenes[name]
			if !ok {
				t.Fatal("add a program to scenes_test.go")
			}
			with := replayed(t, s, name, true)
			if !s.marker && slices.Equal(with, replayed(t, s, name, false)) {
				t.Errorf("the program decides %q with and without the correction", with)
			}
		})
	}
}

// replayed replays a stored history. It returns the decisions other than patches.
func replayed(t *testing.T, s scene, name string, with bool) (decisions []string) {
	file := fileOf(name, with)
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v; record it with: go test ./internal/patches -record", err)
	}
	_, events, err := historyfile.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	if s.input != nil {
		events[1].Body.(*history.ExecutionStarted).Input = s.input
	}
	p, err := replay.NewPlayer(s.registry(), engine.Identity{}, program.Name(), "")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(p.Replay(t.Context(), events), p.CheckEnd(), p.Close(t.Context())); err != nil {
		t.Errorf("%s: %v", file, err)
	}
	found := false
	for _, e := range events {
		if p, ok := e.Body.(*history.PatchApplied); ok {
			found = found || patches.NameOf(p.Patch) == name
		} else if end, ok := e.Body.(*history.ExecutionCompleted); ok {
			decisions = append(decisions, end.Status.String())
		} else if e.ID != history.NoID {
			decisions = append(decisions, e.Body.Kind().String()+" "+history.StepOf(e.Body))
		}
	}
	if found != with {
		t.Errorf("%s has the record: %t", file, found)
	}
	return decisions
}

// Tests may spell a name, to show that it stays.
func TestOnlyTheTableSpellsNames(t *testing.T) {
	own := regexp.MustCompile(`(Patched\(|Corrected\(|Patch: +)"reprise\.`)
	root := os.DirFS("../..")
	err := fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (path == "internal/patches" || entry.Name() == "node_modules" || path != "." && path[0] == '.'):
			return fs.SkipDir
		case filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		data, err := fs.ReadFile(root, path)
		for line := range strings.Lines(string(data)) {
			for _, rest := range strings.Split(line, "reprise.")[1:] {
				if patches.NameOf("reprise."+rest) != "" || own.MatchString(line) {
					t.Errorf("%s must take the name from package patches: %s", path, line)
				}
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
