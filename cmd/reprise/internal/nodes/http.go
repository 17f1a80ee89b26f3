package nodes

import (
	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/durablehttp"
)

// httpSettings are the flags for durable HTTP calls.
type httpSettings struct{ allow, private []string }

// bind binds durable HTTP if a host is allowed. Without that, requests go to the nodes
// that have allowed hosts.
func (s *httpSettings) bind(r *reprise.Registry) error {
	if len(s.allow) == 0 {
		if len(s.private) > 0 {
			return cli.Usage("--http-allow-private needs --http-allow, which names the hosts")
		}
		return nil
	}
	if err := durablehttp.Bind(r, durablehttp.Config{AllowedHosts: s.allow, AllowPrivate: s.private}); err != nil {
		return cli.Usage("--http-allow, --http-allow-private: %w", err)
	}
	return nil
}
