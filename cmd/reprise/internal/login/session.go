package login

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/reprise-run/reprise/internal/oidc"
)

// refreshAhead is how long before its end a token is refreshed, at most.
const refreshAhead = time.Minute

// Session is a sign-in for one cluster. It is stored as JSON.
type Session struct {
	// Only Addresses get the token, and only with TLS if that is set.
	Addresses []string
	TLS       bool

	Issuer, ClientID, ClientSecret string
	Scopes                         []string
	// With UserInfo, IDToken carries the access token.
	UserInfo bool `json:",omitempty"`

	Person, IDToken, RefreshToken string
	// The times are by this machine's clock, which may be wrong.
	RefreshAt, Expires time.Time
}

type provider struct {
	found    *gooidc.Provider
	config   oauth2.Config
	verifier *gooidc.IDTokenVerifier
}

// discover also returns the context for requests to the provider.
func (s *Session) discover(ctx context.Context) (context.Context, *provider, error) {
	web, err := oidc.Source{}.HTTPClient("")
	if err != nil {
		return nil, nil, err
	}
	ctx = gooidc.ClientContext(ctx, web)
	found, err := gooidc.NewProvider(ctx, s.Issuer)
	if err != nil {
		return nil, nil, fmt.Errorf("ask the provider: %w", err)
	}
	at := found.Endpoint()
	if s.ClientSecret == "" {
		at.AuthStyle = oauth2.AuthStyleInParams // trying the other style first may use the code up
	}
	return ctx, &provider{
		found:    found,
		config:   oauth2.Config{ClientID: s.ClientID, ClientSecret: s.ClientSecret, Scopes: s.Scopes, Endpoint: at},
		verifier: found.Verifier(&gooidc.Config{ClientID: s.ClientID, SkipExpiryCheck: true}), // nodes check that
	}, oidc.CheckURL(at.AuthURL) // with another scheme, the desktop would start some program
}

// take checks and keeps the answer of the provider.
func (s *Session) take(ctx context.Context, p *provider, tokens *oauth2.Token, nonce string) error {
	s.RefreshToken = tokens.RefreshToken // whatever follows, the old one may be used up
	text := oidc.IDTokenOf(tokens)
	if text == "" {
		return oidc.ErrNoIDToken
	}
	var claims struct {
		Email string `json:"email"`
		User  string `json:"preferred_username"`
	}
	id, err := p.verifier.Verify(ctx, text)
	if err == nil {
		err = id.Claims(&claims)
	}
	if err != nil {
		return fmt.Errorf("check the ID token: %w", err)
	}
	if nonce != "" && id.Nonce != nonce {
		return errors.New("check the ID token: it belongs to another sign-in")
	}
	// This clock may be wrong, and providers may date a token back. The shorter life is right in both cases.
	life := id.Expiry.Sub(id.IssuedAt)
	if left := time.Until(id.Expiry); left > 0 {
		life = min(life, left)
	}
	if s.UserInfo {
		text = oidc.WithAccessToken(text, tokens.AccessToken)
		if !tokens.Expiry.IsZero() {
			life = min(life, time.Until(tokens.Expiry))
		}
	}
	s.Person, s.IDToken, s.Expires = cmp.Or(claims.Email, claims.User, id.Subject), text, time.Now().Add(life).Round(0)
	s.RefreshAt = s.Expires.Add(-min(refreshAhead, life/2))
	return nil
}

func (s *Session) refresh(ctx context.Context) error {
	if s.RefreshToken == "" {
		return errors.New("the provider gave no refresh token")
	}
	ctx, p, err := s.discover(ctx)
	if err != nil {
		return err
	}
	// A refresh token may work only once. So its successor must be stored, also if the call has given up.
	ctx = context.WithoutCancel(ctx)
	var tokens *oauth2.Token
	if tokens, s.RefreshToken, err = oidc.Renew(ctx, &p.config, s.RefreshToken); err != nil {
		return err
	}
	return s.take(ctx, p, tokens, "")
}

// Revoke makes all copies of the refresh token useless.
func (s *Session) Revoke(ctx context.Context) error {
	if s.RefreshToken == "" {
		return nil
	}
	ctx, p, err := s.discover(ctx)
	if err != nil {
		return err
	}
	var at struct {
		URL string `json:"revocation_endpoint"`
	}
	if err := p.found.Claims(&at); err != nil || at.URL == "" {
		return cmp.Or(err, errors.New("the provider does not offer that"))
	}
	return oidc.RevokeAt(ctx, at.URL, &p.config, s.RefreshToken)
}
