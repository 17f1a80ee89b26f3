//go:build long

package journeys

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/oauth2/clientcredentials"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/e2e/javascript"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/worker"
)

func TestWorkerStartsWhileItsProviderIsDown(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a provider")
	provider, dir := javascript.StartProvider(t, "../..", `{"clients": [
		{"client_id": "w", "client_secret": "right", "grant_types": ["client_credentials"], "response_types": [], "redirect_uris": []}]}`), t.TempDir()
	rules := "issuers: [{name: corp, url: %q, audience: reprise, grants: {claims: {sub: w}, roles: {default: work}}}]"
	must(t, os.WriteFile(filepath.Join(dir, "access.yaml"), fmt.Appendf(nil, rules, provider.URL), 0o600))
	provider.SetDown(true) // so the nodes lack its keys, too
	address := startGuardedNodes(t, dir)[0].APIAddr()
	var failures atomic.Int64
	with := func(secret string) *worker.Worker {
		service := clientcredentials.Config{ClientID: "w", ClientSecret: secret, TokenURL: provider.URL + "/token", EndpointParams: url.Values{"resource": {"urn:reprise"}}}
		c, err := client.Dial([]string{address}, client.WithPatience(0), client.WithTokenFrom(func(ctx context.Context) (string, error) {
			token, err := service.Token(ctx)
			if err != nil {
				failures.Add(1)
				return "", err
			}
			return token.AccessToken, nil
		}))
		must(t, err)
		t.Cleanup(func() { must(t, c.Close()) })
		r := reprise.NewRegistry()
		reprise.Bind(r, reprise.NewActivity[int, int]("same"), func(_ context.Context, n int) (int, error) { return n, nil })
		w, err := worker.New(c, r, worker.WithLogger(slog.New(slog.DiscardHandler)))
		must(t, err)
		return w
	}
	w, ended := with("right"), make(chan error, 1)
	go func() { ended <- w.Run(t.Context()) }()
	t.Cleanup(func() { must(t, <-ended) })
	eventually(t, "the worker has asked again", func() (bool, any) { return failures.Load() > 5, nil })
	provider.SetDown(false)
	eventually(t, "the worker serves", func() (bool, any) { return w.Serving() == nil, w.Serving() })
	if err := with("wrong").Run(t.Context()); !errors.Is(err, client.ErrUnauthenticated) || !strings.Contains(err.Error(), "invalid_client") {
		t.Errorf("with a wrong secret: %v", err)
	}
}
