//go:build long

package backup_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/backup/storetest"
)

func TestDir(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "store")
	storetest.Run(t, backup.Dir(dir))
}

// A killed process leaves a half-written file, which is no object. It is deleted a day later.
func TestDirHalfWritten(t *testing.T) {
	dir := t.TempDir()
	young, old := filepath.Join(dir, "a.1.part"), filepath.Join(dir, "b.2.part")
	for _, path := range []string{young, old} {
		if err := os.WriteFile(path, []byte("half"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	yesterday := time.Now().Add(-25 * time.Hour)
	if err := os.Chtimes(old, yesterday, yesterday); err != nil {
		t.Fatal(err)
	}
	for o, err := range backup.Dir(dir).List(t.Context(), "") {
		t.Errorf("lists %v, %v", o, err)
	}
	if _, err := os.Stat(young); err != nil {
		t.Errorf("another process may still write it: %v", err)
	}
	if _, err := os.Stat(old); err == nil {
		t.Error("the old file is still there")
	}
}

// A look into a wrong directory deletes nothing of other programs.
func TestDirKeepsPartsOfOthers(t *testing.T) {
	dir := backup.Dir(t.TempDir())
	download := filepath.Join(string(dir), "film.mkv.part")
	if err := errors.Join(os.WriteFile(download, []byte("half"), 0o600), os.Chtimes(download, time.Time{}, time.Now().Add(-25*time.Hour))); err != nil {
		t.Fatal(err)
	}
	if got, err := names(t, dir, ""); got != "film.mkv.part" || err != nil {
		t.Errorf("lists %q, %v", got, err)
	}
	if _, err := os.Stat(download); err != nil {
		t.Error(err)
	}
}

func names(t *testing.T, s backup.Store, prefix string) (string, error) {
	var all []string
	for o, err := range s.List(t.Context(), prefix) {
		if err != nil {
			return "", err
		}
		all = append(all, o.Name)
	}
	return strings.Join(all, " "), nil
}

func link(t *testing.T, target, name string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.Symlink(target, name)); err != nil {
		t.Fatal(err)
	}
}

// The store, or a folder in it, is on another disk. Deletions leave the link in place.
func TestDirBehindLinks(t *testing.T) {
	for _, name := range []string{"store", "store/a", "store/a/b"} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			link(t, t.TempDir(), filepath.Join(root, name))
			storetest.Run(t, backup.Dir(filepath.Join(root, "store")))
			if _, err := os.Readlink(filepath.Join(root, name)); err != nil {
				t.Errorf("the link is gone: %v", err)
			}
		})
	}
}

// If the disk behind a link is missing, the list is not empty: then all packs would look unused.
func TestDirWithLinkToNowhere(t *testing.T) {
	for _, name := range []string{"mount", "mount/store", "mount/store/backups", "mount/store/backups/c1", "mount/store/backups/c1/1.json"} {
		root := t.TempDir()
		link(t, filepath.Join(root, "disk"), filepath.Join(root, name))
		for _, prefix := range []string{"", "backups/", "backups/c1/"} {
			_, err := names(t, backup.Dir(filepath.Join(root, "mount/store")), prefix)
			if err == nil || errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), filepath.Join(root, name)+" is a symbolic link") {
				t.Errorf("link %s, prefix %q: %v", name, prefix, err)
			}
		}
	}
}

func TestDirWithTwoNamesForAFolder(t *testing.T) {
	for _, target := range []string{"1", "."} {
		dir := backup.Dir(t.TempDir())
		if err := dir.Put(t.Context(), "data/1/00000", []byte("pack")); err != nil {
			t.Fatal(err)
		}
		link(t, target, filepath.Join(string(dir), "data/latest"))
		if got, err := names(t, dir, "data/"); err == nil || !strings.Contains(err.Error(), "latest are the same directory") {
			t.Errorf("link to %s: lists %q, %v", target, got, err)
		}
	}
}
