package releases

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
)

var internalImport = regexp.MustCompile(`("github\.com/reprise-run/reprise/)internal/(?:testing/)?([\w/]+)"`)

// FitImports lets the Go files below dir compile in a module of another commit. Up to release 0.5, the packages
// of internal/testing are directly in internal.
func FitImports(dir, module string) error {
	fit := func(quoted string) string {
		m := internalImport.FindStringSubmatch(quoted)
		for _, pkg := range []string{"internal/" + m[2], "internal/testing/" + m[2]} {
			if _, err := os.Stat(filepath.Join(module, pkg)); err == nil {
				return m[1] + pkg + `"`
			}
		}
		return quoted // the compiler reports it
	}
	return filepath.WalkDir(dir, func(file string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(file) != ".go" {
			return err
		}
		source, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		return os.WriteFile(file, []byte(internalImport.ReplaceAllStringFunc(string(source), fit)), 0o644)
	})
}
