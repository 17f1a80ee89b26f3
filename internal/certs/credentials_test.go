package certs_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/testing/certtest"
)

// load reads the certificate of a node.
func load(t *testing.T, cfg certs.Config, node string) *certs.Credentials {
	t.Helper()
	cfg.Node = node
	c, err := certs.Load(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// connect returns what both sides find when a client calls host.
func connect(t *testing.T, server, client *tls.Config, host string) (state tls.ConnectionState, clientSide, serverSide error) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	accepted := make(chan error, 1)
	go func() {
		raw, err := listener.Accept()
		if err == nil {
			defer raw.Close()
			conn := tls.Server(raw, server)
			err = conn.HandshakeContext(t.Context())
			state = conn.ConnectionState()
			if err == nil {
				_, err = conn.Write([]byte{1})
			}
		}
		accepted <- err
	}()
	raw, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	client = client.Clone()
	client.ServerName = host
	_, clientSide = tls.Client(raw, client).Read(make([]byte, 1)) // with TLS 1.3, the refusal of a client comes after its handshake
	serverSide = <-accepted
	return state, clientSide, serverSide
}

// Who gets a connection to whom.
func TestConnections(t *testing.T) {
	ours, others := certtest.New(t), certtest.New(t)
	n1, n2 := load(t, ours.Node("n1"), "n1"), load(t, ours.Node("n2"), "n2")
	alice := load(t, ours.Client("alice"), "")
	anonymous := load(t, certs.Config{CA: ours.CA()}, "")
	stranger := others.Client("stranger")
	unsuspecting := load(t, stranger, "")
	stranger.CA = ours.CA() // it trusts us, but we do not trust it
	for _, c := range []struct {
		what           string
		server, client *tls.Config
		host           string
		refused        string // by either side; "" for nobody
	}{
		{"client", n1.Server(tls.VerifyClientCertIfGiven), alice.Client(), "127.0.0.1", ""},
		{"client without a certificate", n1.Server(tls.VerifyClientCertIfGiven), anonymous.Client(), "127.0.0.1", ""},
		{"client without a certificate where it needs one", n1.Server(tls.RequireAndVerifyClientCert), anonymous.Client(), "127.0.0.1", "didn't provide a certificate"},
		{"client of another authority", n1.Server(tls.VerifyClientCertIfGiven), load(t, stranger, "").Client(), "127.0.0.1", "unknown authority"},
		{"client that trusts another authority", n1.Server(tls.VerifyClientCertIfGiven), unsuspecting.Client(), "127.0.0.1", "unknown authority"},
		{"another address", n1.Server(tls.VerifyClientCertIfGiven), alice.Client(), "10.0.0.1", "not 10.0.0.1"},
		{"another host", n1.Server(tls.VerifyClientCertIfGiven), alice.Client(), "n1.test", "n1.test"},
		{"client to a client", alice.Server(tls.VerifyClientCertIfGiven), alice.Client(), "127.0.0.1", "doesn't contain any IP SANs"},

		{"nodes at any address", n1.Peers(), n2.Peers(), "10.0.0.1", ""},
		{"node of another authority", n1.Peers(), load(t, others.Node("n2"), "n2").Peers(), "127.0.0.1", "unknown authority"},
		{"peer without a certificate", n1.Peers(), anonymous.Peers(), "127.0.0.1", "didn't provide a certificate"},

		{"a node's client at any address", n1.Server(tls.VerifyClientCertIfGiven), n2.NodeClient(), "10.0.0.1", ""},
		{"a node's client to a client", alice.Server(tls.VerifyClientCertIfGiven), n2.NodeClient(), "127.0.0.1", "alice is not one of a node"},
		{"a node's client to another authority", load(t, others.Node("n1"), "n1").Server(tls.VerifyClientCertIfGiven), n2.NodeClient(), "127.0.0.1", "unknown authority"},
	} {
		t.Run(c.what, func(t *testing.T) {
			state, client, server := connect(t, c.server, c.client, c.host)
			switch {
			case c.refused == "" && (client != nil || server != nil):
				t.Errorf("client: %v; server: %v", client, server)
			case c.refused != "" && (client == nil || !strings.Contains(client.Error()+"\n"+errorText(server), c.refused)):
				t.Errorf("client: %v; server: %v; want %q", client, server, c.refused)
			}
			if c.what == "client" && (len(state.VerifiedChains) == 0 || certs.CallerOf(state.PeerCertificates[0]) != "alice") {
				t.Error("the server does not know who the client is")
			}
			if c.what == "client without a certificate" && len(state.PeerCertificates) > 0 {
				t.Error("it has shown a certificate")
			}
		})
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Changed files are taken as soon as they fit together. Until then, the old contents stay in use.
func TestRefresh(t *testing.T) {
	now := time.Now()
	authority := certtest.New(t)
	files := authority.Node("n1")
	files.Node, files.Now = "n1", func() time.Time { return now }
	node := load(t, files, "n1")
	client := load(t, certs.Config{CA: authority.CA(), Now: files.Now}, "")
	refresh := func(wantChanged bool, want string) {
		t.Helper()
		if changed, err := node.Refresh(); changed != wantChanged || (err == nil) != (want == "") || !strings.Contains(errorText(err), want) {
			t.Errorf("changed: %v, want %v; error %v, want %q", changed, wantChanged, err, want)
		}
	}
	works := func(want bool) {
		t.Helper()
		if _, err, _ := connect(t, node.Server(tls.VerifyClientCertIfGiven), client.Client(), "127.0.0.1"); (err == nil) != want {
			t.Errorf("connection: %v", err)
		}
	}
	read := func(name string) []byte {
		t.Helper()
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	write := func(name string, b []byte) {
		t.Helper()
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	works(true)
	refresh(false, "")

	// Only the certificate is new; then the key arrives.
	oldKey := read(files.Key)
	authority.Ends = now.Add(48 * time.Hour)
	authority.Node("n1")
	newKey := read(files.Key)
	write(files.Key, oldKey)
	refresh(false, "private key does not match")
	works(true)
	write(files.Key, newKey)
	refresh(true, "")
	refresh(false, "")
	now = now.Add(24 * time.Hour) // after the end of the first one
	works(true)

	// Mistakes.
	good := read(files.Cert)
	take := func(other certs.Config) {
		write(files.Cert, read(other.Cert))
		write(files.Key, read(other.Key))
	}
	stranger := certtest.New(t)
	stranger.Ends = authority.Ends
	for want, mistake := range map[string]func(){
		"no such file":           func() { _ = os.Remove(files.Cert) },
		"failed to find any PEM": func() { write(files.Cert, nil) },
		"stands for node n2":     func() { take(authority.Node("n2")) },
		"reprise://node/n1":      func() { take(authority.Client("c")) },
		"not signed by":          func() { take(stranger.Node("n1")) },
		"holds no certificate":   func() { write(files.CA, []byte("-----BEGIN")) },
		"the one in use has not": func() { authority.Ends = now.Add(-time.Minute); authority.Node("n1") },
	} {
		ca := read(files.CA)
		mistake()
		refresh(false, want)
		works(true)
		write(files.Cert, good)
		write(files.Key, newKey)
		write(files.CA, ca)
		refresh(false, "")
	}

	// It expires, and is renewed.
	now = now.Add(48 * time.Hour)
	works(false)
	authority.Ends = now.Add(time.Hour)
	authority.Node("n1")
	refresh(true, "")
	works(true)
}

// An authority is replaced in three steps, and connections are possible between them.
func TestNewAuthority(t *testing.T) {
	first, second := certtest.New(t), certtest.New(t)
	files := first.Node("n1")
	n1, n2 := load(t, files, "n1"), load(t, first.Node("n2"), "n2")
	late := load(t, first.Node("n3"), "n3") // keeps its certificate
	set := func(name string, from ...string) {
		t.Helper()
		var all []byte
		for _, f := range from {
			b, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, b...)
		}
		if err := os.WriteFile(name, all, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	check := func() {
		t.Helper()
		for _, c := range []*certs.Credentials{n1, n2} {
			if _, err := c.Refresh(); err != nil {
				t.Error(err)
			}
			for _, other := range []*certs.Credentials{n1, n2} {
				if _, client, server := connect(t, c.Peers(), other.Peers(), ""); client != nil || server != nil {
					t.Errorf("client: %v; server: %v", client, server)
				}
			}
		}
	}
	old := t.TempDir() + "/old.crt"
	set(old, first.CA())
	set(files.CA, old, second.CA())
	check()
	for _, node := range []string{"n1", "n2"} {
		renewed, own := second.Node(node), first.Node(node)
		set(own.Cert, renewed.Cert)
		set(own.Key, renewed.Key)
		check()
	}
	if all := n1.Expiries(); len(all) != 2 || all[1].File != files.CA {
		t.Errorf("expiries: %v", all)
	}
	set(files.CA, second.CA())
	check()
	if _, client, _ := connect(t, n1.Peers(), late.Peers(), ""); client == nil {
		t.Error("the old authority still counts")
	}
}

func TestStages(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	for _, c := range []struct {
		lifetime, left time.Duration
		want           int
	}{
		{365 * day, 29 * day, 0},
		{365 * day, 28 * day, 1},
		{365 * day, 8 * day, 1},
		{365 * day, 7 * day, 2},
		{365 * day, day, 3},
		{365 * day, -time.Second, certs.Expired},
		{10 * day, 9 * day, 0}, // it never had a month
		{10 * day, 6 * day, 2},
		{time.Hour, time.Minute, 0},
		{time.Hour, 0, certs.Expired},
	} {
		e := certs.Expiry{From: now.Add(c.left - c.lifetime), At: now.Add(c.left)}
		if got := e.Stage(now); got != c.want {
			t.Errorf("%v of %v left: stage %d, want %d", c.left, c.lifetime, got, c.want)
		}
	}
}

// Files that can never work are refused at once.
func TestLoad(t *testing.T) {
	authority := certtest.New(t)
	node, client := authority.Node("n1"), authority.Client("alice")
	for want, cfg := range map[string]certs.Config{
		"needs the certificate of an authority":  {Cert: node.Cert, Key: node.Key},
		"or neither":                             {Cert: node.Cert, CA: node.CA},
		"it stands for node n1, not for node n2": {Cert: node.Cert, Key: node.Key, CA: node.CA, Node: "n2"},
		"the certificate of alice is not one of a node: it lacks the URI reprise://node/n1": {Cert: client.Cert, Key: client.Key, CA: client.CA, Node: "n1"},
	} {
		if _, err := certs.Load(cfg); !strings.Contains(errorText(err), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	authority.Ends = time.Now().Add(-time.Minute)
	load(t, authority.Node("n1"), "n1") // a new one may come at any time
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	other, authority := certtest.New(t), certtest.New(t)
	for name, change := range map[string]func(string) string{
		"byte order mark": func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") },
		"UTF-16":          func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
		"carriage return": func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"Windows-1252":    func(s string) string { return "subject=/L=Z\xfcrich\n" + s },
	} {
		save := func(files ...string) string {
			text := ""
			for _, file := range files {
				b, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				text += change(string(b))
			}
			path := filepath.Join(t.TempDir(), "saved.pem")
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			return path
		}
		cfg := authority.Node("n1")
		// The authority that counts is the second one in its file.
		if _, err := certs.Load(certs.Config{Cert: save(cfg.Cert), Key: save(cfg.Key), CA: save(other.CA(), cfg.CA), Node: "n1"}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A key from a pipe stays in use, and the other files are followed.
func TestKeyFromPipe(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no /dev/fd")
	}
	cfg := certtest.New(t).Node("n1")
	key, err := os.ReadFile(cfg.Key)
	if err != nil {
		t.Fatal(err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	_, err = w.Write(key)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	cfg.Key = fmt.Sprintf("/dev/fd/%d", r.Fd())
	c := load(t, cfg, "n1")
	if changed, err := c.Refresh(); changed || err != nil {
		t.Errorf("without a change: %v, %v", changed, err)
	}
	ca, err := os.ReadFile(cfg.CA)
	if err := errors.Join(err, os.WriteFile(cfg.CA, append(ca, ca...), 0o600)); err != nil {
		t.Fatal(err)
	}
	if changed, err := c.Refresh(); !changed || err != nil {
		t.Errorf("with changed authorities: %v, %v", changed, err)
	}
}

func TestFilesThatMustBeConverted(t *testing.T) {
	authority := certtest.New(t)
	for text, want := range map[string]string{
		"0\x82\x01\x8a\x02\x01\x03": "openssl pkcs12",
		"-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n": "the key has a password",
	} {
		cfg := authority.Node("n1")
		cfg.Key = filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(cfg.Key, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := certs.Load(cfg); !strings.Contains(errorText(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
