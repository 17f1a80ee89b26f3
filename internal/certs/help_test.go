package certs_test

import (
	"crypto/tls"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/certs"
)

// The commands in the documentation make certificates that work.
func TestHelpPage(t *testing.T) {
	// LibreSSL, which macOS installs under this name, and OpenSSL 1 lack options that the commands use.
	version, err := exec.CommandContext(t.Context(), "openssl", "version").Output()
	if v := string(version); err != nil || !strings.HasPrefix(v, "OpenSSL ") || strings.HasPrefix(v, "OpenSSL 1.") {
		t.Skipf("needs OpenSSL 3 or later; found %q (error: %v)", v, err)
	}
	page, err := os.ReadFile(filepath.Join("../..", certs.HelpPage))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Use your own CA\n")
	_, rest, _ := strings.Cut(section, "```sh\n")
	commands, _, found := strings.Cut(rest, "```")
	if !found {
		t.Fatal("the page has no commands")
	}
	dir := t.TempDir()
	sh := exec.CommandContext(t.Context(), "sh", "-ec", commands)
	sh.Dir = dir
	if out, err := sh.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// A client asks for a certificate of an authority, and signs that of a node with it.
	forge := exec.CommandContext(t.Context(), "sh", "-ec", commands[strings.Index(commands, "sign() {"):]+`
ask() { openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -addext "$2" -keyout "$1.key" -out "$1.csr"; }
ask mallory basicConstraints=critical,CA:TRUE
openssl x509 -req -in mallory.csr -CA ca.crt -CAkey ca.key -days 365 -copy_extensions copy -out mallory.crt
ask forged subjectAltName=URI:reprise://node/n1
openssl x509 -req -in forged.csr -CA mallory.crt -CAkey mallory.key -days 365 -copy_extensions copy -out forged.leaf
cat forged.leaf mallory.crt > forged.crt`)
	forge.Dir = dir
	if out, err := forge.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	files := func(name string) certs.Config {
		return certs.Config{Cert: filepath.Join(dir, name+".crt"), Key: filepath.Join(dir, name+".key"), CA: filepath.Join(dir, "ca.crt")}
	}
	n1, alice := load(t, files("n1"), "n1"), load(t, files("alice"), "")
	state, client, server := connect(t, n1.Server(tls.RequireAndVerifyClientCert), alice.Client(), "n1.example.org")
	if client != nil || server != nil {
		t.Fatalf("client: %v; server: %v", client, server)
	}
	if cert := state.PeerCertificates[0]; certs.CallerOf(cert) != "alice" || cert.IsCA {
		t.Errorf("the client is %s; it can sign certificates: %v", certs.CallerOf(cert), cert.IsCA)
	}
	forged := load(t, files("forged"), "")
	if state, _, server := connect(t, n1.Peers(), forged.Peers(), ""); server == nil {
		name, err := certs.Identify(state)
		t.Errorf("a client acts as node %s, %v", name, err)
	}
}
