package client

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/wire"
)

// revokePause is how long [Client.RevokeNode] waits between two requests. Each leaves a record in the audit log.
const revokePause = 2 * time.Second

// RevokeNode is [Client.RemoveNode], and makes the cluster refuse all certificates of that name. The node may have
// been removed before. If it still runs, the call waits until others have its replicas and its activities have ended.
//
// untold are the nodes that could not be reached. They learn of the change when they meet another node.
func (c *Client) RevokeNode(ctx context.Context, name string, force bool) (untold []string, err error) {
	what, req := c.general("revoke-node", "remove and revoke node %s", name), &reprisev1.RevokeNodeRequest{Name: name, Force: force}
	what.long = true // the node waits some seconds for others that do not answer
	for removed := false; ; removed = true {
		m, err := ask(ctx, c, what, reprisev1.NewRevocationServiceClient, reprisev1.RevocationServiceClient.RevokeNode, req)
		if err != nil && removed {
			err = fmt.Errorf("%w; it is removed, but its certificates may still be valid, so repeat this", err)
		}
		if err != nil || !m.GetPending() {
			return m.GetUntold(), err
		}
		select {
		case <-time.After(revokePause):
		case <-ctx.Done(): // the next request returns the error
		}
	}
}

// RevokeCertificate makes the cluster refuse a certificate, and all others with its key. certificate is the text of a
// PEM file, or a [Revocation].Key. A private key in that text is not sent. untold is as for [Client.RevokeNode].
//
// Errors: [ErrInvalid]; [ErrRefused] if a running node uses the key.
func (c *Client) RevokeCertificate(ctx context.Context, certificate string) (untold []string, err error) {
	return c.revoke(ctx, certificate, false)
}

// UndoRevocation is the opposite of [Client.RevokeCertificate]. If the certificate is of a revoked node, the cluster
// accepts it and later ones of that name. Those that begin earlier stay revoked.
func (c *Client) UndoRevocation(ctx context.Context, certificate string) (untold []string, err error) {
	return c.revoke(ctx, certificate, true)
}

func (c *Client) revoke(ctx context.Context, certificate string, undo bool) ([]string, error) {
	t, err := certs.ParseTarget(certificate)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	what := c.general("revoke-certificate", "revoke a certificate")
	if undo {
		what = c.general("undo-revocation", "undo a revocation")
	}
	what.long = true // as in RevokeNode
	m, err := ask(ctx, c, what, reprisev1.NewRevocationServiceClient, reprisev1.RevocationServiceClient.RevokeCertificate,
		&reprisev1.RevokeCertificateRequest{Key: t.Key, Subject: t.Subject, Node: t.Node, NotBefore: wire.FromTime(t.From), Undo: undo})
	return m.GetUntold(), err
}

// Revocations returns the revoked nodes by name, and then the revoked keys.
func (c *Client) Revocations(ctx context.Context) ([]Revocation, error) {
	what := c.general("list-revocations", "list the revocations")
	m, err := ask(ctx, c, what, reprisev1.NewRevocationServiceClient, reprisev1.RevocationServiceClient.ListRevocations, &reprisev1.ListRevocationsRequest{})
	all := make([]Revocation, len(m.GetRevocations()))
	for i, r := range m.GetRevocations() {
		all[i] = Revocation{Node: r.GetNode(), Before: wire.Time(r.GetBefore()), Key: r.GetKey(), Subject: r.GetSubject(), Time: wire.Time(r.GetTime())}
	}
	return all, err
}
