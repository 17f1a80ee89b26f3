package cluster

import (
	"crypto/tls"
	"fmt"

	"github.com/reprise-run/reprise/internal/certs"
)

// ErrBackupRefused means that the format level of the cluster is too low for [Node.BeginBackup].
//
// Deprecated: Use [ErrNeedsUpgrade], which is the same error.
var ErrBackupRefused = ErrNeedsUpgrade

// ClientTLS returns a TLS configuration for both sides of connections between clients and nodes; nil
// if c names no files. Both sides must show a certificate of the CA. Error: ErrConfig.
//
// Deprecated: Use [Node.ClientTLS] and [Node.ServerTLS], which follow changes of the files.
func (c Config) ClientTLS() (*tls.Config, error) {
	if c.TLSCert == "" {
		return nil, nil
	}
	files, err := certs.Load(certs.Config{Cert: c.TLSCert, Key: c.TLSKey, CA: c.TLSCA, Now: c.Clock})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	both := files.Client()
	both.GetConfigForClient = files.Server(tls.RequireAndVerifyClientCert).GetConfigForClient
	return both, nil
}
