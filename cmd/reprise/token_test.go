//go:build long

package main

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/server"
)

// From a new token to a call with it.
func TestToken(t *testing.T) {
	dir := t.TempDir()
	token, file := filepath.Join(dir, "shop.token"), filepath.Join(dir, "access.yaml")
	made := try(t, "", "token", "create", "--file", token)
	if info, err := os.Stat(token); made.code != 0 || err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("%+v, %v", made, err)
	}
	if again := try(t, "", "token", "create", "--file", token); again.code != 2 || !strings.Contains(again.stderr, "exists") {
		t.Errorf("it replaces a file: %+v", again)
	}
	text := fmt.Sprintf("callers:\n- name: shop\n  token: %s  roles: {default: read}\n", made.stdout)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := try(t, "", "access", file); got != (outcome{0, "CALLER  CERTIFICATE  TOKENS  ROLES\nshop    -            1       default: read\n", ""}) {
		t.Errorf("%+v", got)
	}
	control, err := access.Open(access.Config{File: file, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := server.NewFor(&backend{}, server.Config{Access: control, Logger: slog.New(slog.DiscardHandler)})
	go func() { _ = s.Serve(l) }() // ends with Stop
	t.Cleanup(func() { s.Stop(t.Context()) })
	t.Setenv("REPRISE_ADDRESS", l.Addr().String())
	for args, want := range map[string]struct {
		code   int
		stderr string
	}{
		"wait i --token-file " + token:                  {0, ""},
		"terminate i --token-file " + token:             {5, `shop needs the role operate in task hub "default"`},
		"wait i --task-hub other --token-file " + token: {5, `shop needs the role read in task hub "other"`},
		"wait i":                             {5, "needs a token or a client certificate"},
		"wait i --token-file " + file:        {2, "want one word"},
		"wait i --token-file " + token + "x": {2, "no such file"},
	} {
		if got := try(t, "", strings.Fields(args)...); got.code != want.code || !strings.Contains(got.stderr, want.stderr) {
			t.Errorf("%s: %+v, want %+v", args, got, want)
		}
	}
}

func TestTokenToStandardOutput(t *testing.T) {
	got := try(t, "", "token", "create")
	if got.code != 0 || !strings.HasPrefix(got.stdout, "rpt_") || len(got.stdout) != len("rpt_")+43+1 || !strings.Contains(got.stderr, `"token: sha256:`) {
		t.Errorf("%+v", got)
	}
}

func TestTokenThatExpires(t *testing.T) {
	dir := t.TempDir()
	made, file := try(t, "", "token", "create", "--file", filepath.Join(dir, "token"), "--expires", "3d"), filepath.Join(dir, "access.yaml")
	if err := os.WriteFile(file, []byte("callers:\n- name: shop\n  token: "+made.stdout), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := try(t, "", "access", file); got.code != 0 || !strings.Contains(got.stderr, "a token of shop expires at") {
		t.Errorf("%+v", got)
	}
	for _, bad := range []string{"2020-01-01", "soon"} {
		if got := try(t, "", "token", "create", "--expires", bad); got.code != 2 || got.stdout != "" {
			t.Errorf("%s: %+v", bad, got)
		}
	}
}

func TestBadAccessFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.yaml")
	if err := os.WriteFile(file, []byte("callers:\n- nme: shop\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := try(t, "", "access", file); got.code != 2 || !strings.Contains(got.stderr, `line 2: unknown key "nme"`) {
		t.Errorf("%+v", got)
	}
}

func TestAccessWarnsOfAGrant(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.yaml")
	text := `issuers: {name: corp, url: "https://issuer.invalid", audience: a, grants: {claims: {email: "*@example.com"}, roles: {a: read}}}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := try(t, "", "access", file); got.code != 0 || !strings.Contains(got.stderr, `"*@example.com" in the claim "email", but there are no patterns`) {
		t.Errorf("%+v", got)
	}
}
