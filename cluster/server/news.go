package server

import (
	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api/reprisev1"
)

type newsService struct {
	reprisev1.UnimplementedNewsServiceServer
	backend Backend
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
