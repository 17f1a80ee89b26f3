//go:build long

package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/reprise-run/reprise/cluster"
)

type keyPair struct{ public, private string }

func newKeyPair(t *testing.T) keyPair {
	t.Helper()
	//lint:ignore SA1019 most users have keys of this kind
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return keyPair{id.Recipient().String(), id.String()}
}

func (k keyPair) unlock(t *testing.T, s Store) Store {
	t.Helper()
	s, err := WithIdentities(s, "# a comment\r\n"+k.private+"\r\n")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// reveals reports whether an object of a store has a text, as it is or in a compressed page.
func reveals(t *testing.T, store *memory, secret string) bool {
	t.Helper()
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()
	const frameMagic = "\x28\xb5\x2f\xfd"
	for _, o := range store.objects {
		if bytes.Contains(o.data, []byte(secret)) {
			return true
		}
		for _, frame := range bytes.Split(o.data, []byte(frameMagic))[1:] {
			rows, _ := decoder.DecodeAll(append([]byte(frameMagic), frame...), nil) // what is no frame has no rows
			if bytes.Contains(rows, []byte(secret)) {
				return true
			}
		}
	}
	return false
}

func TestEncryptedBackupHidesRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const id, card = "order-of-a-secret-customer", "card 4111 1111 1111 1111"
		key, n := newKeyPair(t), newNodes(300)
		n.live["\x00\x00\x00\x01\x02"+id] = card
		plain, encrypted := &memory{}, &memory{}
		mustCreate(t, n, plain, Options{})
		mustCreate(t, n, encrypted, Options{EncryptTo: []string{key.public}})
		for _, secret := range []string{id, card} {
			if !reveals(t, plain, secret) {
				t.Errorf("the search does not find %q in a plain backup", secret)
			}
			if reveals(t, encrypted, secret) {
				t.Errorf("the encrypted backup has %q", secret)
			}
		}
		mustHave(t, key.unlock(t, encrypted), "", n.live)

		// With the plain backup goes its data.
		mustCreate(t, n, plain, Options{EncryptTo: []string{key.public}, Keep: 1})
		if reveals(t, plain, card) {
			t.Error("plain data is left")
		}
	})
}

func TestEncryptedBackupHidesTheSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const secret = "c2VjcmV0IG9mIHRoZSBrZXlz"
		key, n, store := newKeyPair(t), newNodes(300), &memory{}
		n.settings = `{"OtherHubs":{},"Secret":"` + secret + `","Frozen":true}`
		for _, o := range []Options{{}, {EncryptTo: []string{key.public}, Keep: 1}, {EncryptTo: []string{key.public}}} {
			n.change(3)
			report := mustCreate(t, n, store, o)
			if shown := reveals(t, store, secret); shown == report.Encrypted || !report.Frozen {
				t.Errorf("the secret is readable: %v; report: %+v", shown, report)
			}
			if _, err := Verify(t.Context(), key.unlock(t, store), "", nil); err != nil {
				t.Error(err)
			}
			_, _, err := restore(t.Context(), key.unlock(t, store), "", nil, func(source cluster.RestoreSource) (cluster.Restored, error) {
				if string(source.Settings) != n.settings {
					t.Errorf("a restore gets the settings %s", source.Settings)
				}
				return cluster.Restored{}, nil
			})
			if err != nil {
				t.Error(err)
			}
		}
	})
}

// Backups share packs only if they are for the same keys. That also holds for the packs of an
// interrupted backup, of which no manifest tells the keys.
func TestChangeOfRecipients(t *testing.T) {
	a, b := newKeyPair(t), newKeyPair(t)
	sets := map[string][]keyPair{"plain": nil, "a": {a}, "b": {b}, "both": {a, b}}
	options := func(set string) (o Options) {
		for _, key := range sets[set] {
			o.EncryptTo = append(o.EncryptTo, key.public)
		}
		o.Plain = set == "plain"
		return o
	}
	for before := range sets {
		for after := range sets {
			for _, first := range []string{"complete", "interrupted"} {
				t.Run(before+" "+first+" "+after, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						n, store := newNodes(30), &memory{}
						reads := 0
						n.read = func() error {
							if reads++; first == "interrupted" && reads == testPartitions {
								return errBroken
							}
							return nil
						}
						if _, err := Create(t.Context(), n, store, options(before)); errors.Is(err, errBroken) != (first == "interrupted") {
							t.Fatal(err)
						}
						o := options(after)
						o.Keep = 1
						if after == "plain" && before != "plain" {
							if _, err := Create(t.Context(), n, store, o); !errors.Is(err, ErrPlain) {
								t.Errorf("a plain backup follows: %v", err)
							}
							return
						}
						r := mustCreate(t, n, store, o)
						if shares := r.CopiedBytes < r.Bytes; shares != (before == after) || r.Encrypted != (after != "plain") {
							t.Errorf("report: %+v", r)
						}
						for _, key := range sets[after] {
							mustHave(t, key.unlock(t, store), "", n.live)
						}
						if after == "plain" {
							mustHave(t, store, "", n.live)
						} else if reveals(t, store, "instance-") {
							t.Error("a page is plain")
						}
					})
				})
			}
		}
	}
}

func TestPlainAndThenEncrypted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, n, store := newKeyPair(t), newKeyPair(t), newNodes(30), &memory{}
		want := map[string]map[string]string{}
		for i, keys := range [][]string{nil, nil, {a.public, b.public}, {b.public, a.public, b.public}} {
			r := mustCreate(t, n, store, Options{EncryptTo: keys})
			want[r.ID] = maps.Clone(n.live)
			if (r.CopiedBytes == 0) != (i%2 == 1) {
				t.Errorf("backup %d copied %d bytes", i, r.CopiedBytes)
			}
			// Release 0.3 knows version 1. It refuses others, and then deletes no packs.
			var e manifestFile
			if err := json.Unmarshal(store.objects[manifestName("c1", r.ID)].data, &e); err != nil || (e.Version == 1) != (keys == nil) {
				t.Errorf("backup %d has version %d: %v", i, e.Version, err)
			}
		}
		for id, rows := range want {
			mustHave(t, b.unlock(t, store), id, rows)
			if postponed, err := Delete(t.Context(), store, id); err != nil || postponed != "" {
				t.Fatal(postponed, err)
			}
		}
		if len(store.objects) != 2 {
			t.Errorf("%d objects are left, want only the title and the mark", len(store.objects))
		}
	})
}

func TestWrongKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, other, n, store := newKeyPair(t), newKeyPair(t), newNodes(30), &memory{}
		for _, wrong := range []string{"", key.private, key.public[:40]} {
			_, err := Create(t.Context(), n, store, Options{EncryptTo: []string{wrong}})
			if !errors.Is(err, ErrInvalidKey) || strings.Contains(err.Error(), key.private) || len(store.objects) > 0 {
				t.Errorf("encrypt to %q: %v", wrong, err)
			}
		}
		if _, err := WithIdentities(store, key.public); !errors.Is(err, ErrInvalidKey) {
			t.Errorf("a public key as an identity: %v", err)
		}
		r := mustCreate(t, n, store, Options{EncryptTo: []string{key.public}})
		dir := filepath.Join(t.TempDir(), "data")
		for text, s := range map[string]Store{"no identity was given": store, "does not fit": other.unlock(t, store)} {
			_, _, err := Restore(t.Context(), s, "", cluster.RestoreConfig{Name: "n1", DataDir: dir}, nil)
			if !errors.Is(err, ErrEncrypted) || !strings.Contains(err.Error(), text) || !strings.Contains(err.Error(), key.public) {
				t.Errorf("restore: %v, want %q and the public key", err, text)
			}
			if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("the restore has made its directory: %v", err)
			}
		}
		pack := store.objects[packFolder("c1")+packName(r.ID, 0)].data
		pack[len(pack)-5] ^= 1
		if _, err := Verify(t.Context(), key.unlock(t, store), "", nil); !errors.Is(err, ErrDamaged) {
			t.Errorf("a changed page: %v", err)
		}
	})
}

// Encrypted backups that older versions have made can be restored. The key protects only this one.
func TestOlderEncryptedBackup(t *testing.T) {
	const dir, keyFile = Dir("testdata/encrypted"), "testdata/encrypted-identity.txt"
	synctest.Test(t, func(t *testing.T) {
		n := newNodes(30) // always the same rows
		if *rewrite {
			key := newKeyPair(t)
			if err := errors.Join(os.RemoveAll(string(dir)), os.WriteFile(keyFile, []byte("# only for tests\n"+key.private+"\n"), 0o600)); err != nil {
				t.Fatal(err)
			}
			mustCreate(t, n, dir, Options{EncryptTo: []string{key.public}})
		}
		private, err := os.ReadFile(keyFile)
		if err != nil {
			t.Fatal(err)
		}
		mustHave(t, keyPair{private: string(private)}.unlock(t, dir), "", n.live)
	})
}
