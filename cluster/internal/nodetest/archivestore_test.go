//go:build long

package nodetest

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pieces"
)

// objectStore is silent once it has an object, until it is repaired.
type objectStore struct {
	mu       sync.Mutex
	objects  map[string][]byte
	repaired bool
}

func (s *objectStore) Put(ctx context.Context, name string, data []byte) error {
	s.mu.Lock()
	if len(s.objects) > 0 && !s.repaired {
		s.mu.Unlock()
		<-ctx.Done()
		return ctx.Err()
	}
	defer s.mu.Unlock()
	s.objects[name] = data
	return nil
}

// The store falls silent in the middle of a large instance, and then the leader dies.
func TestArchiveInStore(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		store := &objectStore{objects: map[string][]byte{}}
		w.configure = func(c *cluster.Config) {
			c.Partitions = 1
			c.OpenArchive = func(string) (cluster.ArchiveStore, error) { return store, nil }
		}
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewOrchestrator[[]byte, []byte]("mirror"), func(_ *reprise.Orchestration, in []byte) ([]byte, error) { return in, nil })
		}
		names := []string{"a", "b", "c"}
		for _, name := range names {
			w.start(name, 3)
		}
		w.ready()
		n := w.nodes["a"]
		noise := make([]byte, pieces.Size*6/10)
		_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // never fails
		w.run(n, n, startOf("mirror", "large", noise))
		w.run(n, n, startOf("chain", "small", 1))
		//lint:ignore SA1019 most users have keys of this kind
		key, err := age.GenerateX25519Identity()
		must(err)
		must(n.SetTaskHub(t.Context(), "", &history.HubSettings{Retain: history.Retention{Completed: time.Second}, Archive: "own://box", EncryptTo: key.Recipient().String()}))
		purged := func(id history.InstanceID) bool {
			_, err := n.Status(w.within(time.Minute), api.StatusRequest{Instance: entityRef(id)})
			return errors.Is(err, api.ErrNotFound)
		}
		time.Sleep(2 * time.Minute) // a new leader purges nothing for a minute, and the write then waits for two
		w.until("the write times out", func() bool { return strings.Contains(w.logged(), "could not write an archive") })
		if purged("large") || purged("small") {
			t.Fatal("purged, but not archived")
		}
		leads := slices.IndexFunc(names, func(name string) bool { return w.nodes[name].Replicas.Leads(1) })
		w.crash(names[leads])
		n = w.nodes[names[(leads+1)%3]]
		store.mu.Lock()
		store.repaired = true
		store.mu.Unlock()
		w.until("both are purged", func() bool { return purged("large") && purged("small") })

		store.mu.Lock()
		defer store.mu.Unlock()
		var ids []string
		for name := range store.objects {
			file := pieces.EndedBy(name)
			if !strings.HasSuffix(file.Name, ".jsonl.gz.age") {
				continue
			}
			compressed, err := age.Decrypt(&pieces.Reader{File: file, Get: func(name string) ([]byte, error) { return store.objects[name], nil }}, key)
			must(err)
			z, err := gzip.NewReader(compressed)
			must(err)
			line, err := io.ReadAll(z)
			must(err)
			var instance struct{ ID string }
			must(json.Unmarshal(line, &instance)) // only one, because the large instance ends its file
			ids = append(ids, instance.ID)
		}
		if slices.Sort(ids); !slices.Equal(ids, []string{"large", "small"}) || len(store.objects) != 4 {
			t.Errorf("%d objects have %v; want a piece of the failed attempt, two of large, and small", len(store.objects), ids)
		}
	})
}

func TestArchiveInStoreIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 1)
		w.ready()
		settings := &history.HubSettings{Archive: "s3://box"}
		if err := w.nodes["a"].SetTaskHub(t.Context(), "", settings); !errors.Is(err, api.ErrInvalid) || !strings.Contains(err.Error(), "OpenArchive") {
			t.Errorf("on a node without stores: %v", err)
		}
	})
}
