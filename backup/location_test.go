//go:build long

package backup

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
)

func TestEncryptedLocationRefusesPlainBackups(t *testing.T) {
	keys := []string{newKeyPair(t).public}
	synctest.Test(t, func(t *testing.T) {
		n, s := newNodes(30), &memory{}
		refused := func(when string) {
			t.Helper()
			before := len(s.objects)
			if _, err := Create(t.Context(), n, s, Options{Plain: true}); !errors.Is(err, ErrPlain) || len(s.objects) != before {
				t.Errorf("%s: %v, and %d more objects", when, err, len(s.objects)-before)
			}
		}
		for _, o := range []Options{{}, {Plain: true, EncryptTo: keys}} {
			if _, err := Create(t.Context(), n, s, o); err == nil || len(s.objects) > 0 {
				t.Errorf("%+v: %v", o, err)
			}
		}
		mustCreate(t, n, s, Options{Plain: true})
		time.Sleep(time.Second) // the next ID is later
		mustCreate(t, n, s, Options{EncryptTo: keys, Keep: 1})
		refused("after an encrypted backup")

		delete(s.objects, encryptedOnlyName)
		refused("without the mark, as release 0.6 leaves it")

		time.Sleep(time.Second) // as above
		made := mustCreate(t, n, s, Options{EncryptTo: keys, Keep: 1})
		if _, err := Delete(t.Context(), s, made.ID); err != nil {
			t.Fatal(err)
		}
		refused("after the last backup was deleted")
	})
}

func TestSeveralClustersInOneLocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newNodes(30), &memory{}
		mustCreate(t, n, s, Options{})
		time.Sleep(time.Second) // the next ID is later
		real := mustCreate(t, n, s, Options{})
		time.Sleep(time.Second) // as above
		rehearsal := mustCreate(t, renamed{n, "c2"}, s, Options{})
		for id, want := range map[string]string{"": "", "c1": real.ID, "c2": rehearsal.ID, real.ID: real.ID} {
			verified, verifyErr := Verify(t.Context(), s, id, nil)
			restored, _, restoreErr := restore(t.Context(), s, id, nil, func(cluster.RestoreSource) (cluster.Restored, error) { return cluster.Restored{}, nil })
			if verified.ID != want || restored.ID != want {
				t.Errorf("%q: verified %q, restored %q, want %q", id, verified.ID, restored.ID, want)
			}
			for _, err := range []error{verifyErr, restoreErr} {
				if want == "" && (!errors.Is(err, ErrAmbiguous) || !strings.Contains(err.Error(), real.ID) || !strings.Contains(err.Error(), rehearsal.ID)) {
					t.Errorf("without an ID: %v", err)
				}
			}
		}
		if _, err := Delete(t.Context(), s, "c1"); !errors.Is(err, ErrNoBackup) {
			t.Errorf("delete by the ID of a cluster: %v", err)
		}
	})
}

func TestMissingTitle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newNodes(30), &memory{}
		mustCreate(t, n, s, Options{})
		delete(s.objects, titleName)

		above := &memory{objects: maps.Clone(s.objects)}
		for name, o := range s.objects {
			delete(above.objects, name)
			above.objects["orders/"+name] = o
		}
		if _, err := Verify(t.Context(), above, "", nil); !errors.Is(err, ErrNoBackup) || !strings.Contains(err.Error(), "check the path") {
			t.Errorf("verify in the folder above: %v", err)
		}
		if _, err := create(t.Context(), n, above, Options{}, smallPack); !errors.Is(err, ErrNotEmpty) || !strings.Contains(err.Error(), titleName) {
			t.Errorf("back up to the folder above: %v", err)
		}

		mustCreate(t, n, s, Options{})
		if _, ok := s.objects[titleName]; !ok {
			t.Error("the title is still missing")
		}
	})
}

// renamed is a cluster with another ID.
type renamed struct {
	Source
	id string
}

func (r renamed) BeginBackup(ctx context.Context) (client.Cut, error) {
	cut, err := r.Source.BeginBackup(ctx)
	cut.Cluster = r.id
	return cut, err
}
