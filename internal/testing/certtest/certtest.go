package certtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/certs"
)

// Authority signs certificates. Its files are in a directory of the test.
type Authority struct {
	// Ends is when the next certificates end. New sets it to an hour from now.
	Ends time.Time

	t      testing.TB
	dir    string
	cert   *x509.Certificate
	key    *ecdsa.PrivateKey
	serial int64
}

// New returns an authority that lasts for ten years.
func New(t testing.TB) *Authority {
	t.Helper()
	a := &Authority{t: t, dir: t.TempDir(), Ends: time.Now().AddDate(10, 0, 0)}
	a.cert, a.key = a.sign("ca", x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	a.Ends = time.Now().Add(time.Hour)
	return a
}

// CA returns the file with the certificate of the authority.
func (a *Authority) CA() string { return filepath.Join(a.dir, "ca.crt") }

// Node signs a certificate for a node that clients call at the given hosts; none: at 127.0.0.1. A second
// one for the same name replaces the files of the first.
func (a *Authority) Node(name string, hosts ...string) certs.Config {
	a.t.Helper()
	identity, err := url.Parse(certs.NodeURI(name))
	if err != nil {
		a.t.Fatal(err)
	}
	if len(hosts) == 0 {
		hosts = []string{"127.0.0.1"}
	}
	cert := x509.Certificate{URIs: []*url.URL{identity}}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			cert.IPAddresses = append(cert.IPAddresses, ip)
		} else {
			cert.DNSNames = append(cert.DNSNames, h)
		}
	}
	return a.issue(name, cert)
}

// Client signs a certificate for a client.
func (a *Authority) Client(name string) certs.Config {
	a.t.Helper()
	return a.issue(name, x509.Certificate{})
}

func (a *Authority) issue(name string, template x509.Certificate) certs.Config {
	a.t.Helper()
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	a.sign(name, template)
	return certs.Config{Cert: filepath.Join(a.dir, name+".crt"), Key: filepath.Join(a.dir, name+".key"), CA: a.CA()}
}

func (a *Authority) sign(name string, cert x509.Certificate) (*x509.Certificate, *ecdsa.PrivateKey) {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	a.serial++
	cert.SerialNumber, cert.Subject = big.NewInt(a.serial), pkix.Name{CommonName: name}
	cert.NotBefore, cert.NotAfter = time.Now().Add(-time.Hour), a.Ends
	parent, signer := a.cert, a.key
	if parent == nil {
		parent, signer = &cert, key
	}
	der, err := x509.CreateCertificate(rand.Reader, &cert, parent, key.Public(), signer)
	if err != nil {
		a.t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	a.write(name+".crt", &pem.Block{Type: "CERTIFICATE", Bytes: der})
	a.write(name+".key", &pem.Block{Type: "PRIVATE KEY", Bytes: private})
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		a.t.Fatal(err)
	}
	return parsed, key
}

func (a *Authority) write(name string, block *pem.Block) {
	a.t.Helper()
	if err := os.WriteFile(filepath.Join(a.dir, name), pem.EncodeToMemory(block), 0o600); err != nil {
		a.t.Fatal(err)
	}
}
