package client

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/certs"
)

// revokePause is how long [Client.RevokeNode] waits between two requests. Each leaves a record in the audit log.
const revokePause = 2 * time.Second

// RevokeNode is [Client.RemoveNode], and makes the cluster refuse all certificates of that name. The node may have
// been removed before. If it still runs, the call waits until others have its replicas and its activities have ended.
//
// untold are the nodes that could not be reached. They learn of the change when they meet another node.
func (c *Client) RevokeNode(ctx context.Context, name string, force bool) (untold []string, err error) {
	for removed := false; ; removed = true {
		done, err := Do(ctx, c, api.RevokeNode, api.RemoveNodeParams{Node: name, Force: force})
		if err != nil && removed {
			err = fmt.Errorf("%w; it is removed, but its certificates may still be valid, so repeat this", err)
		}
		if err != nil || !done.Pending {
			return done.Untold, err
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
	return c.revoke(ctx, api.RevokeCertificate, certificate)
}

// UndoRevocation is the opposite of [Client.RevokeCertificate]. If the certificate is of a revoked node, the cluster
// accepts it and later ones of that name. Those that begin earlier stay revoked.
func (c *Client) UndoRevocation(ctx context.Context, certificate string) (untold []string, err error) {
	return c.revoke(ctx, api.UndoRevocation, certificate)
}

func (c *Client) revoke(ctx context.Context, op api.Op[api.Certificate, api.Revoked], certificate string) ([]string, error) {
	t, err := certs.ParseTarget(certificate)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	done, err := Do(ctx, c, op, api.Certificate(t))
	return done.Untold, err
}

// Revocations returns the revoked nodes by name, and then the revoked keys.
func (c *Client) Revocations(ctx context.Context) ([]Revocation, error) {
	list, err := Do(ctx, c, api.ListRevocations, api.None{})
	return list.Revocations, err
}
