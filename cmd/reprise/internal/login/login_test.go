package login

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/oauth2"

	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func visit(t *testing.T, url string) int {
	answer, err := http.Get(url)
	check(t, err)
	defer answer.Body.Close()
	return answer.StatusCode
}

func signedIn(t *testing.T) (*oidctest.Issuer, *Session) {
	for _, name := range []string{"XDG_CONFIG_HOME", "HOME", "AppData"} {
		t.Setenv(name, t.TempDir())
	}
	issuer := oidctest.New(t)
	s := &Session{Addresses: []string{"a:1", "b:1"}, TLS: true, Issuer: issuer.URL, ClientID: "terminal"}
	check(t, s.InBrowser(t.Context(), 0, false, func(url string) { visit(t, url) }))
	check(t, s.Save(t.Context()))
	return issuer, s
}

func TestOnlyItsClusterGetsTheToken(t *testing.T) {
	signedIn(t)
	for addresses, want := range map[string]error{"b:1": nil, "b:1 a:1": nil, "a:2": ErrNone, "a:1 c:1": ErrNone} {
		if _, err := Find(strings.Fields(addresses), true); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", addresses, err, want)
		}
	}
	if _, err := Find([]string{"a:1"}, false); !errors.Is(err, ErrNone) {
		t.Errorf("without TLS: %v", err)
	}
	name, err := path()
	check(t, err)
	if info, err := os.Stat(name); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file: %v, %v", info, err)
	}
}

func TestCommandsShareOneRefresh(t *testing.T) {
	_, s := signedIn(t)
	s.RefreshAt, s.Expires = time.Time{}, time.Time{}
	check(t, s.Save(t.Context()))
	var commands sync.WaitGroup
	defer commands.Wait()
	for range 5 {
		source, err := Find(s.Addresses, true)
		check(t, err)
		commands.Go(func() {
			if token, err := source(t.Context(), ""); err != nil || token == s.IDToken {
				t.Errorf("no new token: %v", err)
			}
		})
	}
}

func TestATokenServesToItsEndWhileTheProviderIsDown(t *testing.T) {
	issuer, s := signedIn(t)
	issuer.Down.Store(true)
	token := func(t *testing.T) (string, error) {
		check(t, s.Save(t.Context()))
		source, err := Find(s.Addresses, true)
		check(t, err)
		return source(t.Context(), "")
	}
	s.RefreshAt = time.Time{}
	if got, err := token(t); got != s.IDToken {
		t.Errorf("before its end: %v", err)
	}
	s.Expires = time.Time{}
	synctest.Test(t, func(t *testing.T) {
		if _, err := token(t); err == nil || !strings.Contains(err.Error(), "503 Service Unavailable; you are still signed in") {
			t.Errorf("after its end: %v", err)
		}
		time.AfterFunc(time.Second, func() { issuer.Down.Store(false) })
		if _, err := token(t); err != nil {
			t.Errorf("after a short outage: %v", err)
		}
	})
}

func TestRefreshWithoutAnIDToken(t *testing.T) {
	issuer, s := signedIn(t)
	s.RefreshAt, s.Expires, s.Scopes = time.Time{}, time.Time{}, []string{"openid"}
	check(t, s.Save(t.Context()))
	source, err := Find(s.Addresses, true)
	check(t, err)
	issuer.Terse.Store(true)
	issuer.Mute.Store(true)
	if _, err := source(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "no ID token") {
		t.Errorf("while the provider sends none: %v", err)
	}
	issuer.Mute.Store(false)
	if token, err := source(t.Context(), ""); err != nil || token == s.IDToken {
		t.Errorf("no new token from a provider that must be asked for it: %v", err)
	}
}

func TestSignInsThatFail(t *testing.T) {
	issuer, s := signedIn(t)
	fails := func(want string, browse func(string)) {
		if err := s.InBrowser(t.Context(), 0, false, browse); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	fails("access_denied", func(address string) {
		u, err := url.Parse(address)
		check(t, err)
		back := u.Query().Get("redirect_uri")
		if status := visit(t, back+"?code=x&state=other"); status != http.StatusBadRequest {
			t.Errorf("another state: %d", status)
		}
		visit(t, back+"?error=access_denied&state="+u.Query().Get("state"))
	})
	for claim, want := range map[string]string{"nonce": "another sign-in", "aud": "audience"} {
		issuer.SignsIn(oidctest.Claims{claim: "other"})
		fails(want, func(url string) { visit(t, url) })
	}
	s.Issuer = "file:///x"
	fails("https://", nil)
}

func TestARefusedTokenIsReplacedOnce(t *testing.T) {
	_, s := signedIn(t)
	source, err := Find(s.Addresses, true)
	check(t, err)
	first, err := source(t.Context(), s.IDToken)
	check(t, err)
	if second, err := source(t.Context(), s.IDToken); first == s.IDToken || second != first {
		t.Errorf("want one new token; got %q and %q, %v", first, second, err)
	}
}

func TestSignOutEndsACopy(t *testing.T) {
	issuer, copied := signedIn(t)
	check(t, (&Session{Addresses: []string{"other:1"}}).Save(t.Context()))
	removed, err := Remove(t.Context(), []string{"b:1"})
	if len(removed) != 1 || err != nil {
		t.Fatalf("removed %v, %v", removed, err)
	}
	_, err = Find([]string{"other:1"}, true)
	check(t, err)
	check(t, removed[0].Revoke(t.Context()))
	if err := copied.refresh(t.Context()); err == nil || !strings.Contains(err.Error(), "invalid_grant") {
		t.Errorf("the copy: %v", err)
	}
	if issuer.Down.Store(true); copied.Revoke(t.Context()) == nil {
		t.Error("revoked at a provider that is down")
	}
}

func TestGoldenSignIns(t *testing.T) {
	want, err := os.ReadFile("testdata/logins.json")
	check(t, err)
	all, err := read("testdata/logins.json")
	check(t, err)
	if got, err := json.Marshal(all); string(got) != strings.TrimSpace(string(want)) {
		t.Errorf("%s, %v", got, err)
	}
}

func TestSignInOnADevice(t *testing.T) {
	t.Run("plain", func(t *testing.T) { signInOnADevice(t, false) })
	t.Run("with PKCE and secret", func(t *testing.T) { signInOnADevice(t, true) })
}

func signInOnADevice(t *testing.T, strict bool) {
	t.Parallel()
	var challenge atomic.Value
	keys := oidctest.New(t)
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch self := "http://" + r.Host; {
		case r.Method == http.MethodGet:
			fmt.Fprintf(w, `{"issuer":%[1]q, "authorization_endpoint":%[1]q, "token_endpoint":%[1]q, "device_authorization_endpoint":%[1]q,
				"jwks_uri":%[2]q, "id_token_signing_alg_values_supported":["ES256"]}`, self, keys.URL+"/keys")
		case r.FormValue("device_code") == "secret":
			if v := r.FormValue("code_verifier"); strict != (v != "") || strict && oauth2.S256ChallengeFromVerifier(v) != challenge.Load() {
				t.Errorf("the verifier is %q", v)
			}
			fmt.Fprintf(w, `{"access_token":"unused", "id_token":%q}`, keys.Token(oidctest.Claims{"iss": self}))
		case strict && (r.FormValue("code_challenge_method") != "S256" || r.FormValue("client_secret") != "public"):
			http.Error(w, `{"error":"invalid_request"}`, http.StatusBadRequest)
		default:
			challenge.Store(r.FormValue("code_challenge"))
			fmt.Fprint(w, `{"device_code":"secret", "user_code":"ABCD", "verification_uri":"page", "interval":1}`)
		}
	}))
	defer provider.Close()
	s, shown := Session{Issuer: provider.URL, ClientID: oidctest.Audience, ClientSecret: "public"}, ""
	check(t, s.OnDevice(t.Context(), func(url, code string) { shown = url + " " + code }))
	if shown != "page ABCD" || s.Person != "alice" {
		t.Errorf("showed %q, and signed %q in", shown, s.Person)
	}
}
