package access

import (
	"bytes"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
)

// file writes an access file with the roles of alice, who has the token.
func file(t *testing.T, path, roles string) (token string) {
	t.Helper()
	token, hash := NewToken()
	write(t, path, fmt.Sprintf("callers:\n- name: alice\n  token: %s\n  certificate: alice\n  roles: %s\n", hash, roles))
	return token
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, cfg Config) *Control {
	t.Helper()
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// Who a caller is depends on what it shows, on the access file, and on the port.
func TestIdentities(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	token := file(t, path, "{orders: read}")
	controls := map[string]*Control{
		"file": open(t, Config{Node: "n1", File: path}), "none": open(t, Config{Node: "n1"}), "insecure": open(t, Config{Node: "n1", Insecure: true}),
		"insecure with file": open(t, Config{Node: "n1", File: path, Insecure: true}),
	}
	named := func(name string, uris ...string) *x509.Certificate {
		c := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
		for _, text := range uris {
			u, err := url.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			c.URIs = append(c.URIs, u)
		}
		return c
	}
	for _, c := range []struct {
		what                       string
		shown                      Credentials
		file, none, insecure, both string // who it is; empty: refused
	}{
		{"nothing", Credentials{}, "", "", "anonymous", ""},
		{"nothing, on loopback", Credentials{Local: true}, "", "anonymous", "anonymous", ""},
		{"a token", Credentials{Token: token}, "alice", "", "anonymous", "alice"},
		{"a wrong token", Credentials{Token: "rpt_"}, "", "", "anonymous", ""},
		{"a wrong token, on loopback", Credentials{Token: "rpt_", Local: true}, "", "anonymous", "anonymous", ""},
		{"a certificate", Credentials{Certificate: named("alice")}, "alice", "alice", "alice", "alice"},
		{"a certificate that is not in the file", Credentials{Certificate: named("bob")}, "", "bob", "bob", ""},
		{"that of a node", Credentials{Certificate: named("n2", "reprise://node/n2")}, "node n2", "node n2", "node n2", "node n2"},
		{"one that pretends", Credentials{Certificate: named("node n2", "https://node/n2")}, "", "node n2", "node n2", ""},
		{"a wrong token with a certificate", Credentials{Token: "rpt_", Certificate: named("alice")}, "", "alice", "alice", ""},
		{"a wrong token of a node", Credentials{Token: "rpt_", Certificate: named("n2", "reprise://node/n2")}, "", "node n2", "node n2", ""},
	} {
		for name, want := range map[string]string{"file": c.file, "none": c.none, "insecure": c.insecure, "insecure with file": c.both} {
			if got := controls[name].Knows(c.shown); got != (want != "") {
				t.Errorf("%s, %s: Knows returned %v", name, c.what, got)
			}
			caller, err := controls[name].identify(c.shown)
			if want == "" {
				if !errors.Is(err, ErrUnauthenticated) {
					t.Errorf("%s, %s: %+v, %v; want a refusal", name, c.what, caller, err)
				}
			} else if err != nil || caller.Name != want {
				t.Errorf("%s, %s: %+v, %v; want %s", name, c.what, caller, err, want)
			}
		}
	}
	for name, c := range controls {
		if c.Knows(Credentials{Token: visitPrefix + "ended", Local: true}) {
			t.Errorf("%s: knows a visit that has ended", name)
		}
		if who, err := c.identify(Credentials{Token: c.OwnToken()}); err != nil || who.Check(api.Need{Role: api.RoleAdminister, Where: api.Everywhere}, "") != nil {
			t.Errorf("%s: its own token: %+v, %v", name, who, err)
		}
		if other := controls["file"]; c != other {
			if _, err := other.identify(Credentials{Token: c.OwnToken()}); err == nil {
				t.Errorf("%s: its own token counts elsewhere", name)
			}
		}
	}
}

// A change of the file counts without a restart, also for calls under way.
func TestChangedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	synctest.Test(t, func(t *testing.T) {
		token := file(t, path, "{orders: read}")
		var said bytes.Buffer
		c := open(t, Config{File: path, Logger: slog.New(slog.NewTextHandler(&said, nil))})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go c.Run(ctx)
		call := Call{Credentials: Credentials{Token: token}, Needs: api.Need{Role: api.RoleRead}, TaskHub: "orders", Long: true}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		watch, admission, err := c.Admit(ctx, call)
		if err != nil {
			t.Fatal(err)
		}
		defer admission.End("ok", api.Subject{})
		admitted := func(what string, want error) {
			t.Helper()
			time.Sleep(4 * readPause) // until a change of the file counts
			synctest.Wait()
			_, a, err := c.Admit(ctx, call)
			a.End("", api.Subject{})
			if !errors.Is(err, want) || !errors.Is(context.Cause(watch), want) {
				t.Errorf("%s: a call %v, the watch %v; want %v", what, err, context.Cause(watch), want)
			}
			if c.Stats().BadFile != strings.Contains(what, "bad") {
				t.Errorf("%s: %+v", what, c.Stats())
			}
		}
		admitted("unchanged", nil)
		write(t, path, "callers: [{nme: x}]")
		admitted("a bad file", nil)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		admitted("a bad file that is gone", nil)
		write(t, path, string(text)+"\n- {name: bob, certificate: bob}\n")
		admitted("another caller", nil)
		// An editor writes the file in two pieces.
		write(t, path, "callers: [{name: bob, certificate: bob}]")
		time.Sleep(readPause) // the node reads the first piece once
		write(t, path, string(text))
		admitted("a file in pieces", nil)
		write(t, path, strings.Replace(string(text), "orders: read", "orders: work", 1))
		admitted("a lost role", ErrDenied)
		cancel()
		synctest.Wait()
		if got := said.String(); strings.Count(got, "kept the old access rules") != 2 || !strings.Contains(got, `unknown key \"nme\"`) {
			t.Error(got)
		}
	})
}

// Wrong tokens wait, a limited number at a time. Right ones never do.
func TestWrongTokens(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		token := file(t, filepath.Join(dir, "access.yaml"), "{orders: read}")
		c := open(t, Config{File: filepath.Join(dir, "access.yaml"), Audit: filepath.Join(dir, "audit.log")})
		try := func(token string) (time.Duration, error) {
			began := time.Now()
			_, a, err := c.Admit(t.Context(), Call{Credentials: Credentials{Token: token}, Needs: api.Need{Role: api.RoleRead}, TaskHub: "orders"})
			a.End("unauthenticated", api.Subject{})
			return time.Since(began), err
		}
		var slow, fast atomic.Int64
		const attempts = 2 * maxDelayed
		for i := range attempts {
			go func() {
				took, err := try(fmt.Sprint("guess ", i))
				if !errors.Is(err, ErrUnauthenticated) {
					t.Errorf("guessed: %v", err)
				}
				if took == wrongDelay {
					slow.Add(1)
				} else if took == 0 {
					fast.Add(1)
				}
			}()
		}
		synctest.Wait()
		if took, err := try(token); took != 0 || err != nil {
			t.Errorf("the right token took %v, %v", took, err)
		}
		time.Sleep(2 * wrongDelay) // until all are refused
		if slow.Load() != maxDelayed || fast.Load() != attempts-maxDelayed || c.Stats().WrongTokens != attempts {
			t.Errorf("%d slow, %d fast, %+v", slow.Load(), fast.Load(), c.Stats())
		}
		if n := len(records(t, filepath.Join(dir, "audit.log"))); n != 2 {
			t.Errorf("%d records, want 1 for each second", n)
		}
	})
}

func BenchmarkAdmit(b *testing.B) {
	token, hash := NewToken()
	path := filepath.Join(b.TempDir(), "access.yaml")
	if err := os.WriteFile(path, []byte("callers: [{name: shop, token: "+hash+", roles: {orders: operate}}]"), 0o600); err != nil {
		b.Fatal(err)
	}
	c, err := Open(Config{File: path, Audit: filepath.Join(b.TempDir(), "audit.log")})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	call := Call{Credentials: Credentials{Token: token, Address: "10.0.0.1:1234"}, Method: "/TaskHubSidecarService/StartInstance", Needs: api.Need{Role: api.RoleOperate}, TaskHub: "orders"}
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			_, a, err := c.Admit(b.Context(), call)
			if err != nil {
				b.Error(err)
			}
			a.End("ok", api.Subject{Instance: "order-42"})
		}
	})
}
