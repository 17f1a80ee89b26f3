package server

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/wire"
)

// revocationService revokes certificates. Package certs says what a revocation refuses, and package control commits it.
type revocationService struct {
	reprisev1.UnimplementedRevocationServiceServer
	backend Backend
}

// RevokeNode removes a node, and revokes its certificates.
func (s revocationService) RevokeNode(ctx context.Context, m *reprisev1.RevokeNodeRequest) (*reprisev1.RevokeNodeResponse, error) {
	untold, pending, err := s.backend.RevokeNode(ctx, m.GetName(), m.GetForce())
	return &reprisev1.RevokeNodeResponse{Untold: untold, Pending: pending}, err
}

// RevokeCertificate revokes a key, or accepts a certificate.
func (s revocationService) RevokeCertificate(ctx context.Context, m *reprisev1.RevokeCertificateRequest) (*reprisev1.RevokeCertificateResponse, error) {
	t := certs.Target{Key: m.GetKey(), Subject: m.GetSubject(), Node: m.GetNode()}
	if from := m.GetNotBefore(); from != nil {
		if err := from.CheckValid(); err != nil { // JSON has no form for it
			return nil, status.Errorf(codes.InvalidArgument, "not_before: %v", err)
		}
		t.From = from.AsTime()
	}
	untold, err := s.backend.RevokeCertificate(ctx, t, m.GetUndo())
	return &reprisev1.RevokeCertificateResponse{Untold: untold}, err
}

// ListRevocations returns the revoked nodes and keys.
func (s revocationService) ListRevocations(ctx context.Context, _ *reprisev1.ListRevocationsRequest) (*reprisev1.ListRevocationsResponse, error) {
	r, err := s.backend.Revocations(ctx)
	var all []*reprisev1.Revocation
	for _, name := range slices.Sorted(maps.Keys(r.Nodes)) {
		all = append(all, &reprisev1.Revocation{Node: name, Before: wire.FromTime(r.Nodes[name].Before), Time: wire.FromTime(r.Nodes[name].At)})
	}
	for _, key := range slices.Sorted(maps.Keys(r.Keys)) {
		all = append(all, &reprisev1.Revocation{Key: key, Subject: r.Keys[key].Subject, Time: wire.FromTime(r.Keys[key].At)})
	}
	return &reprisev1.ListRevocationsResponse{Revocations: all}, err
}
