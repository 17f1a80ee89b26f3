package durablehttp

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
)

// recovering returns a copy of c whose callbacks fail the handshake if they panic. Package http calls
// them on goroutines of its own, where a panic would end the process.
func recovering(c *tls.Config) *tls.Config {
	if c == nil {
		return nil
	}
	c = c.Clone()
	if get := c.GetClientCertificate; get != nil {
		c.GetClientCertificate = func(r *tls.CertificateRequestInfo) (_ *tls.Certificate, err error) {
			defer recoverAs(&err, "TLS.GetClientCertificate")
			return get(r)
		}
	}
	if verify := c.VerifyPeerCertificate; verify != nil {
		c.VerifyPeerCertificate = func(raw [][]byte, chains [][]*x509.Certificate) (err error) {
			defer recoverAs(&err, "TLS.VerifyPeerCertificate")
			return verify(raw, chains)
		}
	}
	if verify := c.VerifyConnection; verify != nil {
		c.VerifyConnection = func(s tls.ConnectionState) (err error) {
			defer recoverAs(&err, "TLS.VerifyConnection")
			return verify(s)
		}
	}
	return c
}

// recoveringResolver is like [recovering] for a resolver.
func recoveringResolver(r *net.Resolver) *net.Resolver {
	if r == nil || r.Dial == nil {
		return r
	}
	return &net.Resolver{PreferGo: r.PreferGo, StrictErrors: r.StrictErrors, Dial: func(ctx context.Context, network, address string) (_ net.Conn, err error) {
		defer recoverAs(&err, "Resolver.Dial")
		return r.Dial(ctx, network, address)
	}}
}

// recoverAs turns a panic of a callback into its error. Call it with defer.
func recoverAs(err *error, callback string) {
	if v := recover(); v != nil {
		*err = fmt.Errorf("the callback Config.%s panicked: %v", callback, v)
	}
}
