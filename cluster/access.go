package cluster

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/internal/certs"
)

// Access returns what decides who may do what on this node, for a server of its calls.
func (n *Node) Access() *access.Control { return n.access }

// Web returns the guard for HTTP handlers of this node.
func (n *Node) Web() access.Web { return access.Web{Control: n.access, Local: n.cfg.localHTTP()} }

// openAccess reads the access file and opens the audit log.
func (n *Node) openAccess() (err error) {
	keys := filepath.Join(n.cfg.DataDir, "issuers")
	if n.cfg.DataDir == inMemory {
		keys = ""
	}
	n.access, err = access.Open(access.Config{
		File: n.cfg.AccessFile, Audit: n.cfg.AuditFile, Insecure: n.cfg.Insecure, Node: n.cfg.Name, Logger: n.log,
		KeysDir: keys,
	})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	n.access.EncryptSessionsWith(n.secrets.PresentGossipKeys)
	if n.cfg.AccessFile == "" && !isLocal(n.cfg.APIAddr) && n.cfg.Network == nil {
		n.log.Warn("every client may do everything, because there is no access file", "api", n.cfg.APIAddr, "certificate needed", !n.cfg.Insecure)
	}
	n.access.RefuseCertificates(n.revoked.check)
	n.access.OnSignOut(n.tellSignOut)
	return nil
}

// localHTTP reports whether only programs on this machine can reach the pages of the node.
func (c Config) localHTTP() bool { return c.Network != nil || isLocal(cmp.Or(c.HTTPAddr, c.APIAddr)) }

// isLocal reports whether an address is on loopback, or there is none.
func isLocal(addr string) bool {
	host, _, _ := net.SplitHostPort(addr) // Config is valid
	return addr == "" || isLoopback(host)
}

// ServerTLS returns the TLS configuration for a port to which clients connect; nil if [Config] names
// no files. It follows the files. Clients can show a certificate, too; see [Config].AccessFile.
func (n *Node) ServerTLS() *tls.Config {
	if n.secrets.TLS == nil {
		return nil
	}
	return n.access.Screen(n.secrets.TLS.Server(tls.VerifyClientCertIfGiven))
}

// ClientTLS returns the TLS configuration with which this node can call the API of all nodes; nil if
// [Config] names no files. It follows the files. It accepts nodes at any address, because a
// certificate of a node proves enough.
func (n *Node) ClientTLS() *tls.Config {
	if n.secrets.TLS == nil {
		return nil
	}
	cfg := n.secrets.TLS.NodeClient()
	verify := cfg.VerifyConnection
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		if err := verify(s); err != nil {
			return err
		}
		return n.revoked.check(s.PeerCertificates[0])
	}
	return cfg
}

// revocations are the revoked certificates that are in force on this node. It is safe for concurrent use.
type revocations struct {
	updating sync.Mutex                    // keeps older revocations from replacing newer ones
	now      atomic.Pointer[certs.Revoked] // nil: none
}

func (r *revocations) get() certs.Revoked {
	if now := r.now.Load(); now != nil {
		return *now
	}
	return certs.Revoked{}
}

func (r *revocations) check(cert *x509.Certificate) error { return r.get().Check(cert) }

// followRevocations puts those of the newest layout in force.
func (n *Node) followRevocations() {
	n.revoked.updating.Lock()
	defer n.revoked.updating.Unlock()
	old, next := n.revoked.get(), n.layouts.Newest().Revoked
	if maps.Equal(old.Keys, next.Keys) && maps.Equal(old.Nodes, next.Nodes) {
		return
	}
	// Connections end first. So a client that has new files repeats its calls with them, and sees no refusal.
	n.access.Disconnect(next.Check)
	n.revoked.now.Store(&next)
	n.access.Disconnect(next.Check) // those that came in between
	n.access.Recheck()
	if t, ok := n.net.(interface{ Recheck() }); ok {
		t.Recheck()
	}
	n.wakeFollow()
	n.log.Info("loaded the revoked certificates", "keys", len(next.Keys), "nodes", len(next.Nodes))
}
