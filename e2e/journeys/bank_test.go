//go:build long

package journeys

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

var (
	loan    = reprise.NewOrchestrator[string, string]("loan.grant")
	score   = reprise.NewActivity[string, string]("loan.score", reprise.Retry(1, 0))
	audit   = reprise.NewActivity[string, string]("loan.audit", reprise.Retry(5, time.Hour, reprise.MaxInterval(time.Hour)))
	signed  = reprise.NewEvent[string]("signed")
	rating  = reprise.NewQuery[none, string]("rating")
	comment = reprise.NewUpdate[string, string]("comment")
	diary   = reprise.NewEntity[[]string]("diary")
	enter   = reprise.NewOperation[string, []string](diary, "enter")
)

// callers are the people of the bank with their roles, from the fewest rights to the most.
var callers = []struct{ name, roles string }{
	{"reader", "{default: read}"}, {"operator", "{default: operate}"}, {"admin", "{default: administer}"}, {"root", "{'*': administer}"},
	{"guest", "{loans: read, cards: read}"},
}

// bank is one node with an access file, whose payloads are encrypted.
type bank struct {
	*embedded.Node
	t      *testing.T
	tokens map[string]string // by caller
}

func openBank(t *testing.T) *bank {
	findBrowser(t)
	k := &bank{t: t, tokens: map[string]string{}}
	text, file := "callers:\n", filepath.Join(t.TempDir(), "access.yaml")
	for _, c := range callers {
		k.tokens[c.name] = rand.Text()
		text += fmt.Sprintf("  - {name: %s, token: 'sha256:%x', roles: %s}\n", c.name, sha256.Sum256([]byte(k.tokens[c.name])), c.roles)
	}
	codec, err := encryption.FromText("encrypt " + envelope.NewKey())
	must(t, errors.Join(err, os.WriteFile(file, []byte(text), 0o600)))
	r := reprise.NewRegistry(reprise.WithCodec(codec))
	reprise.Bind(r, score, func(_ context.Context, customer string) (string, error) {
		if customer == "Nobody" {
			return "", reprise.NewError("refused", "no such customer")
		}
		return customer + " is good", nil
	})
	reprise.Bind(r, audit, func(context.Context, string) (string, error) { return "", errors.New("the auditor is away") })
	reprise.Bind(r, enter, func(_ *reprise.EntityContext, lines *[]string, line string) ([]string, error) {
		if line == "lie" {
			return nil, errors.New("that is not true")
		}
		*lines = append(*lines, line)
		return *lines, nil
	})
	reprise.Bind(r, loan, runLoan)
	k.Node, err = embedded.Start(t.Context(), cluster.Config{
		Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", HTTPAddr: "127.0.0.1:0", Partitions: 1, AccessFile: file, Logger: slog.New(slog.DiscardHandler),
	}, r)
	must(t, err)
	t.Cleanup(func() { must(t, k.Stop(context.Background())) })
	must(t, k.Ready(t.Context()))
	return k
}

func runLoan(o *reprise.Orchestration, customer string) (string, error) {
	switch customer {
	case "Bug":
		panic("a bug")
	case "Suspect":
		return audit.Call(o, customer)
	}
	scored, err := score.Call(o, customer)
	if err != nil {
		return "", err
	}
	rating.Handle(o, func(none) (string, error) { return scored, nil })
	comment.Handle(o, func(text string) (string, error) { return "noted " + text, nil })
	by, err := signed.Await(o)
	return "granted by " + by, err
}

// apply starts a loan, and waits until it has ended or stands still.
func (k *bank) apply(id history.InstanceID, customer string) {
	_, err := client.Run(k.t.Context(), k.Client(), loan, customer, client.WithID(id))
	must(k.t, err)
	eventually(k.t, string(id)+" stands still", func() (bool, any) {
		in, err := k.Client().Status(k.t.Context(), id)
		return in.Status.Ended() || slices.ContainsFunc(in.Causes, func(c history.Cause) bool {
			return c.Kind == history.WaitsForEvent || c.LastFailure != "" || c.MayLetFail()
		}), err
	})
}

// signIn fills in the page that asks for a token.
func (k *bank) signIn(b *tab, caller string) {
	b.t.Helper()
	b.sees("form[action='/sign-in']", "Token")
	b.fill("token", k.tokens[caller])
	b.click("form[action='/sign-in'] button")
	b.sees("header", caller)
}

func (b *tab) fill(field, text string) {
	b.t.Helper()
	eval[bool](b, "document.querySelector('[name=%s]').value = %q, true", field, text)
}

// loseSession removes the cookies, as a browser does when they expire.
func (b *tab) loseSession() {
	_, err := chromedp.Call(b.ctx, network.ClearBrowserCookies, struct{}{})
	must(b.t, err)
}

// leave runs a script that leads to another page, or loads this one again, and waits for that.
func (b *tab) leave(script string) {
	b.t.Helper()
	eval[bool](b, "window.left = true, addEventListener('pagehide', () => { window.left = false }), %s, true", script)
	eventually(b.t, "the next page has come", func() (bool, any) {
		there, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool]("!window.left && document.readyState === 'complete'"))
		return there, err
	})
}

// confirm sends the form of a dialog. The fields are pairs of a name and a value.
func (b *tab) confirm(fields ...string) {
	b.t.Helper()
	b.sees("#confirm")
	for i := 0; i < len(fields); i += 2 {
		b.fill(fields[i], fields[i+1])
	}
	b.leave("document.getElementById('confirm').click()")
}
