package languages

import (
	"os"
	"regexp"
	"testing"

	"github.com/reprise-run/reprise/internal/layout"
)

// A package sends its version to the host, which refuses another release. pyproject.toml takes that of _version.py.
func TestPackagesHaveTheRelease(t *testing.T) {
	for name, pattern := range map[string]string{
		"typescript/package.json":        `(?m)^  "version": "(.*)",$`,
		"typescript/package-lock.json":   `(?m)^  "version": "(.*)",$`,
		"python/src/reprise/_version.py": `(?m)^VERSION = "(.*)"$`,
	} {
		text, err := os.ReadFile("../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		if found, want := regexp.MustCompile(pattern).FindSubmatch(text), layout.Release+".0"; found == nil || string(found[1]) != want {
			t.Errorf("%s must have the version %s, and has %q", name, want, found)
		}
	}
}
