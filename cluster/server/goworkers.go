package server

import (
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// workerService connects Go workers.
type workerService struct {
	reprisev1.UnimplementedWorkerServiceServer
	backend Backend
}

// Work serves a Go worker until it is gone.
func (s *workerService) Work(stream grpc.BidiStreamingServer[reprisev1.WorkFrames, reprisev1.WorkFrames]) error {
	from, err := workerOf(stream.Context())
	if err != nil {
		return err
	}
	if err := stream.SetHeader(metadata.Pairs(workerconn.RenewsHeader, "true")); err != nil {
		return err
	}
	frames, stop := workerconn.TakeTokens(stream.Context(), stream, access.Renew)
	defer stop()
	err = s.backend.ConnectGoWorker(stream.Context(), from, frames)
	if moved, ok := errors.AsType[workerconn.Moved](err); ok {
		stream.SetTrailer(metadata.Pairs(workerconn.MovedTrailer, moved.To))
	}
	switch {
	case errors.Is(err, io.EOF):
		return nil
	case errors.Is(err, workerconn.ErrSilent):
		return fmt.Errorf("%w: the node has not heard from the worker for some seconds", cluster.ErrUnavailable)
	default:
		return err
	}
}
