package leader

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestMapNamesEachFileOnce(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	_, fileMap, _ := strings.Cut(string(doc), "# Files")
	named := map[string]int{"doc.go": 1}
	for _, file := range regexp.MustCompile(`\w+\.go\b`).FindAllString(fileMap, -1) {
		named[file]++
	}
	for _, file := range files {
		if named[file] != 1 && !strings.HasSuffix(file, "_test.go") {
			t.Errorf("the map in doc.go names %s %d times, want once", file, named[file])
		}
		delete(named, file)
	}
	for file := range named {
		t.Errorf("the map in doc.go names %s, which does not exist", file)
	}
}
