package access

import (
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

func TestTabsSignInAtOnce(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		b, node := browser{}, nodeWith(t, cfg, "key")
		idp.SignsIn(inShop)
		var backs []string
		for tab := range 5 {
			backs = append(backs, b.toProvider(t, node, idp, fmt.Sprint("/read/", tab)))
		}
		for tab, back := range backs {
			b.visit(t, node, back, "", fmt.Sprintf(`href="/read/%d"`, tab))
		}
		b[sessionCookie+"1"] = "of-a-longer-session"
		b.visit(t, node, "/read", "", "hello corp:alice")
		for range 30 {
			b.toProvider(t, node, idp, "/read")
		}
		if size := len(fmt.Sprint(b)); size > 6<<10 {
			t.Errorf("abandoned sign-ins have left %d bytes", size)
		}
	})
}
