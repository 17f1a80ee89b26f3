package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/durabletask"
)

func writeToken(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// shown returns the tokens that a node got.
func shown(n *fakeNode) string {
	var all []string
	for _, md := range n.calls() {
		all = append(all, md.Get("authorization")...)
	}
	return strings.Join(all, ", ")
}

func TestToken(t *testing.T) {
	n := &fakeNode{start: works}
	if _, err := connect(t, []*fakeNode{n}, WithToken("rpt_1")).Start(t.Context(), "o", nil); err != nil || shown(n) != "Bearer rpt_1" {
		t.Errorf("%v, the node got %q", err, shown(n))
	}
}

func TestTokenFileSavedOnWindows(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	for _, text := range []string{"\ufeffrpt\r\n", "\xff\xfer\x00p\x00t\x00\r\x00\n\x00"} {
		writeToken(t, path, text)
		if got, err := readToken(path); got != "rpt" || err != nil {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

// Somebody replaces the token while the client runs. The node refuses the old one.
func TestReplacedToken(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	writeToken(t, path, "rpt_1\n")
	n := &fakeNode{}
	n.start = func(*durabletask.CreateInstanceRequest) error {
		if len(n.calls()) == 1 {
			writeToken(t, path, "rpt_2\n")
		}
		if strings.HasSuffix(shown(n), "rpt_1") {
			return status.Error(codes.Unauthenticated, "wrong token")
		}
		return nil
	}
	c := connect(t, []*fakeNode{n}, WithTokenFile(path))
	if _, err := c.Start(t.Context(), "o", nil); err != nil || shown(n) != "Bearer rpt_1, Bearer rpt_2" {
		t.Errorf("%v, the node got %q", err, shown(n))
	}
	n.start = fails(codes.Unauthenticated)
	if _, err := c.Start(t.Context(), "o", nil); !errors.Is(err, ErrUnauthenticated) || errors.Is(err, ErrExpired) || len(n.calls()) != 3 {
		t.Errorf("%v after %d calls", err, len(n.calls()))
	}
	if err := os.Remove(path); err != nil { // the last token counts
		t.Fatal(err)
	}
	n.start = works
	if _, err := c.Start(t.Context(), "o", nil); err != nil {
		t.Error(err)
	}
}

func TestUselessTokenFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	for text, want := range map[string]string{"": "want one word", "a b": "want one word", "sha256:00": "belongs in the access file"} {
		writeToken(t, path, text)
		if _, err := Dial([]string{"n1"}, WithTokenFile(path)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := Dial([]string{"n1"}, WithTokenFile(path+"x")); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}

// A refusal says that nothing was done only if that is certain.
func TestRefusedAfterAnAttempt(t *testing.T) {
	refusal := func(reason string) said {
		return said{codes.PermissionDenied, metadata.Pairs("reprise-error", reason)}
	}
	lost := said{codes.Unavailable, nil}
	for _, c := range []struct {
		name   string
		says   []said
		unsure bool
	}{
		{"at once", []said{refusal("denied")}, false},
		{"during the call", []said{refusal("revoked")}, true},
		{"after an attempt without an answer", []said{lost, refusal("denied")}, true},
	} {
		n := &fakeNode{start: works, says: c.says}
		_, err := connect(t, []*fakeNode{n}).Start(t.Context(), "o", nil)
		if !errors.Is(err, ErrDenied) || errors.Is(err, ErrExpired) != c.unsure || errors.Is(err, ErrRefused) == c.unsure {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// FuzzTokenFile checks that a token which is read is one word, and that it comes back from a file of Windows.
func FuzzTokenFile(f *testing.F) {
	for _, seed := range []string{"rpt_a\n", " a b", "\xff\xfer\x00"} {
		f.Add(seed)
	}
	path := filepath.Join(f.TempDir(), "token")
	f.Fuzz(func(t *testing.T, text string) {
		writeToken(t, path, text)
		first, err := readToken(path)
		if err != nil {
			return
		}
		writeToken(t, path, "\ufeff "+first+"\r\n")
		if again, err := readToken(path); again != first || err != nil || len(strings.Fields(first)) != 1 {
			t.Fatalf("first %q, then %q, %v", first, again, err)
		}
	})
}

func TestACallGoesOnOnlyWithANewToken(t *testing.T) {
	revoked := said{codes.PermissionDenied, metadata.Pairs("reprise-error", "revoked")}
	unknown := said{codes.Unauthenticated, metadata.Pairs("reprise-error", "unauthenticated")}
	for _, c := range []struct {
		name        string
		says        []said
		step, calls int
		want        error
	}{
		{"refreshed", []said{revoked}, 1, 2, nil},
		{"refreshed twice", []said{revoked, revoked}, 1, 3, nil},
		{"refreshed after a refusal", []said{unknown}, 1, 2, nil},
		{"the same token", []said{revoked}, 0, 1, ErrDenied},
		{"new tokens that nobody knows", []said{revoked, unknown}, 1, 2, ErrUnauthenticated},
	} {
		n := &fakeNode{start: works, says: c.says}
		var cached atomic.Int64
		from := WithTokenFrom(func(ctx context.Context) (string, error) {
			if RefusedToken(ctx) == fmt.Sprint(cached.Load()) {
				cached.Add(int64(c.step))
			}
			return fmt.Sprint(cached.Load()), nil
		})
		if _, err := connect(t, []*fakeNode{n}, from).Start(t.Context(), "o", nil); !errors.Is(err, c.want) || len(n.calls()) != c.calls {
			t.Errorf("%s: %v, after %s", c.name, err, shown(n))
		}
	}
}
