package oidctest

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"
)

// Audience is that of tokens whose claims name none.
const Audience = "reprise"

// Claims replace the defaults of a token: iss, aud, sub (alice) and exp (in an hour). Nil removes a claim, and a
// [time.Duration] is that long after the token is made.
type Claims = map[string]any

// Issuer is a provider on loopback. It is safe for concurrent use.
type Issuer struct {
	URL     string
	Down    atomic.Bool  // it answers 503
	Strict  atomic.Bool  // it gives a refresh token only for offline_access with prompt=consent
	Fetches atomic.Int64 // of its keys
	Asked   atomic.Int64 // requests to UserInfo
	t       testing.TB

	// Terse leaves the ID token out of a refresh that does not ask for the scope openid, and Mute out of each refresh.
	Terse, Mute atomic.Bool

	NextUserInfo atomic.Pointer[Page] // replaces one answer

	mu     sync.Mutex            // guards the fields below
	keys   []jose.JSONWebKey     // the last one signs
	people map[string]Claims     // by sub
	next   string                // the sub of further sign-ins
	grants map[string]url.Values // the request to sign in, by code or refresh token; each works once
}

// Page is the answer of a proxy in front of the issuer.
type Page struct {
	Status int
	Text   string
}

// New starts an issuer that ends with the test. Call it outside of a synctest bubble; code in one can use it.
func New(t testing.TB) *Issuer {
	i := &Issuer{t: t, people: map[string]Claims{}, grants: map[string]url.Values{}}
	i.Rotate()
	server := httptest.NewServer(i)
	t.Cleanup(server.Close)
	i.URL = server.URL
	return i
}

// Rotate publishes a new key, and signs with it.
func (i *Issuer) Rotate() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	i.check(err)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys = append(i.keys, jose.JSONWebKey{Key: key, KeyID: rand.Text(), Algorithm: string(jose.ES256), Use: "sig"})
}

// Withdraw removes all keys but the newest.
func (i *Issuer) Withdraw() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys = i.keys[len(i.keys)-1:]
}

// SignsIn sets the claims for further sign-ins, and for the refreshes of those with the same sub.
func (i *Issuer) SignsIn(person Claims) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.next, _ = person["sub"].(string)
	i.people[i.next] = person
}

// Token returns a signed token.
func (i *Issuer) Token(claims Claims) string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.sign(jose.ES256, i.keys[len(i.keys)-1], claims)
}

// BadTokens returns tokens with the claims and one flaw each, by its name.
func (i *Issuer) BadTokens(claims Claims) map[string]string {
	with := func(name string, value any) string { return i.Token(merge(claims, Claims{name: value})) }
	good, other := strings.Split(i.Token(claims), "."), strings.Split(with("sub", "other"), ".")
	return map[string]string{
		"wrong issuer":    with("iss", i.URL+"/other"),
		"wrong audience":  with("aud", "other"),
		"no audience":     with("aud", nil),
		"expired":         with("exp", -time.Minute),
		"no expiry":       with("exp", nil),
		"not yet valid":   with("nbf", 10*time.Minute),
		"no subject":      with("sub", nil),
		"wrong signature": good[0] + "." + good[1] + "." + other[2],
		"algorithm none":  base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + good[1] + ".",
		"algorithm HS256": i.sign(jose.HS256, sharedKey, claims),
	}
}

// sharedKey is published with the others. Nobody may trust it.
var sharedKey = jose.JSONWebKey{Key: make([]byte, 32), KeyID: "shared"}

func (i *Issuer) sign(algorithm jose.SignatureAlgorithm, key jose.JSONWebKey, claims Claims) string {
	claims = merge(Claims{"iss": i.URL, "aud": Audience, "sub": "alice", "exp": time.Hour}, claims)
	for name, value := range claims {
		switch value := value.(type) {
		case nil:
			delete(claims, name)
		case time.Duration:
			claims[name] = time.Now().Add(value).Unix()
		}
	}
	payload, err := json.Marshal(claims)
	i.check(err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, nil)
	i.check(err)
	signed, err := signer.Sign(payload)
	i.check(err)
	token, err := signed.CompactSerialize()
	i.check(err)
	return token
}

// ServeHTTP implements [http.Handler].
func (i *Issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if i.Down.Load() {
		http.Error(w, "down", http.StatusServiceUnavailable)
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	answer := func(status int, body map[string]any) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(body) // or the client is gone
	}
	switch r.URL.Path {
	case "/.well-known/openid-configuration":
		answer(http.StatusOK, map[string]any{
			"issuer": i.URL, "jwks_uri": i.URL + "/keys", "authorization_endpoint": i.URL + "/auth", "token_endpoint": i.URL + "/token",
			"id_token_signing_alg_values_supported": []string{"ES256"}, "revocation_endpoint": i.URL + "/revoke", "userinfo_endpoint": i.URL + "/me",
		})
	case "/keys":
		i.Fetches.Add(1)
		keys := []any{sharedKey, map[string]string{"kty": "unknown"}}
		for _, key := range i.keys {
			keys = append(keys, key.Public())
		}
		answer(http.StatusOK, map[string]any{"keys": keys})
	case "/auth":
		code := rand.Text()
		i.grants[code] = r.URL.Query()
		i.grants[code].Set("sub", i.next)
		http.Redirect(w, r, r.FormValue("redirect_uri")+"?"+url.Values{"code": {code}, "state": {r.FormValue("state")}}.Encode(), http.StatusFound)
	case "/token":
		answer(i.redeem(r))
	case "/me": // the access token is the answer
		i.Asked.Add(1)
		if page := i.NextUserInfo.Swap(nil); page != nil {
			http.Error(w, page.Text, page.Status)
			return
		}
		var info Claims
		if json.Unmarshal([]byte(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")), &info) != nil {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		answer(http.StatusOK, info)
	case "/revoke":
		delete(i.grants, r.FormValue("token"))
	default:
		http.NotFound(w, r)
	}
}

func (i *Issuer) redeem(r *http.Request) (status int, body map[string]any) {
	grant := cmp.Or(r.FormValue("code"), r.FormValue("refresh_token"))
	asked := i.grants[grant]
	delete(i.grants, grant)
	proven := oauth2.S256ChallengeFromVerifier(r.FormValue("code_verifier")) == asked.Get("code_challenge") && r.FormValue("redirect_uri") == asked.Get("redirect_uri")
	if asked == nil || r.Form.Has("code") && !proven {
		return http.StatusBadRequest, map[string]any{"error": "invalid_grant"}
	}
	refresh := rand.Text()
	if i.Strict.Load() && (asked.Get("prompt") != "consent" || !strings.Contains(asked.Get("scope"), "offline_access")) {
		refresh = ""
	} else {
		i.grants[refresh] = asked
	}
	if r.Form.Has("refresh_token") && (i.Mute.Load() || i.Terse.Load() && !strings.Contains(r.FormValue("scope"), "openid")) {
		return http.StatusOK, map[string]any{"token_type": "Bearer", "access_token": "unused", "refresh_token": refresh}
	}
	id := i.sign(jose.ES256, i.keys[len(i.keys)-1], merge(Claims{"aud": asked.Get("client_id"), "nonce": asked.Get("nonce")}, i.people[asked.Get("sub")]))
	return http.StatusOK, map[string]any{"token_type": "Bearer", "access_token": "unused", "id_token": id, "refresh_token": refresh}
}

func merge(first, second Claims) Claims {
	both := Claims{}
	maps.Copy(both, first)
	maps.Copy(both, second)
	return both
}

func (i *Issuer) check(err error) {
	if err != nil {
		i.t.Error(err)
	}
}
