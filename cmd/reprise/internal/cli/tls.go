package cli

import "github.com/reprise-run/reprise/client"

// tlsFiles are PEM files for TLS.
type tlsFiles struct{ cert, key, ca string }

// advice says how to call nodes if only one side uses TLS.
func (t *tlsFiles) advice() string {
	if t.ca == "" {
		return "set --tls-ca, and say who you are: with --token-file, or with --tls-cert and --tls-key"
	}
	return "leave out --tls-ca, --tls-cert and --tls-key, and their variables REPRISE_TLS_…"
}

// forClient returns the options of a client. It may have only an authority, because a certificate is
// not the only way to say who calls.
func (t *tlsFiles) forClient() ([]client.Option, error) {
	switch {
	case t.cert == "" && t.key == "" && t.ca == "":
		return nil, nil
	case t.ca == "":
		return nil, Usage("TLS needs --tls-ca")
	case (t.cert == "") != (t.key == ""):
		return nil, Usage("--tls-cert and --tls-key are needed together")
	}
	return []client.Option{client.WithTLSFiles(t.cert, t.key, t.ca)}, nil
}
