package access

import (
	"net/url"
	"testing"
)

// A form without a session, and a sign-out, lead through the sign-in to their page. That is always one of this server.
func TestSignInLeadsBackToAForm(t *testing.T) {
	h, token, _ := site(t)
	for _, target := range []string{"/change", "/sign-out"} {
		for from, want := range map[string]string{
			"https://proxy.example/read?a=b":      "/read?a=b",
			"https://proxy.example//evil.example": "/sign-in",
			"https://proxy.example/sign-in?to=/x": "/sign-in",
		} {
			page, err := ask(h, "POST", target, "a=b", "Accept", "text/html", "Referer", from).Location()
			if err != nil || page.Path != "/sign-in" {
				t.Fatalf("%s from %s leads to %v, %v", target, from, page, err)
			}
			form := url.Values{"token": {token}, "to": {page.Query().Get("to")}}
			if got := ask(h, "POST", "/sign-in", form.Encode()).Header.Get("Location"); got != want {
				t.Errorf("%s from %s leads back to %q, want %q", target, from, got, want)
			}
		}
	}
}
