package server

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/access"
)

// signInService tells terminals where people sign in.
type signInService struct {
	reprisev1.UnimplementedSignInServiceServer
	access *access.Control
}

func (s *signInService) ListIssuers(context.Context, *reprisev1.ListIssuersRequest) (*reprisev1.ListIssuersResponse, error) {
	return &reprisev1.ListIssuersResponse{Issuers: s.access.Issuers()}, nil
}
