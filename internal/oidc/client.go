package oidc

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// Client is an application that is registered with a provider.
type Client struct {
	Provider   *Provider
	ID         string
	SecretFile string // empty: a public client
	Scopes     []string
	// Consent makes the provider ask the person at each sign-in. The standard ties offline_access to that. It is
	// no default, because Entra ID then refuses people who may not consent.
	Consent bool
	// UserInfo makes ID tokens carry their access tokens; see [WithAccessToken].
	UserInfo bool
}

// Flow is a sign-in under way. The browser keeps it, so any node can finish it.
type Flow struct{ State, Nonce, Verifier, Redirect string }

// Tokens are the result of a sign-in.
type Tokens struct {
	ID      string
	Refresh string    // empty: the provider gave none
	Expiry  time.Time // of ID
}

// maxTokensBytes limits [Tokens].
const maxTokensBytes = 32 << 10

// Begin returns the page of the provider at which a person signs in. That page leads back to redirect.
func (c Client) Begin(ctx context.Context, redirect string) (page string, _ Flow, _ error) {
	_, config, err := c.config(ctx, redirect)
	if err != nil {
		return "", Flow{}, err
	}
	f := Flow{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), Redirect: redirect}
	options := []oauth2.AuthCodeOption{oauth2.S256ChallengeOption(f.Verifier), gooidc.Nonce(f.Nonce)}
	if c.Provider.URL == google { // its way to ask for a refresh token
		options = append(options, oauth2.AccessTypeOffline)
	}
	if c.Provider.URL == google || c.Consent {
		options = append(options, oauth2.ApprovalForce)
	}
	return config.AuthCodeURL(f.State, options...), f, nil
}

// Finish takes the parameters with which the provider has sent the browser back.
func (c Client) Finish(ctx context.Context, f Flow, answer url.Values) (Tokens, error) {
	switch {
	case f.State == "" || answer.Get("state") != f.State || answer.Has("iss") && answer.Get("iss") != c.Provider.URL:
		return Tokens{}, errors.New("the answer belongs to another sign-in")
	case answer.Has("error"):
		return Tokens{}, fmt.Errorf("the provider says: %.300s", cmp.Or(answer.Get("error_description"), answer.Get("error")))
	}
	ctx, config, err := c.config(ctx, f.Redirect)
	if err != nil {
		return Tokens{}, err
	}
	got, err := config.Exchange(ctx, answer.Get("code"), oauth2.VerifierOption(f.Verifier))
	if err != nil {
		return Tokens{}, fmt.Errorf("redeem the code: %.300s", err)
	}
	tokens, claims, err := c.accept(ctx, got)
	if err == nil && claims.First("nonce") != f.Nonce {
		return Tokens{}, errors.New("the token belongs to another sign-in")
	}
	return tokens, err
}

// Refresh returns the tokens that replace the old ones, also with an error: the refresh token may be new even then.
// Requests that come with the same old ones at about the same time share one result, because some providers end a
// session whose refresh token is used twice.
func (c Client) Refresh(ctx context.Context, old Tokens) (Tokens, error) {
	fresh, err := c.Provider.requests.share("refresh "+old.ID+old.Refresh, func() (Tokens, error) {
		ctx, config, err := c.config(context.WithoutCancel(ctx), "")
		if err != nil {
			return Tokens{}, err
		}
		got, next, err := Renew(ctx, config, old.Refresh)
		if err != nil {
			return Tokens{Refresh: next}, fmt.Errorf("refresh the token: %.300s", err)
		}
		tokens, _, err := c.accept(ctx, got)
		tokens.Refresh = next
		return tokens, err
	})()
	if err != nil {
		fresh = Tokens{ID: old.ID, Refresh: cmp.Or(fresh.Refresh, old.Refresh), Expiry: old.Expiry}
	}
	return fresh, err
}

// Revoke makes the refresh token useless, if the provider offers that (RFC 7009).
func (c Client) Revoke(ctx context.Context, t Tokens) error {
	_, err := c.Provider.requests.share("revoke "+t.Refresh, func() (Tokens, error) {
		ctx, config, err := c.config(context.WithoutCancel(ctx), "")
		if endpoint := c.Provider.published.Load().RevokeURL; err == nil && endpoint != "" {
			err = RevokeAt(ctx, endpoint, config, t.Refresh)
		}
		return Tokens{}, err
	})()
	return err
}

// RevokeAt revokes a refresh token, with the HTTP client in ctx.
func RevokeAt(ctx context.Context, endpoint string, config *oauth2.Config, token string) error {
	form := url.Values{"token": {token}, "token_type_hint": {"refresh_token"}}
	if config.ClientSecret == "" {
		form.Set("client_id", config.ClientID)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if config.ClientSecret != "" {
		request.SetBasicAuth(url.QueryEscape(config.ClientID), url.QueryEscape(config.ClientSecret))
	}
	answer, err := oauth2.NewClient(ctx, nil).Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode/100 != 2 {
		return fmt.Errorf("the provider says: %.100s", answer.Status)
	}
	return nil
}

// Secret returns what the file has now; nothing for a public client.
func (c Client) Secret() (string, error) { return readSecret(c.SecretFile) }

// config also returns a context that has the HTTP client for the provider.
func (c Client) config(ctx context.Context, redirect string) (context.Context, *oauth2.Config, error) {
	if c.Provider.published.Load().AuthURL == "" && !c.Provider.Fetch(ctx) {
		return nil, nil, fmt.Errorf("the node cannot reach %s; its log says why", c.Provider.URL)
	}
	known := c.Provider.published.Load()
	if err := CheckURL(known.AuthURL); err != nil {
		return nil, nil, fmt.Errorf("the authorization endpoint of the provider: %w", err)
	}
	secret, err := c.Secret()
	if err != nil {
		return nil, nil, fmt.Errorf("read the client secret: %w", err)
	}
	endpoint := oauth2.Endpoint{AuthURL: known.AuthURL, TokenURL: known.TokenURL}
	if secret == "" {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	client, err := c.Provider.HTTPClient("")
	return gooidc.ClientContext(ctx, client), &oauth2.Config{ClientID: c.ID, ClientSecret: secret, Endpoint: endpoint, RedirectURL: redirect, Scopes: c.Scopes}, err
}

// accept verifies the ID token in an answer of the provider.
func (c Client) accept(ctx context.Context, got *oauth2.Token) (Tokens, Claims, error) {
	id := IDTokenOf(got)
	if id == "" {
		return Tokens{}, nil, ErrNoIDToken
	}
	if c.UserInfo {
		id = WithAccessToken(id, got.AccessToken)
	}
	if size := len(id) + len(got.RefreshToken); size > maxTokensBytes {
		return Tokens{}, nil, fmt.Errorf("the tokens have %d bytes; let the provider send fewer groups", size)
	}
	claims, proof, err := c.Provider.Verify(id, []string{c.ID}, nil)
	if errors.Is(err, ErrUnknownKey) && c.Provider.Fetch(ctx) {
		claims, proof, err = c.Provider.Verify(id, []string{c.ID}, nil)
	}
	if err != nil {
		return Tokens{}, nil, err
	}
	if c.UserInfo && !got.Expiry.IsZero() && got.Expiry.Before(proof.Expiry) {
		proof.Expiry = got.Expiry
	}
	return Tokens{ID: id, Refresh: got.RefreshToken, Expiry: proof.Expiry}, claims, nil
}

const (
	// shareFor is how long the result of a request is shared.
	shareFor = 15 * time.Second
	// maxRequests limits the requests in that time.
	maxRequests = 512
)

// requests are the recent ones about sessions, by the hash of what they ask.
type requests struct {
	mu     sync.Mutex // guards recent
	recent map[[sha256.Size]byte]request
}

type request struct {
	began  time.Time
	result func() (Tokens, error)
}

func (r *requests) share(what string, do func() (Tokens, error)) func() (Tokens, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.recent == nil {
		r.recent = map[[sha256.Size]byte]request{}
	}
	maps.DeleteFunc(r.recent, func(_ [sha256.Size]byte, old request) bool { return time.Since(old.began) > shareFor })
	key := sha256.Sum256([]byte(what))
	if _, ok := r.recent[key]; !ok {
		if len(r.recent) == maxRequests {
			return func() (Tokens, error) { return Tokens{}, errors.New("too many sessions need the provider at once") }
		}
		r.recent[key] = request{time.Now(), sync.OnceValues(do)}
	}
	return r.recent[key].result
}
