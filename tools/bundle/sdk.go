package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// writeTypeScript writes the npm package whose built source is in r.sdk. It sends the version of its package.json to
// the host, and needs the launcher of exactly that version.
func (r release) writeTypeScript() error {
	dir := os.DirFS(r.sdk)
	text, err := fs.ReadFile(dir, "package.json")
	if err != nil {
		return err
	}
	var source struct {
		Name, Version string
		Files         []string
	}
	var fields map[string]json.RawMessage // the order within "exports" counts
	if err := errors.Join(json.Unmarshal(text, &source), json.Unmarshal(text, &fields)); err != nil {
		return fmt.Errorf("read package.json: %w", err)
	}
	if err := r.checkRelease(source.Name, source.Version); err != nil {
		return err
	}
	manifest := map[string]any{"dependencies": map[string]string{npmName: r.version}}
	for key, value := range fields {
		if key != "scripts" && key != "devDependencies" && key != "dependencies" {
			manifest[key] = value
		}
	}
	files, err := readFiles(dir, append(source.Files, "README.md")...)
	if err != nil {
		return err
	}
	own, err := r.ownLicense()
	if err != nil {
		return err
	}
	return r.writeTarball(source.Name, manifest, append(files, own...))
}

var versionLine = regexp.MustCompile(`(?m)^VERSION = "(.*)"$`)

// versionFile has the version that the Python package sends to the host.
const versionFile = "reprise/_version.py"

// writePython writes the wheel whose source is in r.sdk. It needs the program of exactly the same version.
func (r release) writePython(version string) error {
	var settings struct {
		Project struct {
			Name, Description, Readme string
			RequiresPython            string                       `toml:"requires-python"`
			EntryPoints               map[string]map[string]string `toml:"entry-points"`
		}
	}
	if _, err := toml.DecodeFS(os.DirFS(r.sdk), "pyproject.toml", &settings); err != nil {
		return fmt.Errorf("read pyproject.toml: %w", err)
	}
	project := settings.Project
	files, errFiles := readFiles(os.DirFS(path.Join(r.sdk, "src")), "reprise")
	readme, errReadme := fs.ReadFile(os.DirFS(r.sdk), project.Readme)
	own, errLicense := r.ownLicense()
	if err := errors.Join(errFiles, errReadme, errLicense); err != nil {
		return err
	}
	files = slices.DeleteFunc(files, func(f file) bool { return strings.Contains(f.name, "__pycache__/") })
	i := slices.IndexFunc(files, func(f file) bool { return f.name == versionFile && versionLine.Match(f.data) })
	if i < 0 {
		return fmt.Errorf("%s does not set VERSION", versionFile)
	}
	if err := r.checkRelease(project.Name, string(versionLine.FindSubmatch(files[i].data)[1])); err != nil {
		return err
	}
	files[i].data = versionLine.ReplaceAllLiteral(files[i].data, fmt.Appendf(nil, "VERSION = %q", version))
	w := wheel{
		name: project.Name, version: version, summary: project.Description, platforms: "any", files: files, licenses: own, readme: readme,
		headers: fmt.Sprintf("Requires-Python: %s\nRequires-Dist: %s==%s\n", project.RequiresPython, wheelName, version),
	}
	for _, group := range slices.Sorted(maps.Keys(project.EntryPoints)) {
		w.entryPoints = fmt.Appendf(w.entryPoints, "[%s]\n", group)
		for _, name := range slices.Sorted(maps.Keys(project.EntryPoints[group])) {
			w.entryPoints = fmt.Appendf(w.entryPoints, "%s = %s\n", name, project.EntryPoints[group][name])
		}
	}
	return r.writeWheel(w)
}

// checkRelease refuses a tag of another release than the source. The host would refuse its own package.
func (r release) checkRelease(name, version string) error {
	releaseOf := func(version string) string {
		major, rest, _ := strings.Cut(version, ".")
		minor, _, _ := strings.Cut(rest, ".")
		return major + "." + minor
	}
	if releaseOf(version) != releaseOf(r.version) {
		return fmt.Errorf("the source of %s has version %s, which is of another release than %s", name, version, r.version)
	}
	return nil
}

func (r release) ownLicense() ([]file, error) { return readFiles(os.DirFS(r.builds[0].dir), "LICENSE") }
