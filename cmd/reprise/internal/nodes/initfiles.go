package nodes

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/settings"
	"github.com/reprise-run/reprise/internal/shell"
)

const (
	// "reprise init" writes these directories, and one for each node.
	adminDir, authorityDir = "admin", "authority"
	// These are the directories of packaging/reprise.service.
	PackageConfigDir, packageDataDir = "/etc/reprise", "/var/lib/reprise"

	NodeCertLife  = 365 * 24 * time.Hour
	AuthorityLife = 10 * NodeCertLife
	clockMargin   = time.Hour // by which the clock of a host may be behind
)

// files returns the contents of all files, by their names in the plan's directory. Each call makes new secrets.
func (plan ClusterPlan) files(now time.Time) (map[string]string, error) {
	ca, err := newAuthority(now)
	if err != nil {
		return nil, err
	}
	gossipKey := make([]byte, 32)
	_, _ = rand.Read(gossipKey) // never fails
	token, hash := access.NewToken()
	metricsToken, metricsHash := access.NewToken()
	files := map[string]string{
		authorityDir + "/ca.crt": ca.certPEM, authorityDir + "/ca.key": ca.keyPEM,
		adminDir + "/ca.crt": ca.certPEM, adminDir + "/admin.token": token + "\n", adminDir + "/env": plan.adminVariables(),
		adminDir + "/metrics.token": metricsToken + "\n",
	}
	common := map[string]string{
		"ca.crt": ca.certPEM, "gossip.key": base64.StdEncoding.EncodeToString(gossipKey) + "\n", "access.yaml": fmt.Sprintf(firstAccessFile, hash, metricsHash),
	}
	for _, h := range plan.hosts {
		own, err := plan.filesOf(h, common, ca, now)
		if err != nil {
			return nil, err
		}
		for name, text := range own {
			files[h.name+"/"+name] = text
		}
	}
	return files, nil
}

func newAuthority(now time.Time) (*keyPair, error) {
	ca, err := signCertificate(&x509.Certificate{
		Subject: pkix.Name{CommonName: "Reprise authority " + rand.Text()[:8]}, NotBefore: now.Add(-clockMargin), NotAfter: now.Add(AuthorityLife),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}, nil, nil)
	if err != nil {
		return nil, fmt.Errorf("make the authority: %w", err)
	}
	return ca, nil
}

// filesOf returns the files of one node, with those that all nodes have in common.
func (plan ClusterPlan) filesOf(h plannedHost, common map[string]string, ca *keyPair, now time.Time) (map[string]string, error) {
	// With loopback, a command on the host itself needs no --address.
	node, err := signNode(h.name, append([]string{h.host, "localhost", "127.0.0.1"}, plan.balancers...), nil, ca, now)
	if err != nil {
		return nil, err
	}
	files := map[string]string{"reprise.yaml": plan.settingsOf(h), "node.crt": node.certPEM, "node.key": node.keyPEM}
	maps.Copy(files, common)
	return files, nil
}

// signNode makes the certificate of a node, for names and IP addresses. Without a key, it makes one.
func signNode(name string, hosts []string, key crypto.Signer, ca *keyPair, now time.Time) (*keyPair, error) {
	identity, err := url.Parse(certs.NodeURI(name))
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, URIs: []*url.URL{identity}, NotBefore: now.Add(-clockMargin), NotAfter: nodeCertEnd(ca.cert, now),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
	addHosts(template, hosts)
	node, err := signCertificate(template, key, ca)
	if err != nil {
		return nil, fmt.Errorf("make the certificate of %s: %w", name, err)
	}
	return node, nil
}

// nodeCertEnd returns when the certificate of a node expires that is made now. It is useless without its authority.
func nodeCertEnd(authority *x509.Certificate, now time.Time) time.Time {
	return slices.MinFunc([]time.Time{now.Add(NodeCertLife), authority.NotAfter}, time.Time.Compare)
}

// firstAccessFile ends with its callers, because scripts append more.
const firstAccessFile = `# Who may do what. Keep this file the same on all nodes. A change needs no restart.

# "reprise token create" makes a token for another caller.
callers:
  - name: admin
    token: %s
    roles: {"*": administer}
  - name: metrics-reader
    token: %s
    roles: {"*": metrics}
`

// settingsOf returns the configuration file of a node. It has no bootstrap-expect, so it stays right after the loss
// of a disk.
func (plan ClusterPlan) settingsOf(h plannedHost) string {
	configDir, dataDir := PackageConfigDir, packageDataDir
	if plan.local {
		configDir = settings.LiteralPath(filepath.ToSlash(filepath.Join(plan.Dir, h.name)))
		dataDir = path.Join(configDir, "data")
	}
	listen := plannedHost{host: h.listenHost(), port: h.port}
	var join []string
	for _, other := range plan.hosts {
		join = append(join, strconv.Quote(other.address(gossipOffset)))
	}
	var text strings.Builder
	text.WriteString("# The keys are the flags of \"reprise server\"; \"reprise help server\" lists them. A change needs a restart.\n")
	set := func(key, value string) { text.WriteString(key + ": " + strconv.Quote(value) + "\n") } // YAML has Go's escapes
	set("name", h.name)
	if h.zone != "" {
		set("zone", h.zone)
	}
	set("data-dir", dataDir)
	text.WriteString("\n# Where others reach this node, and where it listens.\n")
	set("advertise", h.host)
	set("api-addr", listen.address(0))
	set("peer-addr", listen.address(peerOffset))
	set("gossip-addr", listen.address(gossipOffset))
	set("http", listen.address(httpOffset))
	text.WriteString("\n# A node with an empty data directory only joins. \"reprise cluster create\" creates the cluster, once.\n")
	text.WriteString("join: [" + strings.Join(join, ", ") + "]\n")
	text.WriteString("\n")
	set("tls-cert", path.Join(configDir, "node.crt"))
	set("tls-key", path.Join(configDir, "node.key"))
	set("tls-ca", path.Join(configDir, "ca.crt"))
	set("gossip-key", path.Join(configDir, "gossip.key"))
	set("access-file", path.Join(configDir, "access.yaml"))
	return text.String()
}

// adminVariables returns a script with which a shell's commands call the cluster.
func (plan ClusterPlan) adminVariables() string {
	var addresses []string
	for _, h := range plan.hosts {
		addresses = append(addresses, h.address(0))
	}
	file := func(name string) string {
		return shell.Quote(settings.LiteralPath(filepath.Join(plan.Dir, adminDir, name)))
	}
	return fmt.Sprintf("# Read this file with \".\" in a shell. Then its commands call the cluster as admin.\n"+
		"export REPRISE_ADDRESS=%s\nexport REPRISE_TLS_CA=%s\nexport REPRISE_TOKEN_FILE=%s\n",
		shell.Quote(strings.Join(addresses, ",")), file("ca.crt"), file("admin.token"))
}

// addHosts makes a certificate valid for names and IP addresses.
func addHosts(cert *x509.Certificate, hosts []string) {
	added := map[string]bool{}
	for _, host := range hosts {
		switch ip := net.ParseIP(host); {
		case added[host]:
		case ip != nil:
			cert.IPAddresses = append(cert.IPAddresses, ip)
		default:
			cert.DNSNames = append(cert.DNSNames, host)
		}
		added[host] = true
	}
}

// keyPair is a certificate with its private key.
type keyPair struct {
	cert            *x509.Certificate
	key             crypto.Signer
	certPEM, keyPEM string
}

// signCertificate makes a certificate with a random serial number. Without a key, it makes one. Without a signer, the
// certificate signs itself.
func signCertificate(template *x509.Certificate, key crypto.Signer, signer *keyPair) (_ *keyPair, err error) {
	if key == nil {
		if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
			return nil, err
		}
	}
	if signer == nil {
		signer = &keyPair{cert: template, key: key}
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, signer.cert, key.Public(), signer.key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(signed)
	return &keyPair{
		cert: cert, key: key,
		certPEM: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})),
		keyPEM:  string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})),
	}, err
}
