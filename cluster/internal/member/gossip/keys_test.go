package gossip

import (
	"bytes"
	"encoding/base64"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/peer"
)

// Keys are replaced in three steps. A node that has done a step can talk to those that have not.
func TestRotateKeys(t *testing.T) {
	old, fresh := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 16)
	start := func(name string) *Gossip {
		g, err := Listen(Config{Name: name, Addr: "127.0.0.1:0", Keys: [][]byte{old}, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := g.Close(); err != nil {
				t.Error(err)
			}
		})
		if err := g.Start(t.Context(), Member{Name: peer.NodeID(name), PeerAddr: "127.0.0.1:1"}, nil, func() {}); err != nil {
			t.Fatal(err)
		}
		return g
	}
	talk := func(from, to *Gossip) error {
		_, err := from.list.Join([]string{to.list.LocalNode().Address()})
		return err
	}
	a, b, late := start("a"), start("b"), start("late")
	for step, keys := range [][][]byte{{old, fresh}, {fresh, old}, {fresh}} {
		for _, g := range []*Gossip{a, b} {
			if err := g.UseKeys(keys); err != nil {
				t.Fatal(err)
			}
			if got := g.keyring.GetKeys(); !slices.EqualFunc(got, keys, bytes.Equal) {
				t.Errorf("step %d: keys %v, want %v", step+1, got, keys)
			}
			for _, err := range []error{talk(a, b), talk(b, a)} {
				if err != nil {
					t.Errorf("step %d: %v", step+1, err)
				}
			}
		}
	}
	if talk(a, late) == nil || talk(late, a) == nil {
		t.Error("the old key still counts")
	}
}

func TestReadKeys(t *testing.T) {
	file := filepath.Join(t.TempDir(), "gossip.key")
	const first, second = "AAAAAAAAAAAAAAAAAAAAAA==", "AQEBAQEBAQEBAQEBAQEBAQ=="
	for _, c := range []struct {
		text  string
		keys  int
		error string
	}{
		{first, 1, ""},
		{first + "\r\n\n " + second + "\n", 2, ""},
		{"\ufeff" + first + "\r\n\ufeff" + second, 2, ""},
		{"\xff\xfe" + strings.Join(strings.Split(first+"\r\n", ""), "\x00") + "\x00", 1, ""},
		{"\n", 0, "is empty"},
		{first + "\nsecret!\n", 0, "line 2: not base64"},
		{"\xe1\x02 raw bytes", 0, "openssl rand -base64"},
		{"c2hvcnQ=", 0, "line 1: the key has 5 bytes; it needs 16, 24 or 32"},
	} {
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		keys, err := ReadKeys(file)
		if len(keys) != c.keys || (err == nil) != (c.error == "") || err != nil && !strings.Contains(err.Error(), c.error) {
			t.Errorf("%q: %d keys, error %v; want %d, %q", c.text, len(keys), err, c.keys, c.error)
		}
	}
}

// FuzzReadKeys checks that keys come back from a file, whatever space and marks are around them.
func FuzzReadKeys(f *testing.F) {
	f.Add([]byte("0123456789abcdef"), uint8(0))
	f.Add([]byte("short"), uint8(13))
	file := filepath.Join(f.TempDir(), "key")
	f.Fuzz(func(t *testing.T, key []byte, form uint8) {
		before, after := []string{"", "\ufeff", " \t", "\r\n"}[form%4], []string{"\n", "\r\n", " \n", "\n\n"}[form/4%4]
		line := before + base64.StdEncoding.EncodeToString(key) + after
		if err := os.WriteFile(file, []byte(line+line), 0o600); err != nil {
			t.Fatal(err)
		}
		keys, err := ReadKeys(file)
		if (err == nil) != (CheckKey(key) == nil) || err == nil && !slices.EqualFunc(keys, [][]byte{key, key}, bytes.Equal) {
			t.Fatalf("%q: got %q, %v", line, keys, err)
		}
	})
}
