package access

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/oidc"
	"github.com/reprise-run/reprise/internal/streamhttp"
)

// defaultSession is how long somebody stays signed in, unless the access file has session-lifetime.
const defaultSession = 8 * time.Hour

// session is what the browser of a person keeps, encrypted. It holds the token itself, which each request must
// still pass with. So the keys for sessions give no rights, not even to a removed node.
type session struct {
	ID     string      // random
	Tokens oidc.Tokens // a static token is in ID
	Began  time.Time
	Secure bool // the browser uses HTTPS

	end      time.Time
	outdated bool // the browser needs new cookies
}

// openSession signs the owner of a token in.
func (w Web) openSession(out http.ResponseWriter, r *http.Request, tokens oidc.Tokens, secure bool) error {
	call := w.call(r, api.Need{Where: api.Somewhere})
	call.Token, call.Long = tokens.ID, false
	_, admission, err := w.Control.Admit(r.Context(), call)
	if err != nil {
		admission.End(wordFor(err), api.Subject{})
		return err
	}
	admission.End("ok", api.Subject{})
	if err := w.Control.setSession(out, r, session{ID: newSessionID(), Tokens: tokens, Began: time.Now(), Secure: secure || overHTTPS(r)}); err != nil {
		return err
	}
	if replaced, ok := w.Control.sessionOf(r); ok { // the next sign-out would not end its windows
		if err := w.Control.endEverywhere(r.Context(), replaced); err != nil {
			w.Control.log.Warn("could not end the earlier session of a browser on all nodes", "error", err)
		}
	}
	w.recordSession(r, admission.Caller)
	return nil
}

// browserCall is [Web.call] for pages, where cookies count. It keeps them up to date. The session is zero if
// none counts.
func (w Web) browserCall(out http.ResponseWriter, r *http.Request, need api.Need) (Call, session) {
	call, c := w.call(r, need), w.Control
	if call.Token != "" {
		return call, session{}
	}
	s, ok := c.sessionOf(r)
	if !ok {
		return call, session{}
	}
	err := s.refresh(r.Context(), c.rules.Load()) // after an error the session stays, because the issuer may come back
	if s.outdated {
		err = errors.Join(err, c.setSession(out, r, s))
	}
	if err != nil {
		if more, ok := c.unrefreshed.next(1); ok {
			c.log.Info("could not refresh a session", "address", call.Address, "error", err, "more", more)
		}
	}
	call.Token, call.until, call.session = s.Tokens.ID, s.end, s.id()
	if expiry := s.Tokens.Expiry; !expiry.IsZero() { // so that a forgotten tab does not count as wrong tokens
		call.until = earlier(s.end, expiry.Add(oidc.Leeway))
	}
	return call, s
}

// refresher returns the issuer of the refresh token; nil if there is none.
func (s *session) refresher(r *rules) *issuer {
	if s.Tokens.Refresh == "" {
		return nil
	}
	return r.issuerAt(oidc.IssuerOf(s.Tokens.ID))
}

// refresh replaces a token that has expired, or whose key the issuer has withdrawn.
func (s *session) refresh(ctx context.Context, r *rules) error {
	i := s.refresher(r)
	if i == nil {
		return nil
	}
	if _, err := r.callerOf(s.Tokens.ID, digestOf(s.Tokens.ID)); time.Now().Before(s.Tokens.Expiry) && !errors.Is(err, oidc.ErrUnknownKey) {
		return nil
	}
	fresh, err := i.console.Refresh(ctx, s.Tokens)
	if err == nil || fresh.Refresh != s.Tokens.Refresh {
		s.Tokens, s.outdated = fresh, true
	}
	return err
}

// untilRefresh lets a stream of events reconnect while its expired token still counts, because only a new answer can
// set cookies. The streams of a browser do that at different times, so that only one uses the refresh token.
func (s *session) untilRefresh(ctx context.Context, r *http.Request) (_ context.Context, stop func()) {
	if s.Tokens.Refresh == "" || !streamhttp.Wanted(r) {
		return ctx, func() {}
	}
	left := max(time.Until(s.Tokens.Expiry), time.Second) // a refresh that has failed is tried again
	ctx, end := context.WithCancelCause(ctx)
	timer := time.AfterFunc(left+rand.N(min(left, oidc.Leeway/2)), func() { end(streamhttp.ErrReconnect) })
	return ctx, func() { timer.Stop(); end(nil) }
}

// closeSession signs somebody out. An error says what is left of the session.
func (w Web) closeSession(out http.ResponseWriter, r *http.Request) (left error) {
	w.Control.setParts(out, r, "", 0, isHTTPS(originOf(r)))
	s, ok := w.Control.sessionOf(r)
	if !ok {
		return nil
	}
	if caller, err := w.Control.learnCaller(r.Context(), Credentials{Token: s.Tokens.ID}); err == nil {
		w.recordSession(r, caller)
		left = w.Control.endEverywhere(r.Context(), s)
	}
	if i := s.refresher(w.Control.rules.Load()); i != nil {
		if err := i.console.Revoke(r.Context(), s.Tokens); err != nil {
			left = errors.Join(left, fmt.Errorf("its refresh token is not revoked: %w", err))
		}
	}
	return left
}

// recordSession records a sign-in or sign-out. These need no role, so they have the limit of denied calls.
func (w Web) recordSession(r *http.Request, caller *Caller) {
	if more, ok := caller.denied.next(maxDenied); ok {
		a := Admission{Caller: caller, call: w.call(r, api.Need{}), began: time.Now()}
		record := a.record("ok", api.Subject{})
		record.More = more
		w.Control.audit.add(record)
	}
}
