package local

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/userfile"
)

// secretsPause is how often a node looks whether its TLS files and gossip keys have changed. Programs
// replace them in many ways, so it compares their contents.
const secretsPause = 2 * time.Second

// Secrets are the TLS files and the gossip keys of a node. They follow their files, so that nobody has
// to restart a node for a new one. Its methods are safe for concurrent use.
type Secrets struct {
	log *slog.Logger
	now func() time.Time
	TLS *certs.Credentials // nil: no TLS
	// GossipKeys are the first ones. See [Secrets.PresentGossipKeys].
	GossipKeys [][]byte
	laterKeys  atomic.Pointer[[][]byte]
	Followed   []*Followed
}

// Followed is something that a node reads again when its files change.
type Followed struct {
	what    string // for people
	Setting string // for the metric
	// refresh takes changed contents. If it cannot, it returns an error and the old ones stay in use.
	refresh func() (changed bool, err error)
	failed  string      // why it could not at the last look; "" if it could. Only Run uses it
	Stale   atomic.Bool // the log says that old contents are in use
}

// SecretsConfig has the settings of package cluster with the same names.
type SecretsConfig struct {
	Name                   string
	TLSCert, TLSKey, TLSCA string
	GossipKey              []byte
	GossipKeyFile          string
	Clock                  func() time.Time
}

// OpenSecrets reads the TLS files and the gossip keys. Error: ErrConfig.
func OpenSecrets(cfg SecretsConfig, log *slog.Logger) (*Secrets, error) {
	s := &Secrets{log: log, now: cfg.Clock}
	var err error
	if s.TLS, err = loadTLS(cfg); err != nil {
		return nil, err
	}
	if s.TLS != nil {
		s.Followed = append(s.Followed, &Followed{what: "TLS files", Setting: "tls", refresh: s.TLS.Refresh})
	}
	switch {
	case len(cfg.GossipKey) > 0:
		s.GossipKeys = [][]byte{cfg.GossipKey}
	case cfg.GossipKeyFile != "":
		if s.GossipKeys, err = gossip.ReadKeys(cfg.GossipKeyFile); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrConfig, err)
		}
	}
	return s, nil
}

// FollowGossipKeys gives gossip the keys of a file whenever they change.
func (s *Secrets) FollowGossipKeys(file string, g *gossip.Gossip) {
	if userfile.IsPipe(file) {
		return
	}
	s.Followed = append(s.Followed, &Followed{what: "gossip keys", Setting: "gossip-key", refresh: func() (bool, error) {
		keys, err := gossip.ReadKeys(file)
		if err != nil || slices.EqualFunc(keys, s.PresentGossipKeys(), bytes.Equal) {
			return false, err
		}
		if err := g.UseKeys(keys); err != nil {
			return false, err
		}
		s.laterKeys.Store(&keys)
		return true, nil
	}})
}

// PresentGossipKeys returns the keys that gossip uses now.
func (s *Secrets) PresentGossipKeys() [][]byte {
	if later := s.laterKeys.Load(); later != nil {
		return *later
	}
	return s.GossipKeys
}

// Run follows the files until ctx is done.
func (s *Secrets) Run(ctx context.Context) {
	ticker := time.NewTicker(secretsPause)
	defer ticker.Stop()
	warned := make(map[string]warning) // by certificate
	for {
		for _, f := range s.Followed {
			f.look(s.log)
		}
		s.warn(warned)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// look takes changed files. The log has an error only if it lasts, because somebody may be replacing
// one file after the other.
func (f *Followed) look(log *slog.Logger) {
	changed, err := f.refresh()
	switch {
	case err == nil:
		f.failed = ""
		f.Stale.Store(false)
		if changed {
			log.Info("loaded changed " + f.what)
		}
	case err.Error() != f.failed:
		f.failed = err.Error()
	case !f.Stale.Swap(true):
		log.Error("cannot use the changed "+f.what+"; the old ones stay in use", "error", err)
	}
}

// warning is what the log says about a certificate.
type warning struct {
	ends  time.Time
	stage int
}

// warn logs once at each stage that a certificate ends soon.
func (s *Secrets) warn(warned map[string]warning) {
	for _, e := range s.Expiries() {
		stage, last := e.Stage(s.now()), warned[e.Of]
		warned[e.Of] = warning{e.At, stage}
		if stage == 0 || last.ends.Equal(e.At) && last.stage >= stage {
			continue
		}
		level := slog.LevelWarn
		if stage == certs.Expired {
			level = slog.LevelError
		}
		s.log.Log(context.Background(), level, notice(stage), "file", e.File, "expires", e.At)
	}
}

func notice(stage int) string {
	if stage == certs.Expired {
		return "a TLS certificate has expired, so new connections fail; replace the file, the node needs no restart"
	}
	return "a TLS certificate expires soon; replace the file, the node needs no restart"
}

// Expiries returns when the certificates of the node end.
func (s *Secrets) Expiries() []certs.Expiry {
	if s.TLS == nil {
		return nil
	}
	return s.TLS.Expiries()
}

// Warnings says which certificates end soon, one a line.
func (s *Secrets) Warnings() string {
	var b strings.Builder
	for _, e := range s.Expiries() {
		if stage := e.Stage(s.now()); stage > 0 {
			fmt.Fprintf(&b, "%s: %s (%s)\n", notice(stage), e.File, e.At.Format(time.DateTime))
		}
	}
	return b.String()
}

// loadTLS reads the TLS files; nil if the configuration names none. Error: ErrConfig.
func loadTLS(cfg SecretsConfig) (*certs.Credentials, error) {
	if cfg.TLSCert == "" {
		return nil, nil
	}
	c, err := certs.Load(certs.Config{Cert: cfg.TLSCert, Key: cfg.TLSKey, CA: cfg.TLSCA, Node: cfg.Name, Now: cfg.Clock})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return c, nil
}
