package releases

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Release is a row of the table in docs/reference/releases.md.
type Release struct {
	Name        string
	FormatLevel int
	Commit      string
}

var row = regexp.MustCompile(`(?m)^\| (\d+\.\d+(?:\.\d+)?) \| (\d+) \| ([0-9a-f]{40}) \|\r?$`)

// Root returns the directory of the module that contains the working directory.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", errors.New("the working directory is not in a Go module")
		}
		dir = parent
	}
}

// List returns all releases, the oldest first. It returns at least one, or an error.
func List() ([]Release, error) {
	root, err := Root()
	if err != nil {
		return nil, err
	}
	page, err := os.ReadFile(filepath.Join(root, "docs", "reference/releases.md"))
	if err != nil {
		return nil, err
	}
	return parse(string(page))
}

// anyRow matches what is meant to be a row. A mistyped row must not make an older release the newest.
var anyRow = regexp.MustCompile(`(?m)^\| *v?\d+\.\d+.*$`)

func parse(page string) ([]Release, error) {
	var all []Release
	table, _, _ := strings.Cut(page, "\n## ") // the sections below have other tables
	for _, line := range anyRow.FindAllString(table, -1) {
		m := row.FindStringSubmatch(line)
		if m == nil {
			return nil, fmt.Errorf("docs/reference/releases.md: want a release, its format level and a whole commit hash in %q", line)
		}
		level, err := strconv.Atoi(m[2])
		if err != nil {
			return nil, fmt.Errorf("docs/reference/releases.md: format level of release %s: %w", m[1], err)
		}
		all = append(all, Release{Name: m[1], FormatLevel: level, Commit: m[3]})
	}
	if len(all) == 0 {
		return nil, errors.New("docs/reference/releases.md lists no release")
	}
	return all, nil
}

// Below returns the newest release with a lower format level.
func Below(t testing.TB, level int) Release {
	t.Helper()
	all, err := List()
	if err != nil {
		t.Fatal(err)
	}
	all = slices.DeleteFunc(all, func(r Release) bool { return r.FormatLevel >= level })
	if len(all) == 0 {
		t.Fatalf("docs/reference/releases.md has no release below format level %d", level)
	}
	return all[len(all)-1]
}

// Checkout writes the files of a commit into dir, which must exist. With paths, it writes only those.
func Checkout(ctx context.Context, commit, dir string, paths ...string) error {
	root, err := Root()
	if err != nil {
		return err
	}
	var problem bytes.Buffer
	git := exec.CommandContext(ctx, "git", append([]string{"archive", commit, "--"}, paths...)...)
	git.Dir, git.Stderr = root, &problem
	archive, err := git.Output()
	if err != nil {
		return fmt.Errorf("read commit %s: %w: %s\nThis needs Git and the whole history of the repository", commit, err, bytes.TrimSpace(problem.Bytes()))
	}
	tar := exec.CommandContext(ctx, "tar", "-xf", "-")
	tar.Dir, tar.Stdin = dir, bytes.NewReader(archive)
	if out, err := tar.CombinedOutput(); err != nil {
		return fmt.Errorf("unpack commit %s: %w: %s", commit, err, out)
	}
	return nil
}

// NeedHistory skips a test if the module is not in a Git repository, except in continuous integration.
func NeedHistory(t testing.TB) {
	t.Helper()
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(root, ".git")); err != nil && os.Getenv("CI") != "true" {
		t.Skip("this is no Git repository, so it does not have other releases")
	}
}
