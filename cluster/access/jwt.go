package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"unicode"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/oidc"
)

// maxVerifiedBytes limits what a node remembers about verified tokens.
const maxVerifiedBytes = 8 << 20

// verified remembers whom JWTs stand for, because a signature costs more than the rest of a call.
type verified struct {
	mu      sync.RWMutex // guards the fields below
	callers map[digest]*Caller
	bytes   int
}

func (v *verified) get(d digest) *Caller {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.callers[d]
}

func (v *verified) add(d digest, c *Caller) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.callers == nil || v.bytes > maxVerifiedBytes {
		v.callers, v.bytes = map[digest]*Caller{}, 0
	}
	v.callers[d] = c
	v.bytes += 512 + len(c.Name) + len(c.id) + 48*len(c.Roles)
}

// callerOfJWT returns whom a JWT stands for. It does not wait for the issuer.
func (r *rules) callerOfJWT(token string, d digest) (*Caller, error) {
	if c := r.verified.get(d); c != nil && c.proof.Holds() {
		return c, nil
	}
	i := r.issuerAt(oidc.IssuerOf(token))
	if i == nil {
		return nil, fmt.Errorf("%w: the access file of the node does not have the issuer %.200q", errBadToken, oidc.IssuerOf(token))
	}
	claims, proof, err := i.verify(token)
	if errors.Is(err, oidc.ErrNoUserInfo) {
		return nil, fmt.Errorf("%w %s: %w", ErrIssuerDown, i.name, err)
	}
	if err != nil {
		if err = fmt.Errorf("%w: issuer %s: %w", errBadToken, i.name, err); !errors.Is(err, oidc.ErrExpired) {
			return nil, err
		}
	}
	name := claims.First(i.nameClaim, "email", "preferred_username", "sub")
	c := &Caller{Name: asName(i.name + ":" + name), Roles: map[string]api.Role{}, id: asName(claims.First("sub")), proof: proof}
	for _, g := range i.grants {
		if i.matches(g, claims) {
			for hub, role := range g.to.Roles {
				c.Roles[hub] |= role
			}
		}
	}
	if err != nil {
		return nil, refusalOf{c, err}
	}
	// Some issuers sign in the whole world. So a person without a grant does not even count as known.
	switch {
	case len(c.Roles) == 0 && claims.LacksGroups():
		return nil, refusalOf{c, fmt.Errorf("%w: %s is in so many groups that the issuer left them out; use app roles, or send only the groups of the application", ErrUnauthenticated, c.Name)}
	case len(c.Roles) == 0:
		return nil, refusalOf{c, fmt.Errorf("%w: no grant in the access file of the node matches the claims of %s%s", ErrUnauthenticated, c.Name, i.absentClaims(claims))}
	}
	i.warnOfLostGroups(c, claims)
	r.verified.add(d, c)
	return c, nil
}

// verify returns all claims of a token, also with [oidc.ErrExpired].
func (i *issuer) verify(token string) (oidc.Claims, oidc.Proof, error) {
	claims, proof, err := i.console.Provider.Verify(token, append(i.clients(), i.audiences...), i.withoutAudience)
	if !claims.Has("aud", i.clients()...) {
		return claims, proof, err // no person has signed in
	}
	// Keycloak adds a client to the audience of other applications' tokens, if the person has a role in it.
	if party := claims.First("azp"); party != "" && !claims.Has("azp", i.clients()...) && !claims.Has("aud", i.audiences...) {
		err = fmt.Errorf("the token was issued to the client %.200q; only the key audience admits other clients", party)
	}
	if i.console.UserInfo {
		err = cmp.Or(err, i.console.Provider.AddUserInfo(token, claims))
	}
	return claims, proof, err
}

// asName gives a text the limits of names in the access file.
func asName(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, strings.Clone(strings.ToValidUTF8(text[:min(len(text), history.MaxNameBytes)], "")))
}

// learnCaller is [Control.identify] for a token that this node may not have seen yet.
func (c *Control) learnCaller(ctx context.Context, cr Credentials) (*Caller, error) {
	if err := c.learnKey(ctx, cr.Token); err != nil {
		return nil, err
	}
	return c.identify(cr)
}

// learnKey asks the issuer of a token for its keys, if none of the known ones fits, and then for UserInfo, if the
// token needs that. Error: [ErrIssuerDown].
func (c *Control) learnKey(ctx context.Context, token string) error {
	r := c.rules.Load()
	if r == nil || !oidc.IsJWT(token) {
		return nil
	}
	_, lack := r.callerOf(token, digestOf(token))
	if !errors.Is(lack, oidc.ErrUnknownKey) && !errors.Is(lack, oidc.ErrNoUserInfo) {
		return nil
	}
	i := r.issuerAt(oidc.IssuerOf(token))
	select {
	case c.learning <- struct{}{}:
		defer func() { <-c.learning }()
	default:
		return fmt.Errorf("%w %s yet; too many calls wait for it", ErrIssuerDown, i.name)
	}
	if errors.Is(lack, oidc.ErrUnknownKey) {
		if !i.console.Provider.Fetch(ctx) {
			return fmt.Errorf("%w %s for its keys; its log says why", ErrIssuerDown, i.name)
		}
	}
	if claims, _, err := i.verify(token); errors.Is(err, oidc.ErrNoUserInfo) {
		i.console.Provider.AskUserInfo(ctx, token, claims.First("sub"))
	}
	return nil
}
