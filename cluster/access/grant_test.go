package access

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/oidc"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

const aliceInShop = `{"sub": "alice", "groups": ["shop"]}`

// carrying returns an ID token of the console, with an access token for which UserInfo gives info.
func carrying(idp *oidctest.Issuer, c claims, info string) string {
	c["aud"] = "console"
	return idp.Token(c) + "~" + base64.RawURLEncoding.EncodeToString([]byte(info))
}

// A file without the three settings, as all of release 0.5 are, admits none of these tokens.
func TestOnlyItsSettingAdmitsSomebodyNew(t *testing.T) {
	const split, listed, userInfo, never = "split-claims: scope", "clients-without-audience: robot", "userinfo: true", "never"
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		const root = `{"sub": "alice", "email": "root@example.com", "email_verified": true}`
		hash := sha256.Sum256([]byte(aliceInShop))
		bound := claims{"at_hash": base64.RawURLEncoding.EncodeToString(hash[:16])}
		rows := []struct{ name, needs, token string }{
			{"two scopes", split, idp.Token(claims{"scope": "b a"})},
			{"parts of scopes", never, idp.Token(claims{"scope": "ab b,a b\u00a0a"})},
			{"a word of a group", never, idp.Token(claims{"groups": "no shop"})},
			{"listed client", listed, idp.Token(claims{"groups": "shop", "aud": nil, "client_id": "robot"})},
			{"listed client, empty audience", listed, idp.Token(claims{"groups": "shop", "aud": []string{}, "client_id": "robot"})},
			{"other client, empty audience", never, idp.Token(claims{"groups": "shop", "aud": []string{}, "client_id": "console"})},
			{"listed client with azp", listed, idp.Token(claims{"groups": "shop", "aud": nil, "client_id": "robot", "azp": "robot"})},
			{"listed client without a grant", never, idp.Token(claims{"aud": nil, "client_id": "robot"})},
			{"listed client, expired", never, idp.Token(claims{"groups": "shop", "aud": nil, "client_id": "robot", "exp": -time.Hour})},
			{"listed client for another service", never, idp.Token(claims{"groups": "shop", "aud": "wiki", "client_id": "robot"})},
			{"listed client as audience", never, idp.Token(claims{"groups": "shop", "aud": "robot"})},
			{"the console as client", never, idp.Token(claims{"groups": "shop", "aud": nil, "client_id": "console"})},
			{"the audience as client", never, idp.Token(claims{"groups": "shop", "aud": nil, "client_id": "reprise"})},
			{"no client", never, idp.Token(claims{"groups": "shop", "aud": nil})},
			{"groups in UserInfo", userInfo, carrying(idp, claims{}, aliceInShop)},
			{"its own access token", userInfo, carrying(idp, bound, aliceInShop)},
			{"another access token", never, carrying(idp, bound, root)},
			{"another sub", never, carrying(idp, claims{"sub": "bob"}, aliceInShop)},
			{"no sub", never, carrying(idp, claims{}, `{"groups": "shop"}`)},
			{"refused access token", never, carrying(idp, claims{}, "revoked")},
			{"expired ID token", never, carrying(idp, claims{"exp": -time.Hour}, aliceInShop)},
			{"other groups in the token", never, carrying(idp, claims{"groups": "guests"}, aliceInShop)},
			{"address verified in UserInfo", userInfo, carrying(idp, claims{"email": "root@example.com"}, root)},
			{"UserInfo verifies another address", never, carrying(idp, claims{"email": "root@example.com"}, strings.Replace(root, "root", "alice", 1))},
			{"the token verifies no address", never, carrying(idp, claims{"email_verified": true}, `{"sub": "alice", "email": "root@example.com"}`)},
		}
		old := read(cfg.File).text + "  - {claims: {scope: a}, roles: {orders: work}}\n  "
		for _, setting := range []string{"", split, listed, userInfo} {
			write(t, cfg.File, old+setting)
			c := open(t, cfg)
			hold(t, c, idp.Token(claims{"scope": "a", "aud": "console"}), nil)
			for _, row := range rows {
				_, a, err := c.Admit(t.Context(), Call{Credentials: Credentials{Token: row.token}, Needs: api.Need{Where: api.Somewhere}})
				if a.End("", api.Subject{}); (err == nil) != (row.needs == setting) || errors.Is(err, ErrIssuerDown) {
					t.Errorf("%s, with %q: %v", row.name, setting, err)
				}
			}
			if setting != userInfo && idp.Asked.Load() > 0 {
				t.Errorf("with %q, the node has asked UserInfo", setting)
			}
		}
	})
}

func TestUserInfoIsAskedOnceForAToken(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		write(t, cfg.File, read(cfg.File).text+"  userinfo: true\n")
		c, token := running(t, cfg), carrying(idp, claims{}, aliceInShop)
		var calls sync.WaitGroup
		for range 20 {
			calls.Go(func() { hold(t, c, token, nil) })
		}
		calls.Wait()
		hold(t, c, oidc.WithAccessToken(idp.BadTokens(claims{"aud": "console"})["wrong signature"], aliceInShop), errBadToken)
		call := hold(t, c, token, nil)
		idp.Rotate()
		write(t, cfg.File, read(cfg.File).text+"isolate-task-hubs: true\n")
		pass(6 * time.Minute)
		if wantCause(t, call, nil); idp.Asked.Load() != 1 {
			t.Errorf("%d requests", idp.Asked.Load())
		}

		idp.Down.Store(true)
		next, restarted := carrying(idp, claims{}, aliceInShop), open(t, cfg)
		hold(t, c, token, nil)
		hold(t, c, next, ErrIssuerDown)
		hold(t, restarted, token, ErrIssuerDown)
		idp.Down.Store(false)
		pass(time.Second)
		hold(t, c, next, nil)
		hold(t, restarted, token, nil)
		pass(time.Hour)
		wantCause(t, call, oidc.ErrExpired)
	})
}

func TestBadAnswerOfUserInfoPasses(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		write(t, cfg.File, read(cfg.File).text+"  userinfo: true\n")
		for page, want := range map[oidctest.Page]error{
			{Status: http.StatusOK, Text: "<h1>Maintenance"}:       ErrIssuerDown,
			{Status: http.StatusOK, Text: `{"maintenance": true}`}: errBadToken,
			{Status: http.StatusForbidden}:                         errBadToken,
		} {
			c, token := open(t, cfg), carrying(idp, claims{}, aliceInShop)
			idp.NextUserInfo.Store(&page)
			hold(t, c, token, want)
			pass(10 * time.Second)
			hold(t, c, token, nil)
		}
	})
}

func TestTokensOfOnePersonTakeTurnsAtUserInfo(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		write(t, cfg.File, read(cfg.File).text+"  userinfo: true\n")
		c := open(t, cfg)
		var calls sync.WaitGroup
		for n := range 100 {
			token := carrying(idp, claims{"sub": "bob"}, []string{"made-up", `{"sub": "bob"}`}[n%2]+strings.Repeat(" ", n))
			calls.Go(func() { hold(t, c, token, ErrUnauthenticated) })
		}
		for n := range 3 {
			token := carrying(idp, claims{"device": n}, aliceInShop)
			calls.Go(func() { hold(t, c, token, nil) })
		}
		if calls.Wait(); idp.Asked.Load() > 10 {
			t.Errorf("%d requests", idp.Asked.Load())
		}
	})
}

func TestOnePersonLeavesRoomToWaitForUserInfo(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		write(t, cfg.File, read(cfg.File).text+"  userinfo: true\n")
		c, id := open(t, cfg), idp.Token(claims{"sub": "bob"})
		var calls sync.WaitGroup
		for n := range 1100 {
			calls.Go(func() { hold(t, c, oidc.WithAccessToken(id, strconv.Itoa(n)), ErrUnauthenticated) })
			synctest.Wait()
		}
		hold(t, c, carrying(idp, claims{}, aliceInShop), nil)
		calls.Wait()
	})
}

func TestEachNodeKnowsWhoSignsOut(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		write(t, cfg.File, read(cfg.File).text+"  userinfo: true\n")
		b := browser{}
		b.visit(t, nodeWith(t, cfg, "key"), "/sign-in", "token="+carrying(idp, claims{}, aliceInShop), "303")
		b.visit(t, nodeWith(t, cfg, "key"), "/sign-in", "", "corp:alice")
		b.visit(t, nodeWith(t, cfg, "key"), "/sign-out", "x=", "303")
		if r := records(t, cfg.Audit); len(r) != 2 || r[1].Caller != "corp:alice" {
			t.Errorf("%+v", r)
		}
	})
}

func TestLeftOutGroupsAreLogged(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		var said bytes.Buffer
		cfg.Logger = slog.New(slog.NewTextHandler(&said, nil))
		c, token := open(t, cfg), idp.Token(claims{"sub": "bob", "kubernetes.io.namespace": "bills", "_claim_names": claims{"groups": "src1"}, "_claim_sources": claims{"src1": claims{}}})
		hold(t, c, idp.Token(inShop), nil)
		hold(t, c, token, ErrDenied)
		hold(t, c, token, ErrDenied)
		if got := said.String(); strings.Count(got, "left out the groups") != 1 || !strings.Contains(got, "caller=corp:bob") {
			t.Error(got)
		}
	})
}

func TestSettingsThatWantNames(t *testing.T) {
	for setting, want := range map[string]string{
		`clients-without-audience: [a, "*"]`: `line 1: want the IDs of clients, not "*"`,
		`clients-without-audience: ""`:       "not empty",
		`split-claims: true`:                 "line 1: want the names of claims",
	} {
		if _, err := parse(fmt.Appendf(nil, "issuers: {%s}", setting)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v; want %s", setting, err, want)
		}
	}
}

func TestGrantsThatCanHardlyMatch(t *testing.T) {
	for claim, want := range map[string]string{
		`sub: [a, "repo:shop/*"]`:               "no patterns",
		`groups: "^shop"`:                       "no patterns",
		`groups: "shop "`:                       "spaces",
		`admin: True`:                           "lower case",
		`email_verified: yes`:                   "true or false",
		`email: "@example.com"`:                 "whole address",
		`email: "a@example.com, b@example.com"`: "whole address",
		`admin: yes`:                            "true or false",
		`groups: "a,b"`:                         "[a, b]",
		`groups: "cn=a,dc=b"`:                   "[]",
		`name: admin`:                           `"not admin"`,
		`scope: a`:                              "split-claims: scope",
		`scp: a b`:                              "one scope",
		`scp: a, admin: true, email: a@example.com, groups: "Shop, Europe"`: "[]",
	} {
		r, err := parse(fmt.Appendf(nil, `issuers: {name: corp, url: "https://issuer.invalid", clients-without-audience: a, grants: {claims: {%s}, roles: {a: read}}, split-claims: [scp, name]}`, claim))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(r.callers[0].Warnings); !strings.Contains(got, want) {
			t.Errorf("%s: %s; want %s", claim, got, want)
		}
	}
}
