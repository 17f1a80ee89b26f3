package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
)

// AnyNode returns a client's configuration for an address that the cluster has named. That is an IP
// address, which certificates often lack. So the certificate may stand for any node, or name one of the
// hosts. Its authority is checked as with base, and the checks of base run, too.
func AnyNode(base *tls.Config, hosts ...string) *tls.Config {
	if base.InsecureSkipVerify {
		return base // it has its own rules
	}
	cfg := base.Clone()
	cfg.InsecureSkipVerify, cfg.VerifyPeerCertificate = true, nil // verified here instead
	cfg.ClientSessionCache = nil                                  // other connections must not resume what these rules admitted
	cfg.VerifyConnection = func(s tls.ConnectionState) (err error) {
		if len(s.PeerCertificates) == 0 {
			return errors.New("the other side shows no certificate")
		}
		leaf := s.PeerCertificates[0]
		options := x509.VerifyOptions{Roots: base.RootCAs, Intermediates: x509.NewCertPool()}
		if base.Time != nil {
			options.CurrentTime = base.Time()
		}
		raw := [][]byte{leaf.Raw}
		for _, cert := range s.PeerCertificates[1:] {
			options.Intermediates.AddCert(cert)
			raw = append(raw, cert.Raw)
		}
		if s.VerifiedChains, err = leaf.Verify(options); err != nil {
			return err
		}
		named := func(host string) bool { return leaf.VerifyHostname(host) == nil }
		if _, ok := NodeOf(leaf); !ok && !slices.ContainsFunc(hosts, named) {
			return notOfNode(leaf, "NAME")
		}
		if base.VerifyPeerCertificate != nil {
			if err := base.VerifyPeerCertificate(raw, s.VerifiedChains); err != nil {
				return err
			}
		}
		if base.VerifyConnection != nil {
			return base.VerifyConnection(s)
		}
		return nil
	}
	return cfg
}
