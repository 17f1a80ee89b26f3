//go:build long

package embedded_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
)

// With an access file, the node's own client may still do everything, and strangers may not.
func TestOwnClientWithAccessFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.yaml")
	_, hash := access.NewToken()
	if err := os.WriteFile(file, []byte("callers: [{name: alice, token: \""+hash+"\"}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	node := greetItself(t, cluster.Config{
		Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", AccessFile: file, Logger: slog.New(slog.DiscardHandler),
	})
	stranger, err := client.Dial([]string{node.APIAddr()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stranger.Close() }()
	if _, err := client.Run(t.Context(), stranger, greet, "me"); !errors.Is(err, client.ErrUnauthenticated) {
		t.Errorf("a client without a token: %v", err)
	}
}
