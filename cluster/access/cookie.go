package access

import (
	"bytes"
	"compress/flate"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"
)

const (
	// sessionCookie and a number name each part of a session.
	sessionCookie = "reprise-session-"
	// hostOnly begins the name of a secure cookie. Browsers let no other host of the domain set such a cookie.
	hostOnly = "__Host-"
	// Browsers keep 4 KiB in a cookie, and the HTTP port takes 16 KiB of headers.
	partBytes, maxParts = 3500, 4
	// maxSessionBytes limits a session before its compression.
	maxSessionBytes = 64 << 10
	// sessionFormat goes into the keys, so a session of another format is no session.
	sessionFormat = "reprise session 1"
)

// hint says which hash of a static token is part of the key of a session. That protects the token even in a cluster
// without secrets. It is zero for the tokens of issuers.
type hint [8]byte

func hintOf(d digest) hint {
	twice := sha256.Sum256(d[:])
	return hint(twice[:])
}

// EncryptSessionsWith names secrets that all nodes share, for the cookies of people who sign in. The first one
// encrypts, and all decrypt. Call it before the first request. The function must be safe for concurrent use.
func (c *Control) EncryptSessionsWith(secrets func() [][]byte) { c.secrets = secrets }

// sessionSecrets falls back on the secrets of the console's clients, because a single node needs no gossip key.
func (c *Control) sessionSecrets() (all [][]byte) {
	if c.secrets != nil {
		if shared := c.secrets(); len(shared) > 0 {
			return shared
		}
	}
	for _, i := range c.rules.Load().issuers {
		if secret, _ := i.console.Secret(); secret != "" { // each sign-in with that issuer reports the error
			all = append(all, []byte(secret))
		}
	}
	return all
}

func ciphers(secrets [][]byte, d digest) (all []cipher.AEAD) {
	if len(secrets) == 0 {
		secrets = [][]byte{[]byte(sessionFormat)}
	}
	for _, secret := range secrets {
		key := hmac.New(sha256.New, secret)
		key.Write(append([]byte(sessionFormat), d[:]...))
		block, _ := aes.NewCipher(key.Sum(nil))        // the size is right
		aead, _ := cipher.NewGCMWithRandomNonce(block) // it is AES
		all = append(all, aead)
	}
	return all
}

// setSession gives the browser a session.
func (c *Control) setSession(out http.ResponseWriter, r *http.Request, s session) error {
	rules := c.rules.Load()
	if rules == nil {
		return nil // tokens mean nothing
	}
	secrets := c.sessionSecrets()
	if len(secrets) == 0 {
		s.Tokens.Refresh = "" // whoever has the cookie could read it, and outlast the session
	}
	var plain bytes.Buffer
	packer, _ := flate.NewWriter(&plain, flate.BestCompression) // the level is valid
	if err := errors.Join(json.NewEncoder(packer).Encode(s), packer.Close()); err != nil {
		return err
	}
	var h hint
	if d := digestOf(s.Tokens.ID); rules.tokens[d] != nil {
		h = hintOf(d)
	}
	text := base64.RawURLEncoding.EncodeToString(ciphers(secrets, rules.hints[h])[0].Seal(h[:], nil, plain.Bytes(), nil))
	if len(text) > partBytes*maxParts {
		return fmt.Errorf("the session needs %d bytes of cookies, and the limit is %d; let the provider send fewer groups", len(text), partBytes*maxParts)
	}
	c.setParts(out, r, text, time.Until(s.Began.Add(rules.session)), s.Secure)
	return nil
}

// setParts replaces the cookies of a session. An empty text removes them. They are lax, so they come with a link from
// another site; [Web.guard] decides whether they count then.
func (c *Control) setParts(out http.ResponseWriter, r *http.Request, text string, life time.Duration, secure bool) {
	put := func(name, value string, secure bool) {
		cookie := &http.Cookie{Name: name, Value: value, Path: "/", MaxAge: -1, HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: secure}
		if value != "" {
			cookie.MaxAge = int(life/time.Second) + 1
		}
		if value != "" || len(r.CookiesNamed(name)) > 0 {
			http.SetCookie(out, cookie)
			out.Header().Set("Cache-Control", "no-store")
		}
	}
	for i := range maxParts {
		name := sessionCookie + strconv.Itoa(i)
		put(cookieName(name, secure), text[min(len(text), i*partBytes):min(len(text), (i+1)*partBytes)], secure)
		put(cookieName(name, !secure), "", !secure)
	}
}

func cookieName(name string, secure bool) string {
	if secure {
		return hostOnly + name
	}
	return name
}

// overHTTPS reports whether the browser is known to use HTTPS. Behind a proxy that does not tell, it may do so anyway.
func overHTTPS(r *http.Request) bool {
	proxied := r.Header.Get("X-Forwarded-Proto")
	return proxied == "https" || r.TLS != nil && proxied != "http"
}

// wantsHostOnly reports whether only secure cookies count. Another host may have planted the others.
func wantsHostOnly(r *http.Request) bool {
	return overHTTPS(r) || len(r.CookiesNamed(hostOnly+sessionCookie+"0")) > 0
}

// sessionOf returns the session of a request, unless it has ended.
func (c *Control) sessionOf(r *http.Request) (s session, ok bool) {
	text, name := "", cookieName(sessionCookie, wantsHostOnly(r))
	for i := range maxParts {
		if part, err := r.Cookie(name + strconv.Itoa(i)); err == nil && len(text) == i*partBytes { // another tab may leave a further part
			text += part.Value
		}
	}
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(sealed) < len(hint{}) || c == nil || !c.HasFile() {
		return s, false
	}
	rules, secrets := c.rules.Load(), c.sessionSecrets()
	for i, aead := range ciphers(secrets, rules.hints[hint(sealed)]) {
		if plain, err := aead.Open(nil, nil, sealed[len(hint{}):], nil); err == nil {
			err = json.NewDecoder(io.LimitReader(flate.NewReader(bytes.NewReader(plain)), maxSessionBytes)).Decode(&s)
			s.end, s.outdated = s.Began.Add(rules.session), i > 0
			forged := len(secrets) == 0 && s.Tokens.Refresh != ""
			return s, err == nil && !forged && time.Now().Before(s.end)
		}
	}
	return s, false
}
