//go:build long

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

func TestBlobs(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openNode(t, reprise.NewRegistry()))
	t.Chdir(t.TempDir())
	content := strings.Repeat("\x1b[2J\xff\x00\r\n", history.BlobPieceBytes/3)
	if err := errors.Join(os.WriteFile("in", []byte(content), 0o600), os.WriteFile("huge", nil, 0o600), os.Truncate("huge", history.MaxBlobBytes+1)); err != nil {
		t.Fatal(err)
	}
	name := strings.TrimSuffix(exits(t, cli.ExitOK, "blob put in"), "\n")
	if got := exits(t, cli.ExitOK, "blob get "+name); got != content {
		t.Errorf("standard output has %d other bytes", len(got))
	}
	exits(t, cli.ExitOK, "payload-key create key")
	var secret struct {
		Blob string
		Size int
	}
	if got := try(t, content, "blob", "put", "-", "-o", "json", "--payload-key", "key"); json.Unmarshal([]byte(got.stdout), &secret) != nil || secret.Size != len(content) {
		t.Fatalf("%+v", got)
	}
	exits(t, cli.ExitOK, "blob get "+secret.Blob+" new/out --payload-key key")

	for _, c := range []struct {
		line string
		code int
		says string
	}{
		{"get " + secret.Blob + " new/out", cli.ExitUsage, "--payload-key"},
		{"get " + name + " new/out --task-hub other -o json", cli.ExitNotFound, `{"code":"not-found"`},
		{"get " + name + " new/other --no-payloads", cli.ExitUsage, "needs the payloads"},
		{"get " + name + " -o new/other", cli.ExitUsage, "name it after the blob"},
		{"get " + name + " new", cli.ExitUsage, "not a plain file"},
		{"get scan.pdf", cli.ExitUsage, "not the name of a blob"},
		{"put missing", cli.ExitUsage, "missing"},
		{"put new", cli.ExitUsage, "read new"},
		{"put huge -o json", cli.ExitRefused, `{"code":"too-large"`},
	} {
		if got := exits(t, c.code, "blob "+c.line); !strings.Contains(got, c.says) {
			t.Errorf("%s: %s", c.line, got)
		}
	}
	files, _ := filepath.Glob("new/*") // the pattern is valid
	if got, err := os.ReadFile("new/out"); string(got) != content || len(files) != 1 {
		t.Errorf("after the failures, the file has %d bytes, %v; the folder has %q", len(got), err, files)
	}

	silent, w := io.Pipe()
	defer w.Close()
	for code, stdin := range map[int]io.Reader{cli.ExitTimeout: silent, cli.ExitUsage: iotest.ErrReader(io.ErrUnexpectedEOF)} {
		args := map[int][]string{cli.ExitTimeout: {"--timeout", "1ms"}}[code]
		var stdout, stderr bytes.Buffer
		if got := run(t.Context(), append([]string{"blob", "put", "-"}, args...), stdin, &stdout, &stderr); got != code || stdout.Len() > 0 {
			t.Errorf("exit code %d, want %d: %s%s", got, code, &stdout, &stderr)
		}
	}

	defer func(before func(any) bool) { cli.IsTerminal = before }(cli.IsTerminal)
	cli.IsTerminal = func(any) bool { return true }
	if got := try(t, "", "blob", "get", name); got.code != cli.ExitUsage || got.stdout != "" || !strings.Contains(got.stderr, "terminal") {
		t.Errorf("on a terminal: %.200v", got)
	}
}
