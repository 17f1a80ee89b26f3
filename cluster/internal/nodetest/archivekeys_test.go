//go:build long

package nodetest

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func TestEncryptedArchive(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		//lint:ignore SA1019 most users have keys of this kind
		key, err := age.GenerateX25519Identity()
		if err != nil {
			t.Fatal(err)
		}
		a := w.start("a", 1)
		w.ready()
		set := func(dir, keys string) error {
			return w.nodes["a"].SetTaskHub(t.Context(), "", &history.HubSettings{Retain: history.Retention{Completed: time.Second}, Archive: dir, EncryptTo: keys, PlainArchive: keys == ""})
		}
		for _, wrong := range []string{" ", "age1", key.String()} {
			if err := set(t.TempDir(), wrong); !errors.Is(err, api.ErrInvalid) {
				t.Errorf("the keys %q: %v", wrong, err)
			}
		}
		// archived returns the file to which an instance goes.
		archived := func(id, keys, pattern string) []byte {
			dir := t.TempDir()
			if err := set(dir, keys); err != nil {
				t.Fatal(err)
			}
			w.run(a, a, startOf("chain", id, 1))
			w.until("it is purged", func() bool {
				_, err := a.Status(w.within(time.Minute), api.StatusRequest{Instance: entityRef(history.InstanceID(id))})
				return errors.Is(err, api.ErrNotFound)
			})
			files, err := filepath.Glob(filepath.Join(dir, "*", "*", "*"))
			if err != nil || len(files) != 1 || filepath.Ext(files[0]) != pattern {
				t.Fatal(files, err)
			}
			data, err := os.ReadFile(files[0])
			if err != nil {
				t.Fatal(err)
			}
			return data
		}
		reveals := func(r io.Reader) bool {
			z, err := gzip.NewReader(r)
			if err != nil {
				return false
			}
			lines, err := io.ReadAll(z)
			return err == nil && bytes.Contains(lines, []byte("secret-"))
		}
		if !reveals(bytes.NewReader(archived("secret-1", "", ".gz"))) {
			t.Error("the search finds nothing in a plain archive")
		}
		data := archived("secret-2", key.Recipient().String(), ".age")
		if reveals(bytes.NewReader(data)) || bytes.Contains(data, []byte("secret-")) {
			t.Error("the encrypted archive has the ID")
		}
		if r, err := age.Decrypt(bytes.NewReader(data), key); err != nil || !reveals(r) {
			t.Errorf("the private key does not read it: %v", err)
		}
	})
}
