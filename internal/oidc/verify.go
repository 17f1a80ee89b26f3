package oidc

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
)

const (
	// Leeway is how long a token counts after its expiry, because clocks differ.
	Leeway = 30 * time.Second
	// earlyLeeway is how long it counts before its start.
	earlyLeeway = 5 * time.Minute
)

// ErrUnknownKey says that a token is forged, or that it needs a [Provider.Fetch].
var ErrUnknownKey = errors.New("no key of the issuer has signed the token")

// ErrExpired says that the only flaw of a token is its age. [Provider.Verify] returns the claims with it.
var ErrExpired = errors.New("expired")

// algorithms have public keys. With HMAC, everybody who can check a token could make one.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// IsJWT reports whether a token has the shape of a JWT.
func IsJWT(token string) bool { return strings.Count(token, ".") == 2 }

// IssuerOf returns the issuer that a token names, without any check; empty if it names none.
func IssuerOf(token string) string {
	var claims struct{ Iss string }
	if !IsJWT(token) {
		return ""
	}
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return ""
	}
	if "https://"+claims.Iss == google { // it has both spellings
		return google
	}
	return claims.Iss
}

// Proof says how long a verified token counts.
type Proof struct {
	Expiry time.Time
	by     *Provider
	keys   *published
}

// Holds reports whether [Provider.Verify] is certain to accept the token again.
func (p Proof) Holds() bool {
	return p.by.published.Load() == p.keys && time.Since(p.Expiry) < Leeway
}

// Verify checks the algorithm, signature, issuer, audience and times of a token. It uses only the known keys.
// A token whose claim aud is absent or empty passes only if its client_id is one of the clients.
func (p *Provider) Verify(token string, audiences, clients []string) (Claims, Proof, error) {
	token, access := cutAccessToken(token)
	keys := p.published.Load()
	id, err := keys.open(p.URL, token)
	if err != nil {
		return nil, Proof{}, err
	}
	var claims Claims
	var times struct{ Nbf json.Number }
	if err := errors.Join(id.Claims(&claims), id.Claims(&times)); err != nil {
		return nil, Proof{}, err
	}
	seconds, _ := times.Nbf.Float64() // 0 if there is none
	byClient := len(claims.Values("aud")) == 0 && claims["client_id"] != nil
	switch start := time.Unix(int64(seconds), 0); {
	case byClient && !claims.Has("client_id", clients...):
		err = fmt.Errorf("the token has no audience, and clients-without-audience does not list its client_id %.200q", claims.First("client_id"))
	case !byClient && !claims.Has("aud", audiences...):
		err = fmt.Errorf("the token is for the audience %.200q; want one of %q", strings.Join(id.Audience, ", "), audiences)
	case id.Expiry.IsZero() || id.Subject == "":
		err = errors.New("the token needs the claims exp and sub")
	case access != "" && id.AccessTokenHash != "" && id.VerifyAccessToken(access) != nil:
		err = errors.New("the access token belongs to another sign-in")
	case time.Since(id.Expiry) >= Leeway:
		return claims, Proof{}, fmt.Errorf("the token %w at %s", ErrExpired, id.Expiry.UTC().Format(time.RFC3339))
	case time.Until(start) > earlyLeeway:
		err = fmt.Errorf("the token is not valid before %s; check the clocks", start.UTC().Format(time.RFC3339))
	default:
		return claims, Proof{id.Expiry, p, keys}, nil
	}
	return nil, Proof{}, err
}

// open checks algorithm, signature and issuer.
func (p *published) open(issuer, token string) (*gooidc.IDToken, error) {
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return nil, fmt.Errorf("read the token: %.200s", err)
	}
	header := signed.Signatures[0].Header
	for _, key := range p.Keys {
		if header.KeyID != "" && key.KeyID != header.KeyID || key.Algorithm != "" && key.Algorithm != header.Algorithm {
			continue
		}
		if payload, err := signed.Verify(key); err == nil {
			// The library knows only one audience, and no leeway for the expiry.
			config := &gooidc.Config{SupportedSigningAlgs: []string{header.Algorithm}, SkipClientIDCheck: true, SkipExpiryCheck: true}
			return gooidc.NewVerifier(issuer, checked(payload), config).Verify(context.Background(), token)
		}
	}
	return nil, ErrUnknownKey
}

// checked is the key set for one token whose signature is right. The library would turn [ErrUnknownKey] into text.
type checked []byte

func (c checked) VerifySignature(context.Context, string) ([]byte, error) { return c, nil }
