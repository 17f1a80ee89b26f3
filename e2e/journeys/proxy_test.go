//go:build long

package journeys

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// A proxy ends TLS, and calls the node in plain HTTP. One kind tells the node about the visitor, the other tells nothing.
func TestBehindAProxyWithTLS(t *testing.T) {
	dose.ProofOnly(t, "starts a browser")
	for _, tells := range []bool{true, false} {
		t.Run(fmt.Sprint("tells=", tells), func(t *testing.T) {
			k := openBank(t)
			proxy := httptest.NewUnstartedServer(&httputil.ReverseProxy{
				Rewrite: func(r *httputil.ProxyRequest) {
					if r.SetURL(&url.URL{Scheme: "http", Host: k.HTTPAddr()}); tells {
						r.SetXForwarded()
						r.Out.Host = r.In.Host
					}
				},
				ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo),
			})
			proxy.EnableHTTP2 = true
			proxy.StartTLS()
			t.Cleanup(proxy.Close)
			key := sha256.Sum256(proxy.Certificate().RawSubjectPublicKeyInfo)
			trust := chromedp.Flag("ignore-certificate-errors-spki-list", base64.StdEncoding.EncodeToString(key[:]))
			k.apply("loan-1", "Ann")

			b := browse(t, proxy.URL+"/console/instance?id=loan-1", trust)
			k.signIn(b, "operator")
			b.sees("main", "loan-1", "Running")
			stayed := b.stays()
			must(t, client.Raise(t.Context(), k.Client(), "loan-1", signed, "Bob"))
			b.sees("main", "granted by Bob")
			stayed()

			sendFormsTwice(k, b, proxy.URL+"/console/")
			returnAfterSignIn(k, b, proxy.URL)
			if at := eval[string](b, "location.href"); !strings.HasPrefix(at, proxy.URL+"/console/") {
				t.Errorf("the browser has left the proxy for %s", at)
			}
		})
	}
}

// sendFormsTwice reloads the result of a call, and goes back after a start.
func sendFormsTwice(k *bank, b *tab, console string) {
	b.open(console + "act?id=@diary@ann&action=call&operation=enter")
	b.confirm("data", `"once"`)
	b.leave("location.reload()")
	if b.sees("#outcome", "once"); strings.Count(eval[string](b, "outcome.innerText"), "once") != 1 {
		k.t.Error("the reload has called the entity again")
	}
	b.admire("called")
	b.leave("again.click()")
	b.confirm("data", `"once"`)
	if strings.Count(eval[string](b, "outcome.innerText"), "once") != 2 {
		k.t.Error("a new form has not called the entity")
	}

	b.open(console + "act?action=start")
	b.confirm("name", loan.Name(), "data", `"Carl"`)
	first := eval[string](b, "location.search")
	b.leave("history.back()")
	b.sees("#sent", "acts only once")
	b.admire("sent")
	b.confirm("name", loan.Name(), "data", `"Carl"`)
	if second := eval[string](b, "location.search"); second != first || !strings.Contains(first, "id=") {
		k.t.Errorf("the start has led to %q, and after Back to %q", first, second)
	}
}

// returnAfterSignIn loses the session on a dialog and on a live page, signs out, and begins at the sign-in.
func returnAfterSignIn(k *bank, b *tab, site string) {
	b.open(site + "/console/act?id=@diary@bob&operation=enter")
	b.loseSession()
	b.confirm("data", `"late"`)
	k.signIn(b, "operator")
	b.confirm("data", `"late"`)
	b.sees("#state", "late")

	b.sees("#live", "is live")
	b.loseSession()
	eval[bool](b, "document.dispatchEvent(new Event('visibilitychange'))") // the page connects again
	b.sees("#notice", "session")
	b.admire("expired")
	b.click("#reload")
	k.signIn(b, "operator")
	b.sees("h1", "@diary@bob")

	b.click("form[action='/sign-out'] button")
	k.signIn(b, "guest")
	b.sees("h1", "Not allowed")
	b.admire("foreign")
	b.click("main a.primary")
	b.sees("#hubs", "cards", "loans")
	b.click("#row-loans a")
	b.sees("#hub", "loans")

	b.loseSession()
	b.open(site + "/sign-in")
	k.signIn(b, "root")
	b.click("#hub")
	b.sees("#row-default", "current")
	b.admire("hubs")
	k.apply("bob", "Bob")
	b.open(site + "/console/search?q=bob")
	b.sees("#found", "@diary@bob", "Orchestration")
	b.admire("found")
}
