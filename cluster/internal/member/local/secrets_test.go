package local

import (
	"encoding/base64"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/internal/testing/certtest"
)

// The log has one warning each four weeks, a week and a day before a certificate expires, and one error
// afterwards.
func TestExpiryWarnings(t *testing.T) {
	const day = 24 * time.Hour
	authority, w, now := certtest.New(t), &testLog{}, time.Now()
	authority.Ends = now.Add(100 * day)
	files := authority.Node("n1")
	s, err := OpenSecrets(SecretsConfig{
		Name: "n1", TLSCert: files.Cert, TLSKey: files.Key, TLSCA: files.CA, Clock: func() time.Time { return now },
	}, slog.New(slog.NewTextHandler(w, nil)))
	if err != nil {
		t.Fatal(err)
	}
	warned := make(map[string]warning)
	for _, step := range []struct {
		days time.Duration // that are left
		want string
	}{
		{99, ""}, {29, ""}, {27, "expires soon"}, {8, ""}, {6, "expires soon"}, {5, ""}, {0, "expires soon"}, {-1, "level=ERROR"}, {-2, ""},
	} {
		now = authority.Ends.Add(-step.days * day).Add(-time.Minute)
		s.warn(warned)
		if got := w.logged(); (got == "") != (step.want == "") || !strings.Contains(got, step.want) || strings.Count(got, "\n") > 1 {
			t.Errorf("%d days before the end: %q, want %q", step.days, got, step.want)
		}
	}
	if s.Warnings() == "" {
		t.Error("/readyz does not say it")
	}
	authority.Ends = now.Add(100 * day)
	authority.Node("n1")
	s.Followed[0].look(s.log)
	if got := w.logged(); !strings.Contains(got, "loaded changed TLS files") {
		t.Errorf("the log says %q", got)
	}
	s.warn(warned)
	if got := w.logged() + s.Warnings(); got != "" {
		t.Errorf("it still warns: %s", got)
	}
}

// A node takes changed gossip keys. A mistake in the file changes nothing, and the log says so if it lasts.
func TestChangedGossipKeys(t *testing.T) {
	file, w := filepath.Join(t.TempDir(), "gossip.key"), &testLog{}
	write := func(lines ...string) {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	old, fresh := base64.StdEncoding.EncodeToString(make([]byte, 32)), base64.StdEncoding.EncodeToString([]byte("0123456789abcdef"))
	write(old)
	s, err := OpenSecrets(SecretsConfig{GossipKeyFile: file}, slog.New(slog.NewTextHandler(w, nil)))
	if err != nil {
		t.Fatal(err)
	}
	g, err := gossip.Listen(gossip.Config{Name: "n1", Addr: "127.0.0.1:0", Keys: s.GossipKeys, Logger: s.log})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	s.FollowGossipKeys(file, g)
	keys := s.Followed[0]
	look := func(want string, stale bool) {
		t.Helper()
		keys.look(s.log)
		if got := w.logged(); (got == "") != (want == "") || !strings.Contains(got, want) || keys.Stale.Load() != stale {
			t.Errorf("the log says %q, want %q; old contents: %v, want %v", got, want, keys.Stale.Load(), stale)
		}
	}
	look("", false)
	write(old, fresh)
	look("loaded changed gossip keys", false)
	look("", false)
	write("secret!")
	look("", false) // somebody may be writing
	look("the old ones stay in use", true)
	look("", true)
	write(fresh, old)
	look("loaded changed gossip keys", false)
}

// testLog takes in a log.
type testLog struct{ strings.Builder }

// logged returns what was logged since the last call.
func (l *testLog) logged() string {
	defer l.Reset()
	return l.String()
}
