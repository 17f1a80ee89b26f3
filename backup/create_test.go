//go:build long

package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// smallPack makes packs of one or two pages.
const smallPack = 20_000

func mustCreate(t *testing.T, from Source, to Store, o Options) Report {
	t.Helper()
	r, err := create(t.Context(), from, to, o, smallPack)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// mustHave checks that a backup is intact and has these rows.
func mustHave(t *testing.T, s Store, id string, want map[string]string) {
	t.Helper()
	if _, err := Verify(t.Context(), s, id, nil); err != nil {
		t.Fatal(err)
	}
	got, err := content(t.Context(), s, id)
	if err != nil {
		t.Fatal(err)
	}
	if !maps.Equal(got, want) {
		t.Fatalf("backup %s has %d rows, and not the %d rows of the cut", id, len(got), len(want))
	}
}

// Only the first backup copies everything, and each one has the state of its own time.
func TestIncremental(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newNodes(60_000), &memory{}
		states := map[string]map[string]string{}
		first := mustCreate(t, n, s, Options{})
		states[first.ID] = maps.Clone(n.live)
		if first.CopiedBytes != first.Bytes || first.Rows != uint64(len(n.live)) {
			t.Errorf("the first backup copied %d of %d bytes, %d of %d rows", first.CopiedBytes, first.Bytes, first.Rows, len(n.live))
		}
		for range 5 {
			n.change(1)
			r := mustCreate(t, n, s, Options{})
			states[r.ID] = maps.Clone(n.live)
			if r.CopiedBytes == 0 || r.CopiedBytes > first.Bytes/4 {
				t.Errorf("copied %d of %d bytes for one row", r.CopiedBytes, r.Bytes)
			}
		}
		if r := mustCreate(t, n, s, Options{}); r.CopiedBytes != 0 {
			t.Errorf("copied %d bytes, and nothing had changed", r.CopiedBytes)
		}
		for id, want := range states {
			mustHave(t, s, id, want)
		}
	})
}

// pagesIn returns the size of all stored pages, before they were compressed.
func pagesIn(t *testing.T, s *memory) (bytes uint64) {
	t.Helper()
	for name := range s.objects {
		if name, ok := strings.CutPrefix(name, packFolder("c1")); ok {
			p, err := storage{s}.loadPack(t.Context(), "c1", name)
			if err != nil {
				t.Fatal(err)
			}
			for _, page := range p.pages {
				bytes += uint64(page.Size)
			}
		}
	}
	return bytes
}

// A backup that is interrupted at any operation of the store harms nothing, and the next one
// continues. Either one operation fails, or the process is killed.
func TestInterrupted(t *testing.T) {
	dose.FullOnly(t, "makes two backups for each operation of the store")
	for _, killed := range []bool{false, true} {
		t.Run(fmt.Sprintf("killed=%t", killed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, before := newNodes(20_000), &memory{}
				mustCreate(t, n, before, Options{})
				n.change(2_000) // in all pages
				for last, end := int64(0), false; !end; last++ {
					s := &memory{objects: maps.Clone(before.objects)}
					var operations atomic.Int64
					s.before = func(string, string) error {
						if n := operations.Add(1); n == last+1 || killed && n > last {
							return errBroken
						}
						return nil
					}
					interrupted, err := create(t.Context(), n, s, Options{Keep: 1}, smallPack)
					end = err == nil && operations.Load() <= last
					if err != nil && !errors.Is(err, errBroken) {
						t.Fatalf("operation %d failed: %v", last, err)
					}
					s.before = nil
					saved := pagesIn(t, s) - pagesIn(t, before)
					r := mustCreate(t, n, s, Options{Keep: 1})
					mustHave(t, s, r.ID, n.live)
					if again := r.CopiedBytes; interrupted.ID != "" && again > 0 {
						t.Errorf("operation %d: copied %d bytes again after a complete backup", last, again)
					} else if interrupted.ID == "" && again != r.Bytes-saved {
						t.Errorf("operation %d: copied %d of %d bytes again, though %d were there", last, again, r.Bytes, saved)
					}
				}
			})
		})
	}
}

// Nodes that hold the cut are restarted again and again. Each new cut goes on where the last one ended.
func TestCutGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newNodes(20_000), &memory{}
		pages := 0
		n.read = func() error {
			if pages++; pages%8 == 0 {
				clear(n.cuts)
				n.change(1)
			}
			if pages == 12 {
				return fmt.Errorf("%w: the node is gone", client.ErrUnavailable)
			}
			return nil
		}
		r, err := create(t.Context(), n, s, Options{}, smallPack)
		if !errors.Is(err, client.ErrCutGone) {
			t.Fatalf("no cut can be read to its end, but: %v", err)
		}
		n.read = nil
		r = mustCreate(t, n, s, Options{})
		mustHave(t, s, r.ID, n.live)
		if r.CopiedBytes == 0 || r.CopiedBytes > r.Bytes*3/4 {
			t.Errorf("copied %d of %d bytes, though the first pages were there", r.CopiedBytes, r.Bytes)
		}
	})
}

// What a canceled backup has copied is there for the next one.
func TestCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newNodes(20_000), &memory{}
		ctx, cancel := context.WithCancel(t.Context())
		_, err := Create(ctx, n, s, Options{Plain: true, Progress: func(p Progress) {
			if p.Partitions == 1 {
				cancel()
			}
		}})
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if len(n.cuts) > 0 {
			t.Error("the nodes still hold the cut")
		}
		if r := mustCreate(t, n, s, Options{}); r.CopiedBytes > r.Bytes*3/4 || r.Postponed != "" {
			t.Errorf("copied %d of %d bytes; %s", r.CopiedBytes, r.Bytes, r.Postponed)
		}
	})
}

func TestOtherContent(t *testing.T) {
	s := &memory{}
	if err := s.Put(t.Context(), "holiday.jpg", []byte("x")); err != nil {
		t.Fatal(err)
	}
	if _, err := Create(t.Context(), newNodes(20_000), s, Options{Plain: true}); !errors.Is(err, ErrNotEmpty) || !strings.Contains(err.Error(), "holiday.jpg") {
		t.Errorf("a store with photos: %v", err)
	}
	if _, err := Verify(t.Context(), s, "", nil); !errors.Is(err, ErrNoBackup) {
		t.Errorf("no backup: %v", err)
	}
}

// TestSettings: a backup passes the settings of the task hubs on to the restore.
func TestSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &memory{}
		mustCreate(t, newNodes(10), store, Options{})
		_, _, err := restore(t.Context(), store, "", nil, func(source cluster.RestoreSource) (cluster.Restored, error) {
			if string(source.Settings) != testSettings {
				t.Errorf("the settings are %s", source.Settings)
			}
			return cluster.Restored{}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

// An old backup may be in storage that takes hours to read.
func TestRestoreNeedsNoOtherBackup(t *testing.T) {
	store, source := &memory{}, newNodes(10)
	ids := []string{mustCreate(t, source, store, Options{}).ID, mustCreate(t, source, store, Options{}).ID}
	errArchived := errors.New("archived")
	for i, id := range ids {
		store.before = func(what, name string) error {
			if what == "get" && strings.Contains(name, ids[1-i]) {
				return errArchived
			}
			return nil
		}
		to := cluster.RestoreConfig{StillFrozen: id == max(ids[0], ids[1])} // that reads the later ones
		if _, _, err := Restore(t.Context(), store, id, to, nil); !errors.Is(err, cluster.ErrConfig) && !errors.Is(err, ErrNotFrozen) {
			t.Errorf("backup %d: %v", i, err)
		}
	}
}
