package server

import (
	"context"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
)

// NewsBackend is the part of a [Backend] that knows how the cluster is at the moment.
type NewsBackend interface {
	// Changes returns the newest news as soon as its number is higher than seen.
	Changes(ctx context.Context, seen uint64) (cluster.News, error)
	// Strained reports whether the cluster is close to overload. It does not wait.
	Strained() bool
}

type newsService struct {
	reprisev1.UnimplementedNewsServiceServer
	backend NewsBackend
}

// WatchChanges sends news until the call ends.
func (s *newsService) WatchChanges(_ *reprisev1.WatchChangesRequest, out grpc.ServerStreamingServer[reprisev1.WatchChangesResponse]) error {
	var seen uint64
	for {
		news, err := s.backend.Changes(out.Context(), seen)
		if err != nil {
			return err
		}
		if err := out.Send(&reprisev1.WatchChangesResponse{Notices: news.Notices}); err != nil {
			return err
		}
		seen = news.Number
	}
}
