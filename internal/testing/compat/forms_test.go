package compat

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

const (
	root = "../../.."
	// firstComparedLevel is that of release 0.3. Package e2e/olddata covers the stored forms of earlier releases.
	firstComparedLevel = 4
)

// goldenFile matches the files that hold stored and sent forms. The tests beside each file check that the
// code writes these forms.
var goldenFile = regexp.MustCompile(`/testdata/(wire\.txt|(\w+\.)?golden\.txt|events\.[^/]*hex)$`)

// TestReleasedFormsStay: each form of a release is still in its golden file. New forms need a new
// format level, or nodes of that release would get them.
func TestReleasedFormsStay(t *testing.T) {
	dose.FullOnly(t, "needs the history of the repository")
	releases.NeedHistory(t)
	all, err := releases.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range all {
		if r.FormatLevel < firstComparedLevel {
			continue
		}
		t.Run(r.Name, func(t *testing.T) {
			source := t.TempDir()
			if err := releases.Checkout(t.Context(), r.Commit, source); err != nil {
				t.Fatal(err)
			}
			checkForms(t, r, source)
		})
	}
}

func checkForms(t *testing.T, r releases.Release, source string) {
	lost, added, err := compareForms(os.DirFS(source), os.DirFS(root))
	if err != nil {
		t.Fatal(err)
	}
	for _, form := range withoutRetired(lost) {
		t.Errorf("a form of release %s has changed, or is gone: %s", r.Name, form)
	}
	if len(added) > 0 && (layout.Release == r.Name || layout.FormatLevel <= r.FormatLevel) {
		t.Errorf("release %s lacks %d forms, for example %s\nRaise Release and FormatLevel in internal/layout/release.go.", r.Name, len(added), added[0])
	}
}

// compareForms returns the forms that only the released tree has, and those that only the present one has.
func compareForms(released, present fs.FS) (lost, added []string, err error) {
	before, err := formsIn(released)
	if err != nil {
		return nil, nil, err
	}
	after, err := formsIn(present)
	return without(before, after), without(after, before), err
}

// without returns the elements of a that the sorted b lacks.
func without(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool {
		_, found := slices.BinarySearch(b, s)
		return found
	})
}

// withoutWalls gives a file the same name before and after its package has moved below internal, or into a
// folder that groups packages.
var withoutWalls = strings.NewReplacer("cluster/layout/", "layout/", "internal/hosts/", "", "internal/member/", "", "internal/", "")

// formsIn returns the forms of all golden files, sorted, each with the name of its file.
func formsIn(tree fs.FS) (all []string, err error) {
	err = walk(tree, func(name string) error {
		if !goldenFile.MatchString(name) {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		forms, err := splitForms(name, strings.ReplaceAll(string(text), "\r\n", "\n"))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if isRowList(name) { // a row may move to another room
			name, _, _ = strings.Cut(name, "/")
		}
		name = withoutWalls.Replace(name)
		for _, form := range forms {
			all = append(all, name+": "+form)
		}
		return nil
	})
	if err == nil && len(all) == 0 {
		err = errors.New("there is no golden file")
	}
	slices.Sort(all)
	return all, err
}

// walk calls fn with each file of a tree that belongs to the project.
func walk(tree fs.FS, fn func(name string) error) error {
	return fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !d.IsDir():
			return fn(name)
		case name != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "node_modules"):
			return fs.SkipDir
		}
		return nil
	})
}

// splitForms divides a golden file into parts that must stay as they are.
func splitForms(name, text string) ([]string, error) {
	switch {
	case path.Ext(name) == ".hex":
		return splitEvents(text)
	case path.Base(name) == "wire.txt":
		return strings.Split(strings.TrimSpace(text), "\n"), nil
	case isRowList(name):
		return hexLines.FindAllString(text, -1), nil
	case strings.HasPrefix(text, "{"):
		return splitJSON(text)
	}
	return splitCases(text), nil
}

// isRowList reports whether a golden file has the rows of one topic, each as a key, a value and a description.
func isRowList(name string) bool { return strings.HasSuffix(name, ".golden.txt") }

// splitEvents returns the version bytes of a list of events, and each event.
func splitEvents(text string) ([]string, error) {
	stored, err := hex.DecodeString(strings.TrimSpace(text))
	if err != nil {
		return nil, err
	}
	offsets, err := history.EventOffsets(stored)
	if err != nil {
		return nil, err
	}
	forms := []string{fmt.Sprintf("version %x", stored[:2])}
	for i := range len(offsets) - 1 {
		forms = append(forms, fmt.Sprintf("event %x", stored[offsets[i]:offsets[i+1]]))
	}
	return forms, nil
}

var (
	comment  = regexp.MustCompile(`(?m)^#.*\n`)
	hexLine  = regexp.MustCompile(`(?m)^[0-9a-f]+$`)
	hexLines = regexp.MustCompile(`(?m)^[0-9a-f]+$(\n[0-9a-f]+$)*`)
)

// splitCases returns the name and the bytes of each case in a file of package datadriven. Descriptions for
// people may change.
func splitCases(text string) (forms []string) {
	for block := range strings.SplitSeq(comment.ReplaceAllString(text, ""), "\n\n") {
		if name, output, _ := strings.Cut(strings.TrimSpace(block), "\n"); name != "" {
			forms = append(forms, name+" "+strings.Join(hexLine.FindAllString(output, -1), " "))
		}
	}
	return forms
}

// splitJSON returns each plain value of a JSON document, with its path.
func splitJSON(text string) (forms []string, err error) {
	var visit func(at string, value any)
	visit = func(at string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for name, below := range value {
				visit(at+"."+name, below)
			}
		case []any:
			for i, below := range value {
				visit(fmt.Sprintf("%s[%d]", at, i), below)
			}
		default:
			forms = append(forms, fmt.Sprintf("%s = %#v", at, value))
		}
	}
	var document any
	err = json.Unmarshal([]byte(text), &document)
	visit("", document)
	return forms, err
}

func TestFormsMayOnlyBeAdded(t *testing.T) {
	events := func(ids ...int32) string {
		var all []history.Event
		for _, id := range ids {
			all = append(all, history.Event{Body: &history.TaskCompleted{TaskID: id}})
		}
		return hex.EncodeToString(history.EncodeEvents(all))
	}
	for _, c := range []struct {
		file, before, after string
		lost, added         int
	}{
		{"wire.txt", "a.X\na.Z\n", "a.X\r\na.Y\r\na.Z\r\n", 0, 1},
		{"wire.txt", "a.X\na.Z\n", "a.X\na.Y\n", 1, 1},
		{"golden.txt", "row a\n----\n01\nold words\n", "# why\nrow b\n----\n02\n\nrow a\n----\n01\nnew words\n", 0, 1},
		{"golden.txt", "row a\n----\n01\n", "row a\n----\n01\n02\n", 1, 1},
		{"golden.txt", "row a\n----\n01\n\nrow b\n----\n02\n", "row a\n----\n02\n\nrow b\n----\n01\n", 2, 2},
		{"golden.txt", `{"a": {"x": 1}}`, `{"a": {"x": 1, "y": [2]}}`, 0, 1},
		{"golden.txt", `{"a": {"x": 1}}`, `{"a": {"x": "1"}}`, 1, 1},
		{"queues.golden.txt", "rows\n----\n01\n02\na key\n03\n04\na run\n", "rows\n----\n03\n04\na ticket\n01\n05\na key\n", 1, 1},
		{"events.v1.hex", events(1, 2), events(1, 2, 3), 0, 1},
		{"events.v1.hex", events(1, 2), events(1, 3), 1, 1},
	} {
		tree := func(text string) fs.FS { return fstest.MapFS{"p/testdata/" + c.file: {Data: []byte(text)}} }
		lost, added, err := compareForms(tree(c.before), tree(c.after))
		if err != nil || len(lost) != c.lost || len(added) != c.added {
			t.Errorf("from %q to %q: lost %q, added %q, %v; want %d and %d", c.before, c.after, lost, added, err, c.lost, c.added)
		}
	}
}
