//go:build long

package backup

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// immutable returns a store like a container of Azure with a retention policy: it never replaces an object, and deletes
// none before an age.
func immutable(retention time.Duration) *memory {
	s := &memory{}
	s.before = func(what, name string) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if o, ok := s.objects[name]; ok && (what == "put" || what == "delete" && time.Since(o.modified) < retention) {
			return ErrImmutable
		}
		return nil
	}
	return s
}

// repeating writes twice, as if the first answer was lost.
type repeating struct{ *memory }

func (r repeating) Put(ctx context.Context, name string, data []byte) error {
	return cmp.Or(r.memory.Put(ctx, name, data), r.memory.Put(ctx, name, data))
}

// Slow backups succeed, and delete what the storage no longer protects.
func TestImmutableStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newNodes(30), immutable(60*time.Hour)
		n.read = func() error {
			time.Sleep(aliveEvery) // simulated, for each page
			return nil
		}
		states, objects := map[string]map[string]string{}, 0
		for day := range 15 {
			n.change(30)
			r := mustCreate(t, n, repeating{s}, Options{Keep: 1})
			states[r.ID] = maps.Clone(n.live)
			if _, err := Delete(t.Context(), s, r.ID); !errors.Is(err, ErrImmutable) {
				t.Errorf("deleting a protected backup: %v", err)
			}
			all, err := List(t.Context(), s)
			if err != nil || len(all) != min(day+1, 3) || len(r.Deleted) != min(day/3, 1) || strings.Contains(r.Postponed, "retention") != (day > 0) {
				t.Fatalf("day %d: %d backups after %+v, %v", day, len(all), r, err)
			}
			for _, b := range all {
				mustHave(t, s, b.ID, states[b.ID])
			}
			if day > 8 && len(s.objects) > objects {
				t.Errorf("day %d: the store has grown from %d to %d objects", day, objects, len(s.objects))
			}
			objects = len(s.objects)
			time.Sleep(24 * time.Hour) // simulated: one backup a day
		}
	})
}

// A backup that was taken for dead notices it, though its mark is still there, and leaves no manifest.
func TestDeadBackupInImmutableStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow, s := newNodes(30), immutable(24*time.Hour)
		mustCreate(t, slow, s, Options{})
		time.Sleep(25 * time.Hour) // simulated, until its packs can be deleted
		slow.read = func() error {
			slow.read = nil
			time.Sleep(2 * deadAfter) // simulated: it stands still
			if r := mustCreate(t, newNodes(60), s, Options{Keep: 1}); r.Postponed != "" {
				t.Error(r.Postponed)
			}
			return nil
		}
		if _, err := Create(t.Context(), slow, s, Options{Plain: true}); err == nil || !strings.Contains(err.Error(), "start it again") {
			t.Errorf("the dead one ended with: %v", err)
		}
		if all, err := List(t.Context(), s); len(all) != 1 {
			t.Errorf("%d backups, %v", len(all), err)
		}
	})
}

// A backup looks past a hold on one old backup.
func TestHoldOnOneBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newNodes(30), &memory{}
		held := mustCreate(t, n, s, Options{})
		s.before = func(what, name string) error {
			if what == "delete" && name == manifestName(held.Cluster, held.ID) {
				return ErrImmutable
			}
			return nil
		}
		mustCreate(t, n, s, Options{})
		if r := mustCreate(t, n, s, Options{Keep: 1}); len(r.Deleted) != 1 || !strings.Contains(r.Postponed, held.ID) {
			t.Errorf("%+v", r)
		}
		mustHave(t, s, held.ID, n.live)
	})
}

func TestDeadBackupWithdrawsItsManifest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, other, s := newNodes(30), newNodes(60), immutable(24*time.Hour)
		mustCreate(t, n, s, Options{})
		time.Sleep(25 * time.Hour) // simulated, until its packs can be deleted
		var dead string
		stalls := &memory{before: func(what, name string) error {
			if _, _, isManifest := parseManifestName(name); isManifest && what == "put" {
				dead = name
				time.Sleep(2 * deadAfter) // simulated: it stands still
				mustCreate(t, other, s, Options{Keep: 1})
			}
			return nil
		}}
		if _, err := Create(t.Context(), n, through{stalls, s}, Options{Plain: true}); err == nil || !strings.Contains(err.Error(), "start it again") {
			t.Errorf("the dead one ended with: %v", err)
		}
		if all, err := List(t.Context(), s); len(all) != 1 {
			t.Errorf("%d backups, %v", len(all), err)
		}
		for range 2 {
			time.Sleep(25 * time.Hour) // simulated, until the retention ends
			mustCreate(t, other, s, Options{})
		}
		for name := range s.objects {
			if strings.HasPrefix(name, dead) {
				t.Errorf("%s stays", name)
			}
		}
	})
}

func TestStickyDirectoryIsNotImmutable(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it has no sticky directories")
	}
	dir := t.TempDir()
	for mode, want := range map[os.FileMode]bool{0o700: true, 0o700 | os.ModeSticky: false} {
		if err := os.Chmod(dir, mode); err != nil {
			t.Fatal(err)
		}
		if got := isImmutable(filepath.Join(dir, "file"), syscall.EPERM); got != want {
			t.Errorf("%v: %v", mode, got)
		}
	}
}
