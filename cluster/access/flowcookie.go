package access

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/internal/oidc"
)

const (
	// flowCookie and a state name the cookie of a [flow], so each tab has its own.
	flowCookie = "reprise-sign-in-"
	// flowSeconds is how long a person may take at the provider.
	flowSeconds = 15 * 60
	// maxToBytes keeps these cookies small enough.
	maxToBytes = 1500
	// maxOtherFlowsBytes limits the flows that a browser keeps beside a new one. About eight usual ones fit.
	maxOtherFlowsBytes = 3500
)

// flow is a sign-in while the person is at the provider.
type flow struct {
	oidc.Flow
	Issuer string // its URL
	To     []byte // as base64, which does not grow by escapes
}

// keep gives the browser the flow, and drops the oldest ones if there are too many.
func (f flow) keep(out http.ResponseWriter, r *http.Request) {
	size := 0
	for _, other := range slices.Backward(r.Cookies()) { // browsers send the oldest first
		if name := strings.TrimPrefix(other.Name, hostOnly); strings.HasPrefix(name, flowCookie) {
			if size += len(name) + len(other.Value); size > maxOtherFlowsBytes {
				f.setCookie(out, r, name, "", -1)
			}
		}
	}
	f.setCookie(out, r, flowCookie+f.State, f.encode(), flowSeconds)
}

// flowOf takes a sign-in that begins or ends over HTTPS only from a cookie that no other host can have planted.
func flowOf(r *http.Request, state string) (f flow, ok bool) {
	secure := overHTTPS(r) || slices.ContainsFunc(r.Cookies(), func(c *http.Cookie) bool { return strings.HasPrefix(c.Name, hostOnly+flowCookie) })
	found := r.CookiesNamed(cookieName(flowCookie+state, secure))
	if len(found) == 0 {
		return f, false
	}
	text, err := base64.RawURLEncoding.DecodeString(found[0].Value)
	ok = err == nil && json.Unmarshal(text, &f) == nil && (secure || !isHTTPS(f.Redirect))
	return f, ok
}

// forget leaves the flows of other tabs.
func (f flow) forget(out http.ResponseWriter, r *http.Request) {
	f.setCookie(out, r, flowCookie+f.State, "", -1)
}

func (f flow) encode() string {
	if len(f.To) > maxToBytes {
		f.To, _, _ = bytes.Cut(f.To[:maxToBytes], []byte("?"))
	}
	text, _ := json.Marshal(f) // it has only texts
	return base64.RawURLEncoding.EncodeToString(text)
}

// setCookie sets a cookie that is lax, because the browser comes back from another site.
func (f flow) setCookie(out http.ResponseWriter, r *http.Request, name, value string, age int) {
	secure := isHTTPS(f.Redirect) || overHTTPS(r)
	http.SetCookie(out, &http.Cookie{Name: cookieName(name, secure), Value: value, Path: "/", MaxAge: age, HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: secure})
}
